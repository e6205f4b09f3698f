/**
 * Agents on machines that have just booted, whose uptime comes from a time namespace. One machine
 * has a real DHCP client, beside dnsmasq's leases and router advertisements.
 *
 * @realtime A machine without IPv4 waits for the whole 30 s.
 */

import assert from "node:assert/strict";
import { FakeSystemd } from "../agent/fake_systemd.ts";
import { tempFolder } from "../tools/folder.ts";
import { Namespace } from "../tools/network/namespace.ts";
import { Network } from "../tools/network/network.ts";
import { lacksUptimes, withUptime } from "../tools/network/uptime.ts";
import { Process, READY, type SerfProcess } from "../tools/process.ts";
import { lacks } from "../tools/programs.ts";
import { SERF } from "../tools/serf.ts";
import { until, untilTrue } from "../tools/until.ts";

const WAITING = "Waiting up to 30s for an IPv4 address";
const DOCKER_BRIDGE = [
  "link add name docker0 up type bridge",
  "addr add 172.17.0.1/16 dev docker0",
];
/** The flags of `unshare` that make a command process 1. */
const OWN_PROCESSES = ["-p", "-f", "--kill-child", "--mount-proc"];

/** Starts an agent as a boot does. */
function boot(
  machine: Namespace,
  flags: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): SerfProcess {
  const args = ["agent", `-node=${machine.name}`, ...flags];
  return machine.start(args, { through: withUptime(5), env });
}

function ipv6Machine(network: Network): Namespace {
  const machine = network.add("web");
  machine.ip("addr add fd00::2/64 dev eth0 nodad");
  return machine;
}

async function assertStartsAtOnce(agent: SerfProcess): Promise<void> {
  await agent.ready();
  assert.ok(!agent.stdout.includes(WAITING), agent.stdout);
  await agent.kill();
}

async function addressOf(machine: Namespace, name: string): Promise<string> {
  const command = [...SERF, "members", `-name=${name}`, "-format=json"];
  return JSON.parse((await machine.run(command)).stdout).members[0]?.addr;
}

/** The text of the check of `serf doctor` that concerns the address. */
async function reachableCheck(machine: Namespace): Promise<string> {
  const { stdout } = await machine.run([...SERF, "doctor", "-format=json"]);
  const checks: Record<string, string>[] = JSON.parse(stdout).checks;
  const found = checks.find(({ name }) => name === "reachable");
  return `${found?.level}: ${found?.text}. ${found?.advice}`;
}

/**
 * Runs dhcpcd without its hooks, and with files and processes of its own. The shell stays process
 * 1, because `--kill-child` misses a process that has changed its user.
 */
const DHCP_CLIENT = [
  ...["unshare", "-u", ...OWN_PROCESSES, "sh", "-ec"],
  `mount -t tmpfs none /run
  mount -t tmpfs none /var/lib
  echo nodev > /run/dhcpcd.conf
  dhcpcd --nobackground --config /run/dhcpcd.conf --script /bin/true \\
    --noarp --noipv4ll --nodelay --timeout 0 eth0 &
  wait`,
];

const DHCP_SERVER = [
  ...["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0"],
  ...["--interface=eth0", "--leasefile-ro", "--no-ping", "--enable-ra"],
  ...["--dhcp-range=10.0.0.10,10.0.0.10,12h", "--dhcp-range=fd00::,ra-only"],
];

Deno.test({
  name: "an agent that boots before its DHCP lease advertises that lease",
  ignore: lacksUptimes() || lacks("dnsmasq", "dhcpcd", "nft"),
  async fn() {
    await using network = new Network({ subnet: "10.0.0" });
    const router = network.add("router", { host: 1 });
    router.ip("addr add fd00::1/64 dev eth0 nodad");
    const web = network.add("web");
    const allowLeases = network.drop(["udp dport 67"]);
    await using server = new Process(DHCP_SERVER, { through: router.enter });
    await using client = new Process(DHCP_CLIENT, { through: web.enter });
    const explain = () => server.stderr + client.stdout + client.stderr;
    const has = (text: string) =>
      untilTrue(
        `the machine has ${text}`,
        () => web.mustRun("ip", "addr", "show", "-tentative").includes(text),
        { withinMs: 180_000, everyMs: 250, explain },
      );
    await boot(router).ready();
    await has("inet6 fd00::");

    using systemd = new FakeSystemd();
    const agent = boot(web, ["-join=10.0.0.1"], {
      NOTIFY_SOCKET: systemd.path,
    });
    await agent.says(WAITING);
    // The agent stands still meanwhile, so that the speed of DHCP does not matter.
    agent.signal("SIGSTOP");
    allowLeases();
    await has("inet 10.0.0.10/");
    agent.signal("SIGCONT");
    await agent.ready();
    await untilTrue(
      "the router lists the lease",
      async () => await addressOf(router, "web") === "10.0.0.10:7946",
      { explain: network.explain },
    );
    await until("READY=1", () => systemd.heard.includes("READY=1"));
    const [status, ...later] = systemd.heard;
    assert.match(status ?? "", /^STATUS=Waiting .*\nEXTEND_TIMEOUT_USEC=120/);
    assert.deepEqual(later, ["STATUS=", "READY=1"]);
  },
});

