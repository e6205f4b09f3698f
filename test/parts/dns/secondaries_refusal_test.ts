/** A real BIND copies the zone from a floating address, and refuses notifications from others. */

import assert from "node:assert/strict";
import type { DoctorReport } from "../../../lib/parts/why/check.ts";
import { tempFolder } from "../../tools/folder.ts";
import { lacksNamespaces } from "../../tools/network/namespace.ts";
import { Network } from "../../tools/network/network.ts";
import { Process } from "../../tools/process.ts";
import { lacks } from "../../tools/programs.ts";
import { SERF } from "../../tools/serf.ts";
import { untilTrue } from "../../tools/until.ts";
import { bindConfig } from "./cluster.ts";

/** BIND refreshes its copy without a notification only after about four minutes. */
const WAIT = { withinMs: 120_000, everyMs: 500 };

Deno.test(
  "a secondary is notified from the address that it knows, or else reported",
  {
    ignore: lacks("named", "dig") || lacksNamespaces(),
  },
  async (t) => {
    await using network = new Network();
    const [own, other, floating] = [1, 53, 100].map((host) =>
      network.ipOf(host)
    ) as [string, string, string];
    const lb = network.add("lb", { host: 1 });
    const ns = network.add("ns", { host: 53 });
    lb.ip(`addr add ${floating}/24 dev eth0`);
    using folder = tempFolder({
      "serf.json": JSON.stringify({
        node_name: "lb",
        bind: own,
        dns_addr: "0.0.0.0:7353",
        dns: { transfer: [other], notify: [other] },
      }),
    });
    const startAgent = async () => {
      const agent = lb.start([
        "agent",
        `-config-file=${folder.at("serf.json")}`,
      ]);
      await agent.ready();
      return agent;
    };
    const configure = (line: string) => {
      const zone = `zone "serf" {
      type secondary; primaries { ${floating} port 7353; }; file "serf.zone"; ${line} };`;
      const options = "recursion no; dnssec-validation no; notify no;";
      Deno.writeTextFileSync(
        folder.at("named.conf"),
        bindConfig(folder.path, { host: other, port: 53 }, zone, options),
      );
    };
    let agent = await startAgent();
    configure("");
    await using named = new Process([
      ...ns.enter,
      "named",
      "-g",
      "-n",
      "1",
      "-c",
      folder.at("named.conf"),
    ]);
    const wait = { ...WAIT, explain: () => named.stderr + network.explain() };
    const setRole = async (role: string) => {
      const { code, stderr } = await lb.run([
        ...SERF,
        "tags",
        "-set",
        `role=${role}`,
      ]);
      assert.equal(code, 0, stderr);
    };
    const follows = async (role: string) => {
      await setRole(role);
      await untilTrue(`BIND has the role ${role}`, async () => {
        const { stdout } = await ns.run([
          "dig",
          "+short",
          `@${other}`,
          `${role}.role.serf`,
        ]);
        return stdout.trim() === own || stdout;
      }, wait);
    };
    const doctor = async () => {
      const { stdout } = await lb.run([...SERF, "doctor", "-format=json"]);
      const { checks }: DoctorReport = JSON.parse(stdout);
      return checks.find(({ name }) => name === "secondaries");
    };
    const doctorSays = (level: string) =>
      untilTrue(
        `doctor says ${level}`,
        async () => (await doctor())?.level === level,
        wait,
      );
    const warnings = () =>
      agent.stdout.match(/WARN.*refuses notifications.*/g) ?? [];
    const refusals = () => named.stderr.split("refused notify").length;

    await t.step(
      "it follows, also an agent that it has never asked",
      async () => {
        await follows("first");
        await follows("second");
        await agent.kill();
        agent = await startAgent();
        await follows("third");
        await doctorSays("ok");
        assert.deepEqual(warnings(), []);
      },
    );

    await t.step(
      "without the floating address, the agent warns once",
      async () => {
        lb.ip(`addr del ${floating}/24 dev eth0`);
        await setRole("fourth");
        await doctorSays("warn");
        const before = refusals();
        await setRole("fifth");
        await untilTrue(
          "further refusals",
          () => refusals() > before + 4,
          wait,
        );
        assert.equal(warnings().length, 1);
        const { text = "", advice = "" } = await doctor() ?? {};
        assert.ok(text.includes(`${other}:53`), text);
        assert.match(advice, /allow-notify/);
        assert.ok(warnings()[0]?.endsWith(`${text}. ${advice}`));
      },
    );

    await t.step(
      "the advice ends the warning, without a change of the zone",
      async () => {
        configure(`allow-notify { ${own}; };`);
        named.signal("SIGHUP");
        await doctorSays("ok");
      },
    );
  },
);
