/**
 * Follows "Two load balancers" of the guides for HAProxy and nginx, with a real keepalived. A
 * client keeps sending requests to the floating address, through failovers and a drain.
 */

import assert from "node:assert/strict";
import { read } from "../../packaging/tools.ts";
import { addressOf, DebianCluster } from "../../tools/debian_cluster.ts";
import { lacksBootedMachine } from "../../tools/debian_machine.ts";
import { lacks } from "../../tools/programs.ts";
import { mustRun } from "../../tools/run.ts";
import { untilTrue } from "../../tools/until.ts";
import { blocksOf } from "./page.ts";

const MACHINES = ["lb", "web1", "web2", "lb2"];
const BALANCERS = ["lb", "lb2"] as const;
const FLOATING = "10.0.0.100";
const WAIT = { withinMs: 120_000, everyMs: 500 };

/** Appends to /run/answers which server has answered each request, or `failed`. */
const CLIENT = `systemd-run --unit=client sh -c 'while sleep 0.1; do
  curl -fs -m 20 -H Host:www.example.com http://${FLOATING}/name || echo failed; done >> /run/answers'`;

const WEB_SERVICE =
  `mkdir /srv/web && echo ok > /srv/web/health && hostname > /srv/web/name
  systemd-run python3 -m http.server 8080 -d /srv/web`;

const GUIDES = [{
  program: "haproxy",
  sections: ["Add a backend", "Install the plug-in"],
  nameFloating:
    `sed -i 's/bind :80/bind ${FLOATING}:80/' /etc/haproxy/haproxy.cfg`,
}, {
  program: "nginx",
  sections: ["Install the plug-in", "Include the file"],
  nameFloating: `rm /etc/nginx/sites-enabled/default
    sed -i 's/listen 80/listen ${FLOATING}:80/' /etc/nginx/conf.d/web.conf`,
}] as const;

/** The commands of a section of a guide, without those that only show something. */
function commandsOf(guide: string, section: string): string[] {
  const text = read(`docs/guides/${guide}.md`).split("\n## ")
    .find((each) => each.startsWith(`${section}\n`));
  assert.ok(text, section);
  return blocksOf(text)
    .filter((block) => block.kind === "command" && block.output === undefined)
    .map(({ text }) => text);
}

async function installAgents(cluster: DebianCluster): Promise<void> {
  await Promise.all([...cluster.machines].map(async ([name, machine]) => {
    const isWeb = name.startsWith("web");
    const settings = {
      retry_join: [addressOf(0), addressOf(1)],
      ...(isWeb && { tags: { role: "web", port: "8080" }, allow_drain: true }),
    };
    await machine.addUnpacked();
    await machine.call(`${isWeb ? WEB_SERVICE : ""}
      mkdir -p /etc/serf
      echo '${JSON.stringify(settings)}' > /etc/serf/own.json
      dpkg -i /root/serf_*.deb`);
  }));
}