Deno.test({
  name: "the wait also covers an interface, and Docker's bridge",
  ignore: lacksUptimes(),
  async fn() {
    await using network = new Network();
    using folder = tempFolder();
    const web = ipv6Machine(network);
    web.ip(...DOCKER_BRIDGE);
    for (const flags of [[], ["-iface=eth0"]]) {
      const agent = boot(web, [...flags, `-snapshot=${folder.at("snapshot")}`]);
      await agent.says(WAITING);
      web.ip("addr add 10.0.0.2/24 dev eth0");
      await agent.ready();
      assert.equal(await addressOf(web, "web"), "10.0.0.2:7946");
      if (flags.length > 0) assert.doesNotMatch(agent.stdout, /0\.0\.0\.0/);
      await agent.kill();
      web.ip("addr del 10.0.0.2/24 dev eth0");
    }
  },
});

Deno.test({
  name:
    "after the wait, an agent has its new settings, and takes a second network unless a seed has IPv6",
  ignore: lacksUptimes(),
  async fn() {
    await using network = new Network();
    using folder = tempFolder();
    const lan = [
      "link add name lan up type bridge",
      "addr add 10.8.0.2/24 dev lan",
    ];
    const cases = [
      [lan, "10.8.0.1", /10\.8\.0\.2:/, /^ok: No other/],
      [lan, "[fd00::99]", /\[fd00::3\]:/, /To use 10\.8/],
      [DOCKER_BRIDGE, "10.8.0.1", /\[fd00::4\]:/, /172\.17\.0\.1\. To keep/],
      [lan, "", /10\.8\.0\.2:/, /^ok: No other/],
    ] as const;
    await Promise.all(cases.map(async ([commands, seed, address, said], i) => {
      const machine = network.add(`web${i}`);
      machine.ip(`addr add fd00::${i + 2}/64 dev eth0 nodad`);
      const file = folder.at(`${i}.json`);
      Deno.writeTextFileSync(file, "{}");
      const agent = boot(machine, [
        `-config-file=${file}`,
        ...seed === "" ? [] : [`-retry-join=${seed}`],
      ]);
      await agent.says(WAITING);
      agent.signal("SIGSTOP");
      machine.ip(...commands);
      Deno.writeTextFileSync(file, '{ "tags": { "role": "web" } }');
      agent.signal("SIGCONT");
      await untilTrue("the wait ends", () => agent.stdout.includes(READY), {
        withinMs: 180_000,
      });
      const { stdout } = await machine.run([...SERF, "members"]);
      assert.match(stdout, /:7946 +alive +role=web/);
      assert.match(stdout, address);
      assert.match(
        await reachableCheck(machine),
        said,
      );
    }));
  },
});

Deno.test({
  name: "an IPv6 address that comes during the wait is kept beside a later VPN",
  ignore: lacksUptimes(),
  async fn() {
    await using network = new Network();
    const web = network.add("web");
    web.ip("addr add fe80::2/64 dev eth0 nodad");
    const agent = boot(web, ["-retry-join=[fd00::99]"]);
    await agent.says(WAITING);
    web.ip("addr add fd00::2/64 dev eth0 nodad");
    // Nothing shows when the agent has looked, which it does every 5 s.
    await new Promise((resolve) => setTimeout(resolve, 15_000));
    web.ip("link add name vpn up type bridge", "addr add 10.8.0.2/24 dev vpn");
    await untilTrue("the wait ends", () => agent.stdout.includes(READY), {
      withinMs: 180_000,
    });
    assert.equal(await addressOf(web, "web"), "[fd00::2]:7946");
  },
});

