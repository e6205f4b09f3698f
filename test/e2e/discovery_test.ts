/**
 * Agents that find each other by multicast DNS, each in its own network namespace. No agent
 * is given an address. HashiCorp's agents do the same, over IPv4 and IPv6.
 */

import assert from "node:assert/strict";
import { run } from "../tools/run.ts";
import {
  lacksNamespaces,
  Namespaces,
  type Placed,
} from "../tools/e2e/namespaces.ts";
import type { Kind } from "../tools/e2e/programs.ts";

/** An agent that is not heard within a second after a question is asked again 60 s later. */
const DEADLINE_MS = 150_000;
const RPC = "127.0.0.1:7373";

/** Two machines on one network; returns them with the network device of each. */
function connected(): [Namespaces, Record<string, string>] {
  const machines = new Namespaces(["a", "b"]);
  machines.connect("a", "b");
  return [machines, { a: "toward-b", b: "toward-a" }];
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
    ignore: lacksNamespaces(),
    async fn() {
      const [machines, devices] = connected();
      await using _ = machines;
      const places = [["a", ipA, kinds[0]], ["b", ipB, kinds[1]]] as const;
      for (const [where, ip] of places) {
        // Without the check for duplicates an address is usable at once.
        const options = family === "IPv6" ? " nodad" : "";
        const device = devices[where];
        machines.ipIn(where, `addr add ${ip} dev ${device}${options}`);
        machines.ipIn(where, `route add 224.0.0.0/4 dev ${device}`);
        // The original gives up a whole poll if it cannot send over IPv6.
        await machines.until("its link-local address is usable", async () => {
          const shown = "-6 addr show scope link -tentative".split(" ");
          const ip = ["ip", "-n", machines.nameOf(where), ...shown];
          return (await run(ip)).stdout !== "";
        }, DEADLINE_MS);
      }
      const agents: Placed[] = [];
      for (const [where, ip, kind] of places) {
        const agent = { kind, name: where, where, rpcAddr: RPC };
        agents.push(agent);
        const host = ip.replace(/\/\d+$/, "");
        machines.start(agent, [
          `-bind=${family === "IPv6" ? `[${host}]` : host}`,
          "-discover=web",
          // The original that is installed has no flags for discovery alone, and panics
          // when it discovers with an interface.
          ...kind === "ours"
            ? [`-mdns-iface=${devices[where]}`, `-mdns-disable-${flags}`]
            : [],
        ]);
        const names = agents.map(({ name }) => name);
        for (const each of agents) {
          await machines.sees(each, names, DEADLINE_MS);
        }
      }
    },
  });
}

Deno.test({
  name:
    "agents whose machines all get other addresses discover each other again, and no other cluster",
  ignore: lacksNamespaces(),
  async fn() {
    const [machines, devices] = connected();
    await using _ = machines;
    const kind: Kind = "ours";
    const move = (verb: string, lastA: number) => {
      for (const [i, [where, device]] of Object.entries(devices).entries()) {
        const ip = `10.79.2.${lastA + i}`;
        machines.ipIn(where, `addr ${verb} ${ip}/24 dev ${device}`);
      }
    };
    move("add", 1);
    const start = (where: string, name: string, cluster: string, rpc = RPC) => {
      const agent = { kind, name, where, rpcAddr: rpc };
      const port = rpc === RPC ? 7946 : 7947;
      machines.start(agent, [
        ...[`-iface=${devices[where]}`, `-bind=0.0.0.0:${port}`],
        ...[`-discover=${cluster}`, "-mdns-disable-ipv6"],
      ]);
      return agent;
    };
    const other = start("b", "other", "db", "127.0.0.1:7374");
    const agents = [start("a", "a", "web"), start("b", "b", "web")];
    const all = async () => {
      for (const agent of agents) {
        await machines.sees(agent, ["a", "b"], DEADLINE_MS);
      }
    };
    await all();
    move("del", 1);
    move("add", 11);
    // Until then, each still believes in the other.
    for (const agent of agents) {
      await machines.sees(agent, [agent.name], DEADLINE_MS);
    }
    await all();
    await machines.sees(other, [other.name], DEADLINE_MS);
    assert.doesNotMatch(machines.outputOf(other.name), /join: 10\.79/);
  },
});
