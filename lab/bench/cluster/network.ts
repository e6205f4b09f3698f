/**
 * An isolated loopback network for the measured agents, on which their packets are counted and can
 * be dropped without affecting other traffic.
 *
 * It is a network namespace, which takes Linux, root, `ip` and `nft`. Where one of
 * them is missing, agents use the loopback of the machine, and nothing is counted.
 *
 * A node's traffic is the UDP packets that it sends, and all packets of the TCP
 * connections that it accepts: on loopback the kernel does not tell who dials. Each
 * packet counts once, with its IP header.
 */

import { openLibc } from "../../../lib/platform/libc.ts";
import { mustRun } from "../../../test/tools/run.ts";

/** The flag of `unshare(2)` for a new network namespace. */
const CLONE_NEWNET = 0x4000_0000;
const TABLE = "bench";

/** What a node has sent. */
export interface Traffic {
  readonly packets: number;
  readonly bytes: number;
}

export class OwnNetwork {
  private constructor() {}

  /**
   * Moves this process, and whatever it starts from now on, into a new network.
   *
   * @param hosts the addresses of the nodes
   * @param port where they gossip
   * @returns `undefined` where that is not possible; nothing has changed then
   */
  static enter(hosts: readonly string[], port: number): OwnNetwork | undefined {
    try {
      mustRun(["ip", "-V"]);
      mustRun(["nft", "-v"]);
      // This concerns the calling thread, which also connects and starts processes.
      const libc = openLibc({
        unshare: { parameters: ["i32"], result: "i32" },
      });
      const result = libc.symbols.unshare(CLONE_NEWNET);
      libc.close();
      if (result !== 0) return undefined;
    } catch {
      return undefined;
    }
    mustRun(["ip", "link", "set", "lo", "up"]);
    mustRun(["nft", rulesFor(hosts, port)]);
    return new OwnNetwork();
  }

  /** What each host has sent since the beginning. */
  traffic(): Map<string, Traffic> {
    return parseCounters(mustRun(["nft", "-j", "list", "counters"]));
  }

  /** The packets that all hosts have sent since the beginning. */
  packets(): number {
    return this.traffic().values().reduce(
      (sum, { packets }) => sum + packets,
      0,
    );
  }

  /** The TCP connections that were opened in this network since the beginning. */
  connections(): number {
    const [names = [], values = []] = Deno
      .readTextFileSync("/proc/thread-self/net/snmp").split("\n")
      .filter((line) => line.startsWith("Tcp:")).map((line) => line.split(" "));
    return Number(values[names.indexOf("ActiveOpens")]);
  }

  /** Drops every packet to a host's gossip port. */
  cut(host: string): void {
    mustRun(["nft", `add element ip ${TABLE} cut { ${host} }`]);
  }

  /** Ends all cuts. */
  mend(): void {
    mustRun(["nft", `flush set ip ${TABLE} cut`]);
  }
}

/** Rules that count what each host sends, and drop what is for those cut off. */
export function rulesFor(hosts: readonly string[], port: number): string {
  const counters = hosts.map((host) => `counter ${counterOf(host)} {}`);
  const elements = hosts.map((host) => `${host} : "${counterOf(host)}"`);
  return [
    `table ip ${TABLE} {`,
    ...counters,
    `map sent { type ipv4_addr : counter; elements = { ${elements.join()} } }`,
    "set cut { type ipv4_addr; }",
    // Packets are dropped on arrival, because a sender gets an error if they are dropped on output.
    "chain input { type filter hook input priority 0;",
    `ip daddr @cut udp dport ${port} drop`,
    `ip daddr @cut tcp dport ${port} drop`,
    "}",
    "chain output { type filter hook output priority 0;",
    `udp sport ${port} counter name ip saddr map @sent`,
    `tcp sport ${port} counter name ip saddr map @sent`,
    `tcp dport ${port} counter name ip daddr map @sent`,
    "}",
    "}",
  ].join("\n");
}

function counterOf(host: string): string {
  return `from_${host.replaceAll(".", "_")}`;
}

/** Reads what `nft -j list counters` prints; by host. */
export function parseCounters(json: string): Map<string, Traffic> {
  const { nftables } = JSON.parse(json) as {
    nftables: { counter?: Traffic & { name: string } }[];
  };
  return new Map(nftables.flatMap(({ counter }) => {
    if (counter === undefined) return [];
    const { name, packets, bytes } = counter;
    const host = name.replace("from_", "").replaceAll("_", ".");
    return [[host, { packets, bytes }]];
  }));
}