Deno.test({
  name: "settings from a pipe outlast the wait",
  ignore: lacksUptimes(),
  async fn() {
    await using network = new Network();
    const web = ipv6Machine(network);
    const piped = `exec "$@" -config-file=<(echo '{ "node_name": "piped" }')`;
    const through = [...withUptime(5), "bash", "-c", piped, "bash"];
    const agent = web.start(["agent"], { through });
    await agent.says(WAITING);
    agent.signal("SIGSTOP");
    web.ip("addr add 10.0.0.2/24 dev eth0");
    agent.signal("SIGCONT");
    await agent.ready();
    assert.equal(await addressOf(web, "piped"), "10.0.0.2:7946");
    assert.match(
      agent.stdout + agent.stderr,
      /Keeping the settings as they were first read/,
    );
  },
});

Deno.test({
  name: "signals end the wait with the exit codes of a running agent",
  ignore: lacksUptimes(),
  async fn() {
    await using network = new Network();
    // A link-local address is reason enough to wait.
    const web = network.add("web");
    web.ip("addr add fe80::2/64 dev eth0 nodad");
    const codes = [["SIGINT", 0], ["SIGTERM", 1], ["SIGSTKFLT", 0]] as const;
    for (const [signal, code] of codes) {
      const agent = boot(web);
      await agent.says(WAITING);
      agent.signal("SIGHUP");
      agent.signal(signal);
      assert.equal((await agent.ended()).code, code, signal);
      assert.doesNotMatch(agent.stdout, /Starting Serf agent/);
    }
  },
});

Deno.test({
  name: "only a booting machine that lacks its IPv4 address waits",
  ignore: lacksUptimes() || lacks("script"),
  async fn() {
    await using network = new Network();
    const web = ipv6Machine(network);
    await assertStartsAtOnce(boot(web, ["-bind=[::]"]));
    await assertStartsAtOnce(boot(web, ["-advertise=[fd00::2]"]));
    await assertStartsAtOnce(boot(network.add("db", { host: 3 })));
    const routed = network.add("routed");
    routed.ip("addr add 10.1.0.2/32 dev lo");
    await assertStartsAtOnce(boot(routed));
    const later = { through: withUptime(3_600) };
    await assertStartsAtOnce(web.start(["agent"], later));

    // These two may outlive their parents for a moment, so they get ports of their own.
    const ports = ["-bind=0.0.0.0:0", "-rpc-addr=127.0.0.1:0"];
    const container = { through: [...withUptime(5), ...OWN_PROCESSES] };
    await assertStartsAtOnce(web.start(["agent", ...ports], container));
    const terminal = [...withUptime(5), "script", "-qc"];
    await using typed = new Process(
      [...terminal, [...SERF, "agent", ...ports].join(" "), "/dev/null"],
      { through: [...web.enter, "unshare", ...OWN_PROCESSES] },
    );
    await typed.says(READY.trim());
    assert.ok(!typed.stdout.includes("Waiting"), typed.stdout);

    await using offline = new Namespace("offline");
    const failed = boot(offline);
    assert.equal((await failed.ended()).code, 1);
    assert.ok(!failed.stdout.includes(WAITING), failed.stdout);
  },
});

Deno.test({
  name: "a machine without IPv4 waits only once in a boot",
  ignore: lacksUptimes(),
  async fn() {
    await using network = new Network();
    using folder = tempFolder({ "snapshot.boot": "an earlier boot\n" });
    const env = { RUNTIME_DIRECTORY: folder.path };
    const [web, db] = [ipv6Machine(network), network.add("db")];
    db.ip("addr add fd00::3/64 dev eth0 nodad");
    const starts = [
      () => boot(web, [`-snapshot=${folder.at("snapshot")}`]),
      () => boot(db, [], env),
    ];
    const waiting = starts.map((start) => start());
    const late = network.add("late");
    late.ip("addr add fe80::4/64 dev eth0 nodad");
    const startLate = () => boot(late, [`-snapshot=${folder.at("late")}`]);
    const failed = startLate();
    for (const agent of waiting) {
      await agent.says(WAITING);
      await untilTrue("the wait ends", () => agent.stdout.includes(READY), {
        withinMs: 180_000,
      });
      await agent.kill();
    }
    for (const start of starts) await assertStartsAtOnce(start());

    // A wait that has ended without any address does not count.
    assert.equal((await failed.ended()).code, 1);
    await startLate().says(WAITING);

    // A planned restart does not wait, even if no agent has waited before.
    const flags = [`-snapshot=${folder.at("other")}`];
    const later = { through: withUptime(3_600), env };
    const former = web.start(["agent", "-node=web", ...flags], later);
    await former.ready();
    former.signal("SIGSTKFLT");
    await former.ended();
    await assertStartsAtOnce(boot(web, flags, env));
  },
});

