/**
 * Agents that find each other by multicast DNS, each in its own network namespace. No agent
 * is given an address. HashiCorp's agents do the same, over IPv4 and IPv6.
 */

import assert from "node:assert/strict";
import { lacksNamespaces, type Namespace } from "../tools/network/namespace.ts";
import { Network } from "../tools/network/network.ts";
import { lacks } from "../tools/programs.ts";
import { commandOf } from "../tools/serf.ts";
import { untilTrue } from "../tools/until.ts";

/** An agent that is not heard within a second after a question is asked again 60 s later. */
const DEADLINE_MS = 150_000;
const OTHER_RPC = "-rpc-addr=127.0.0.1:7374";

/** Waits until the agent on a machine sees exactly these members alive. */
function sees(
  network: Network,
  machine: Namespace,
  names: readonly string[],
  ...flags: string[]
): Promise<void> {
  const command = [
    ...commandOf("hashicorp"),
    "members",
    "-status=alive",
    "-format=json",
    ...flags,
  ];
  return untilTrue(`the agent on ${machine.name} sees ${names}`, async () => {
    const { stdout } = await machine.run(command);
    const members: { name: string }[] = JSON.parse(stdout).members;
    const alive = members.map(({ name }) => name).sort();
    return alive.join() === names.join() || alive;
  }, { withinMs: DEADLINE_MS, explain: network.explain });
}

for (
  const [kinds, [ipA, ipB], flags] of [
    [["hashicorp", "ours"], ["10.78.0.1/24", "10.78.0.2/24"], "ipv6"],
    [["ours", "hashicorp"], ["10.78.0.1/24", "10.78.0.2/24"], "ipv6"],
    [["hashicorp", "ours"], ["fd00:78::1/64", "fd00:78::2/64"], "ipv4"],
  ] as const
) {
  const family = ipA.includes(":") ? "IPv6" : "IPv4";
  Deno.test({
    name: `${kinds[1]} discovers ${kinds[0]} over ${family}`,
    ignore: lacksNamespaces() || lacks("serf"),
    async fn() {
      await using network = new Network();
      const places = [
        [network.add("a"), ipA, kinds[0]],
        [network.add("b"), ipB, kinds[1]],
      ] as const;
      for (const [machine, ip] of places) {
        // Without the check for duplicates an address is usable at once.
        const options = family === "IPv6" ? " nodad" : "";
        machine.ip(
          `addr add ${ip} dev eth0${options}`,
          "route add 224.0.0.0/4 dev eth0",
        );
        // HashiCorp's Serf gives up a whole poll if it cannot send over IPv6.
        const show = "ip -6 addr show scope link -tentative".split(" ");
        await untilTrue(
          "its link-local address is usable",
          async () => (await machine.run(show)).stdout !== "",
        );
      }
      const started: Namespace[] = [];
      for (const [machine, ip, program] of places) {
        const host = ip.replace(/\/\d+$/, "");
        machine.start([
          ...["agent", `-node=${machine.name}`, "-log-level=debug"],
          `-bind=${family === "IPv6" ? `[${host}]` : host}`,
          "-discover=web",
          // The installed HashiCorp Serf has no flags for discovery alone, and panics
          // when it discovers with an interface.
          ...program === "ours"
            ? ["-mdns-iface=eth0", `-mdns-disable-${flags}`]
            : [],
        ], { program });
        started.push(machine);
        const names = started.map(({ name }) => name);
        for (const each of started) await sees(network, each, names);
      }
    },
  });
}

Deno.test({
  name:
    "agents whose machines all get other addresses discover each other again, and no other cluster",
  ignore: lacksNamespaces() || lacks("serf"),
  async fn() {
    await using network = new Network({ subnet: "10.79.2" });
    const a = network.add("a", { host: 1 });
    const b = network.add("b", { host: 2 });
    const agent = [
      "agent",
      "-log-level=debug",
      "-iface=eth0",
      "-mdns-disable-ipv6",
    ];
    const other = b.start([
      ...agent,
      "-node=other",
      "-discover=db",
      "-bind=0.0.0.0:7947",
      OTHER_RPC,
    ]);
    for (const each of [a, b]) {
      each.start([...agent, `-node=${each.name}`, "-discover=web"]);
    }
    for (const each of [a, b]) await sees(network, each, ["a", "b"]);
    a.ip("addr del 10.79.2.1/24 dev eth0");
    b.ip("addr del 10.79.2.2/24 dev eth0");
    a.ip("addr add 10.79.2.11/24 dev eth0");
    b.ip("addr add 10.79.2.12/24 dev eth0");
    // Until then, each still believes in the other.
    for (const each of [a, b]) await sees(network, each, [each.name]);
    for (const each of [a, b]) await sees(network, each, ["a", "b"]);
    await sees(network, b, ["other"], OTHER_RPC);
    assert.doesNotMatch(other.stdout + other.stderr, /join: 10\.79/);
  },
});

for (const shared of ["bound", "default"]) {
  Deno.test({
    name:
      `agents that are bound to a second interface discover each other over the ${shared} one`,
    ignore: lacksNamespaces() || lacks("serf"),
    async fn() {
      await using network = new Network({ subnet: "10.79.3" });
      const machines = ["a", "b"].map((name, i) =>
        network.add(name, { host: i + 1 })
      );
      for (const [i, machine] of machines.entries()) {
        const second = `10.79.4.${i + 1}`;
        // The other machine gets no multicast from this interface, as with a VPN.
        machine.ip(
          "link add name eth1 up type veth peer name end",
          "link set dev end up",
          `addr add ${second}/32 dev eth1`,
          `route add 10.79.4.${2 - i} via ${network.ipOf(2 - i)}`,
          `route replace 224.0.0.0/4 dev ${
            shared === "bound" ? "eth1" : "eth0"
          }`,
        );
        machine.start([
          ...["agent", `-node=${machine.name}`, "-discover=web"],
          `-bind=${shared === "bound" ? network.ipOf(i + 1) : second}`,
          "-mdns-disable-ipv6",
        ]);
        await sees(network, machine, ["a", "b"].slice(0, i + 1));
      }
    },
  });
}

Deno.test({
  name:
    "an agent refuses a rotation until it has discovered a member, but answers queries",
  ignore: lacksNamespaces() || lacks("serf"),
  async fn() {
    await using network = new Network({ subnet: "10.79.5" });
    const a = network.add("a", { host: 1 });
    const b = network.add("b", { host: 2 });
    const key = btoa("k".repeat(32));
    const agent = [
      "agent",
      "-iface=eth0",
      "-mdns-disable-ipv6",
      "-discover=web",
      `-encrypt=${key}`,
    ];
    const run = (...args: string[]) => a.run([...commandOf("ours"), ...args]);
    a.start([...agent, "-node=a", "-event-handler=query:hello=echo hi"]);
    await sees(network, a, ["a"]);
    const refused = await run("keys", "-rotate");
    assert.equal(refused.code, 1);
    assert.match(refused.stdout, /has not discovered another member/);
    assert.match((await run("query", "-results", "hello")).stdout, /hi/);
    b.start([...agent, "-node=b"]);
    await sees(network, a, ["a", "b"]);
    await untilTrue(
      "the agent is no longer alone",
      async () => {
        const { code, stdout } = await run("info");
        return code === 0 && !/^alone:/m.test(stdout);
      },
    );
  },
});
