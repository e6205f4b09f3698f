/**
 * Machines on one switch, with cuts, loss and delay.
 *
 *     machine a: eth0 --- to-a ---+
 *     machine b: eth0 --- to-b ---+--- bridge, in a namespace of its own
 *     this process ------ observer +
 *
 * The observer's link is optional. No fault affects it, so a test can still ask an agent that
 * is cut off from all others. It is the only thing that this class adds to the namespace of
 * this process. Everything is removed at the end, also after an interrupt.
 */

import assert from "node:assert/strict";
import { mustRun } from "../run.ts";
import { DEVICE, type Fault, type Link, putFault } from "./fault.ts";
import { Namespace } from "./namespace.ts";

/** The last part of the observer's address. */
const OBSERVER_HOST = 254;
/** Networks with an observer that one process can have at the same time. */
const NETWORKS_MAX = 4;
const CUTS = "bridge faults cuts";

let networkCount = 0;

export interface NetworkOptions {
  /** The first three parts of all addresses. By default, no other test has the same. */
  readonly subnet?: string;
  /** Whether this process can reach the machines; by default not. */
  readonly hasObserver?: boolean;
}

export class Network implements AsyncDisposable {
  readonly #number = Deno.pid * NETWORKS_MAX + networkCount++ % NETWORKS_MAX;
  readonly #subnet: string;
  readonly #switch = new Namespace("switch");
  readonly #machines: Namespace[] = [];
  /** The matches of each cut that is in force. */
  readonly #cuts = new Set<readonly string[]>();
  readonly #hasObserver: boolean;

  constructor({ subnet, hasObserver = false }: NetworkOptions = {}) {
    const number = this.#number;
    this.#subnet = subnet ?? `10.${64 + number % 128}.${(number >> 7) % 256}`;
    this.#hasObserver = hasObserver;
    this.#switch.ip("link add name br0 up type bridge");
    if (!hasObserver) return;
    const device = `serf${number}`;
    const lines = [
      `ip link add name ${device} up type veth peer name observer netns ${this.#switch.id}`,
      `ip addr add ${this.ipOf(OBSERVER_HOST)}/24 dev ${device}`,
    ];
    mustRun(["sh", "-ec", lines.join("\n")]);
    this.#switch.ip("link set dev observer master br0 up");
  }

  /** The address with this last part. */
  ipOf(host: number): string {
    return `${this.#subnet}.${host}`;
  }

  /**
   * Adds a machine with the device `eth0`.
   *
   * @param name at most 11 characters
   * @param options `host` is the last part of its address; without it, it has none yet.
   * `pid` is a process that already has a namespace, which is then the machine.
   */
  add(
    name: string,
    { host, pid }: { readonly host?: number; readonly pid?: number } = {},
  ): Namespace {
    const machine = new Namespace(name, pid);
    this.#machines.push(machine);
    this.#switch.ip(
      `link add name to-${name} up master br0 type veth peer name ${DEVICE} netns ${machine.id}`,
    );
    if (host !== undefined) {
      machine.ip(`addr add ${this.ipOf(host)}/24 dev ${DEVICE}`);
    }
    machine.ip(`link set dev ${DEVICE} up`);
    return machine;
  }

  machine(name: string): Namespace {
    const machine = this.#machines.find((each) => each.name === name);
    assert.ok(machine, `There is no machine ${name}`);
    return machine;
  }

  /** Removes the link of a machine for good. */
  unplug(name: string): void {
    this.#switch.ip(`link del dev to-${name}`);
  }

  /** The link of a machine, for a fault that words cannot describe, such as a varying `Delay`. */
  linkOf(name: string): Link {
    return {
      machine: this.machine(name),
      switch: this.#switch,
      port: `to-${name}`,
      tap: `tap-${name}`,
      spared: this.ipOf(OBSERVER_HOST),
    };
  }

  /** Puts a fault on the link of a machine, such as `loss 25%`; `fault.ts` has the words. */
  fault(name: string, words: string): Fault {
    return putFault(this.linkOf(name), words);
  }

  /**
   * Drops the packets between these machines and all others, in silence.
   *
   * @param matches only the packets that match any of these, in the syntax of nftables
   * @returns what heals the cut
   */
  cut(side: readonly string[], matches: readonly string[] = [""]): () => void {
    const links = side.map((name) => this.linkOf(name));
    const ports = `{ ${links.map(({ port, tap }) => `"${port}", "${tap}"`)} }`;
    return this.drop(matches.flatMap((match) => [
      `iifname ${ports} oifname != ${ports} ${match}`,
      `oifname ${ports} iifname != ${ports} ${match}`,
    ]));
  }

  /**
   * Drops the packets between any machines that match, in the syntax of nftables.
   *
   * @returns what ends this
   */
  drop(matches: readonly string[]): () => void {
    const cut = [...matches];
    this.#cuts.add(cut);
    this.#applyCuts();
    return () => {
      this.#cuts.delete(cut);
      this.#applyCuts();
    };
  }

  /** Ends all that `cut` and `drop` have begun. */
  heal(): void {
    this.#cuts.clear();
    this.#applyCuts();
  }

  /** One call of `nft` is one transaction, so no packet slips through between the old and the new rules. */
  #applyCuts(): void {
    const rules = [
      'iifname "observer" accept',
      'oifname "observer" accept',
      ...[...this.#cuts].flat().map((match) => `${match} drop`),
    ];
    const script = [
      "add table bridge faults",
      `add chain ${CUTS} { type filter hook forward priority 0; }`,
      `flush chain ${CUTS}`,
      ...rules.map((rule) => `add rule ${CUTS} ${rule}`),
    ];
    this.#switch.mustRun("nft", script.join("; "));
  }

  /** The output of the programs on all machines, for a failure. */
  readonly explain = (): string =>
    this.#machines.map(({ name, output }) => `--- ${name}\n${output}`).join(
      "\n",
    );

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(
      this.#machines.map((each) => each[Symbol.asyncDispose]()),
    );
    // The kernel removes it with the switch, but later, and the next network may need its name.
    if (this.#hasObserver) this.#switch.ip("link del dev observer");
    this.#switch.remove();
  }
}