Deno.test({
  name: "doctor says if a start would now choose another address",
  ignore: lacksUptimes(),
  async fn() {
    await using network = new Network();
    const [lb, web] = [network.add("lb"), ipv6Machine(network)];
    lb.ip("addr add fd00::1/64 dev eth0 nodad");
    await boot(lb, ["-bind=[::]"]).ready();
    const start = async (...flags: string[]): Promise<SerfProcess> => {
      const args = ["agent", "-node=web", "-join=[fd00::1]", ...flags];
      const agent = web.start(args, { through: withUptime(3_600) });
      await agent.ready();
      return agent;
    };
    const agent = await start();
    assert.doesNotMatch(await reachableCheck(web), /a start would/);
    // The other machine has no IPv4, so the agent has no reason to move.
    web.ip("addr add 10.0.0.2/24 dev eth0");
    const said = await reachableCheck(web);
    assert.match(said, /^warn: .* fd00::2, but a start would now choose 10\./);

    await agent.kill();
    const [, flag, value] = /set "(\w+)": "(.*)"/.exec(said) ?? [];
    await start(`-${flag}=${value}`);
    assert.equal(await addressOf(web, "web"), "[fd00::2]:7946");
    assert.doesNotMatch(await reachableCheck(web), /a start would/);

    // It must still reach the members that advertise IPv4.
    const db = network.add("db");
    db.ip(
      "addr add 10.0.0.3/24 dev eth0",
      "addr add fd00::3/64 dev eth0 nodad",
    );
    await boot(db, ["-join=[fd00::1]"]).ready();
    await untilTrue("db answers pings over UDP", async () => {
      const { stdout } = await web.run([...SERF, "why", "db"]);
      return /^db is healthy/.test(stdout) || stdout;
    }, { everyMs: 500, explain: network.explain });
  },
});

Deno.test({
  name: "doctor's advice keeps the address of an agent with an interface",
  ignore: lacksUptimes(),
  async fn() {
    await using network = new Network();
    const [lb, web] = [network.add("lb"), ipv6Machine(network)];
    lb.ip("addr add fd00::1/64 dev eth0 nodad");
    await boot(lb, ["-bind=[::]"]).ready();
    const args = ["agent", "-node=web", "-join=[fd00::1]", "-iface=eth0"];
    const later = { through: withUptime(3_600) };
    const agent = web.start(args, later);
    await agent.ready();
    web.ip("addr add 10.0.0.2/24 dev eth0");
    const said = await reachableCheck(web);
    const [, flag, value] = /set "(\w+)": "(.*)"/.exec(said) ?? [];

    await agent.kill();
    await web.start([...args, `-${flag}=${value}`], later).ready();
    assert.match(web.mustRun("ss", "-Hlnu"), /\[fd00::2\]:7946/);
    assert.equal(await addressOf(web, "web"), "[fd00::2]:7946");
  },
});

Deno.test({
  name: "agents at Docker's bridge are told so, and leave it for a late lease",
  ignore: lacksUptimes(),
  async fn() {
    await using network = new Network({ subnet: "10.0.0" });
    const [lb, web] = [network.add("lb"), ipv6Machine(network)];
    lb.ip("addr add fd00::1/64 dev eth0 nodad");
    for (const machine of [lb, web]) {
      machine.ip(...DOCKER_BRIDGE);
      const args = [
        "agent",
        `-node=${machine.name}`,
        "-retry-join=[fd00::1]",
        "-retry-interval=2s",
      ];
      await machine.start(args, { through: withUptime(3_600) }).ready();
    }
    const said = async (...args: string[]): Promise<string> =>
      (await lb.run([...SERF, ...args])).stdout;
    const waiting = {
      withinMs: 180_000,
      everyMs: 500,
      explain: network.explain,
    };
    await untilTrue(
      "web joins",
      () => lb.output.includes("Join: web"),
      waiting,
    );
    // It would fail by itself too, but only after half a minute.
    web.processes[0]?.signal("SIGSTOP");
    await untilTrue(
      "web fails",
      () => lb.output.includes("Failed: web"),
      waiting,
    );
    const shared = /lb, web share the address 172\.17\.0\.1:7946.*\n.*`bind`/;
    for (const args of [["why", "web"], ["doctor"]]) {
      await untilTrue(`${args[0]} names the address`, async () => {
        const text = await said(...args);
        return shared.test(text) || text;
      }, waiting);
    }

    web.processes[0]?.signal("SIGCONT");
    lb.ip("addr add 10.0.0.1/24 dev eth0");
    web.ip("addr add 10.0.0.2/24 dev eth0");
    await untilTrue(
      "both have their leases",
      async () =>
        (await said("members")).match(/10\.0\.0\.\d:7946 +alive/g)?.length ===
        2,
      waiting,
    );
  },
});
