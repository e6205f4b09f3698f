/**
 * A network namespace for each machine, a bridge between them, and cuts on that bridge.
 * Only for the inside of `sandbox.ts`, where nothing has to be named uniquely or removed.
 */

import assert from "node:assert/strict";
import { ipOf, MACHINES, type Name, OBSERVER_IP } from "./names.ts";

/** Gossip, and the port for pushed files. */
const AGENT_PORTS = "{ 7946, 7947 }";
/** From `sched.h` of Linux. */
const CLONE_NEWNET = 0x4000_0000;

/**
 * Runs a program to its end.
 *
 * @throws {AssertionError} if it fails
 */
export function mustRun(program: string, ...args: string[]): void {
  const { success, stderr } = new Deno.Command(program, { args }).outputSync();
  const reason = new TextDecoder().decode(stderr);
  assert.ok(success, `${program} ${args.join(" ")}: ${reason}`);
}

/** The arguments of `ip` that run a command on a machine. */
export function on(name: Name, command: readonly string[]): string[] {
  return ["netns", "exec", name, ...command];
}

export class Network {
  /** The rules of each cut that is in force. */
  readonly #cuts = new Set<readonly string[]>();
  readonly #libc = Deno.dlopen("libc.so.6", {
    open: { parameters: ["buffer", "i32"], result: "i32" },
    close: { parameters: ["i32"], result: "i32" },
    setns: { parameters: ["i32", "i32"], result: "i32" },
  }).symbols;

  constructor() {
    const lines = [
      "ip link add br0 address 02:00:00:00:00:01 up type bridge",
      `ip addr add ${OBSERVER_IP}/24 dev br0`,
      "nft add table bridge faults",
      "nft add chain bridge faults cuts '{ type filter hook forward priority 0; }'",
      ...MACHINES.flatMap((name) => [
        `ip netns add ${name}`,
        `ip link add ${name} up master br0 type veth peer name eth0 netns ${name}`,
        `ip -n ${name} addr add ${ipOf(name)}/24 dev eth0`,
        `ip -n ${name} link set eth0 up`,
        `ip -n ${name} link set lo up`,
      ]),
    ];
    mustRun("sh", "-ec", lines.join("\n"));
  }

  /**
   * Drops the packets between these machines and the others, or only those of their agents.
   *
   * @returns what heals the cut
   */
  cut(side: readonly Name[], what: "all" | "agents"): () => void {
    const others = MACHINES.filter((name) => !side.includes(name));
    const matches = what === "all"
      ? [""]
      : ["sport", "dport"].map((port) =>
        `meta l4proto { tcp, udp } th ${port} ${AGENT_PORTS}`
      );
    const rules = others.length === 0 ? [] : matches.flatMap((match) => [
      `iifname { ${side} } oifname { ${others} } ${match} drop`,
      `iifname { ${others} } oifname { ${side} } ${match} drop`,
    ]);
    this.#cuts.add(rules);
    this.#applyCuts();
    return () => {
      this.#cuts.delete(rules);
      this.#applyCuts();
    };
  }

  #applyCuts(): void {
    const chain = "bridge faults cuts";
    const rules = [...this.#cuts].flat().map((rule) =>
      `add rule ${chain} ${rule}`
    );
    mustRun("nft", [`flush chain ${chain}`, ...rules].join("; "));
  }

  /**
   * Makes a socket on a machine. A socket stays in the namespace in which it was made, so
   * this one process can be the web service of all servers.
   *
   * @param listen must not wait: the thread is in that namespace only during the call
   */
  listenOn<T>(name: Name, listen: () => T): T {
    const { open, close, setns } = this.#libc;
    const [home, there] = ["/proc/thread-self/ns/net", `/run/netns/${name}`]
      .map((path) => open(new TextEncoder().encode(`${path}\0`), 0)) as [
        number,
        number,
      ];
    assert.equal(setns(there, CLONE_NEWNET), 0, `Cannot enter ${name}`);
    try {
      return listen();
    } finally {
      assert.equal(setns(home, CLONE_NEWNET), 0, `Cannot leave ${name}`);
      close(home);
      close(there);
    }
  }
}