for (const { program, sections, nameFloating } of GUIDES) {
  Deno.test(`two load balancers with ${program} share a floating address`, {
    ignore: lacks("keepalived", program, "curl", "python3") ||
      lacksBootedMachine(),
  }, async () => {
    await using cluster = await DebianCluster.boot(MACHINES);
    const on = (name: string, script: string) => cluster.at(name).call(script);
    const shows = (name: string, command: string, pattern: RegExp) =>
      untilTrue(`\`${command}\` on ${name} shows ${pattern}`, async () => {
        const { stdout } = await cluster.at(name).run(command);
        return pattern.test(stdout) || stdout;
      }, WAIT);
    const holders = async () => {
      const lists = await Promise.all(
        BALANCERS.map((name) => on(name, "ip -o address")),
      );
      return BALANCERS.filter((_, i) => lists[i]?.includes(` ${FLOATING}/`));
    };
    /** Waits for 20 further answers, and returns the distinct ones. */
    const nextAnswers = async () => {
      const all = async () =>
        (await on("web1", "cat /run/answers")).trim().split("\n");
      const { length } = await all();
      await untilTrue(
        "the client goes on",
        async () => (await all()).length > length + 20,
        WAIT,
      );
      // The first request may have begun earlier.
      return [...new Set((await all()).slice(length + 1))].sort().join(" ");
    };
    const serves = (name: string, servers: string) =>
      untilTrue(`${name} alone serves ${servers}`, async () => {
        const seen = `${await holders()}: ${await nextAnswers()}`;
        return seen === `${name}: ${servers}` || seen;
      }, WAIT);
    const failures = () => on("web1", "grep -c failed /run/answers || true");

    await installAgents(cluster);
    await Promise.all(BALANCERS.map(async (name) => {
      await shows(name, "serf members -status=alive | wc -l", /^4$/m);
      await on(name, `systemctl start ${program}`);
      for (
        const command of sections.flatMap((each) => commandsOf(program, each))
      ) {
        await on(name, command);
      }
      for (const command of commandsOf("haproxy", "Two load balancers")) {
        await on(
          name,
          command.replace("haproxy", program)
            .replace("OWN_ADDRESS", addressOf(MACHINES.indexOf(name))),
        );
      }
      await shows(name, "serf plugin status", /: in step, 2 members/);
    }));
    await on("web1", `touch /run/answers; ${CLIENT}`);
    await untilTrue(
      "one has the address",
      async () => (await holders()).length === 1,
      WAIT,
    );
    const [first, second] = (await holders())[0] === "lb"
      ? BALANCERS
      : ["lb2", "lb"];
    await serves(first, "web1 web2");

    // The standby takes over, and its agent keeps its own address, also at a restart.
    await on(first, `systemctl stop ${program}`);
    await serves(second, "web1 web2");
    await on(second, "systemctl restart serf");
    await shows(second, "serf plugin status", /: in step, 2 members/);
    await shows(
      "web2",
      `serf members -status=alive -name=${second}`,
      new RegExp(` ${addressOf(MACHINES.indexOf(second))}:7946 `),
    );

    // A drain needs the flag while one is stopped, and loses no request.
    const failed = await failures();
    const refused = await cluster.at("web2").run("serf drain -wait 2>&1");
    assert.equal(refused.code, 1, refused.stdout);
    assert.match(refused.stdout, new RegExp(`\\b${first}\\b`));
    await on("web2", `serf drain -wait -ignore-balancer=${first}`);
    assert.equal(await nextAnswers(), "web1");

    // The standby can listen at an address that it lacks only with the sysctl.
    await on(first, nameFloating);
    await cluster.at(first).run(`systemctl start ${program}`);
    await shows(
      first,
      `journalctl -u ${program}`,
      /Cannot assign requested address/,
    );
    // The setting belongs to the machine's network namespace, but its own /proc/sys is read-only.
    mustRun([
      "nsenter",
      `--target=${cluster.at(first).pid}`,
      "--net",
      "sh",
      "-c",
      "echo 1 > /proc/sys/net/ipv4/ip_nonlocal_bind",
    ]);
    await on(
      first,
      `systemctl stop ${program}; systemctl reset-failed; systemctl start ${program}`,
    );
    await shows(first, "serf plugin status", /: in step[^]*web2 is drained/);
    await on("web2", "serf drain -wait");
    assert.deepEqual(await holders(), [second]);
    assert.equal(await failures(), failed);

    // It knows of the drain that it has missed, when the other machine drops off the network.
    await on("web1", ": > /run/answers");
    await on(second, "ip link set eth0 down");
    await serves(first, "web1");
    assert.doesNotMatch(await on("web1", "cat /run/answers"), /web2/);
    await on(second, "ip link set eth0 up");
    for (const name of MACHINES) {
      await shows(name, "serf members -status=alive | wc -l", /^4$/m);
    }
    await on("web2", "serf drain -wait -undo");
    await untilTrue(
      "web2 is back",
      async () => await nextAnswers() === "web1 web2",
      WAIT,
    );
  });
}
