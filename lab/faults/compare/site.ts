/**
 * The building blocks of situations: machines on one bridge, events, partitions and checks. It also
 * counts the program's anomalies (`anomalies.ts`), from the agents' logs, their member lists and the
 * runs of their handlers.
 *
 * Must run inside `sandbox.ts`, where the files of the system can be replaced.
 */

import assert from "node:assert/strict";
import { Network } from "../../../test/tools/network/network.ts";
import { mustRun } from "../../../test/tools/run.ts";
import { comesTrue, pause } from "../../../test/tools/until.ts";
import { anomaliesInRuns, type Anomaly, type Sent } from "./anomalies.ts";
import {
  type Command,
  ipOf,
  type ListedMember,
  Machine,
  SUBNET,
} from "./machine.ts";

/** Until a healthy cluster agrees. Gossip may miss updates, which two push/pulls then repair. */
const AGREEMENT = { withinMs: 75_000, everyMs: 500 };
/** How long the site is still watched after all is well, for events that come again. */
const AFTERMATH_MS = 2_000;

export interface Programs {
  /** The program under test: ours, or HashiCorp's. */
  readonly tested: Command;
  readonly hashicorp: Command;
  readonly isOurs: boolean;
}

/** A machine for each name. */
type Machines<Names extends readonly string[]> = {
  [I in keyof Names]: Machine;
};

export class Site {
  readonly network = new Network({ subnet: SUBNET });
  readonly #machines: Machine[] = [];
  readonly #sent: Sent[] = [];
  /** By text, so that a pair of members counts once. */
  readonly #anomalies = new Map<string, Anomaly>();
  #areFailuresRight = false;

  /** Creates the network, and replaces the system's files for name resolution. */
  constructor(readonly programs: Programs) {
    const lines = [
      "echo '127.0.0.1 localhost' > hosts",
      "printf 'nameserver 127.0.0.1\\n' > resolv.conf",
      "mount --bind hosts /etc/hosts",
      "[ ! -e /etc/resolv.conf ] || mount --bind resolv.conf /etc/resolv.conf",
    ];
    mustRun(["sh", "-ec", lines.join("\n")]);
  }

  /** Adds machines, without starting their agents. */
  async machines<const Names extends readonly string[]>(
    ...names: Names
  ): Promise<Machines<Names>> {
    const machines = names.map((name) => {
      const machine: Machine = new Machine(name, {
        network: this.network,
        program: this.programs.tested,
        client: this.programs.hashicorp,
        onLine: (line) => this.#onLine(machine, line),
      });
      return machine;
    });
    this.#machines.push(...machines);
    await Promise.all(machines.map((machine) => machine.addAddress()));
    return machines as Machines<Names>;
  }

  /** Adds machines, and starts their agents as one cluster. */
  async cluster<const Names extends readonly string[]>(
    ...names: Names
  ): Promise<Machines<Names>> {
    const machines = await this.machines(...names);
    await this.start(machines as readonly Machine[]);
    return machines;
  }

  /** Starts agents with the first as the seed of the others, and waits until all agree. */
  async start(
    [first, ...others]: readonly Machine[],
    flagsOf: (machine: Machine) => string[] = () => [],
  ): Promise<void> {
    assert.ok(first);
    await first.start(...flagsOf(first));
    for (const each of others) await each.start(first.asSeed, ...flagsOf(each));
    await this.agree();
    // The joins are still being gossiped.
    await pause(2_000);
  }

  /**
   * Waits until every member lists the others of its cluster as alive.
   *
   * @throws {AssertionError} if they never do: the situation cannot be played
   */
  async agree(): Promise<void> {
    if (await comesTrue(() => this.#isWhole(), AGREEMENT)) return;
    const lost = await this.#anomaliesInLists();
    assert.fail(
      `The members never agree: ${lost.map(({ text }) => text).join(", ")}`,
    );
  }

  /** Waits until the observer lists a member with this status; an anomaly if it never does. */
  async sees(
    observer: Machine,
    { node }: Machine,
    status: string,
  ): Promise<void> {
    const isSo = await comesTrue(
      async () =>
        (await observer.members()).some((each) =>
          each.name === node && each.status === status
        ),
      AGREEMENT,
    );
    this.check(isSo, `${observer.name} lists ${node} as ${status}`);
  }

  /** Gives machines other addresses, all at once. The numbers are the last part of each. */
  async renumber(...moves: (readonly [Machine, number])[]): Promise<void> {
    await Promise.all(moves.map(([machine]) => machine.removeAddress()));
    for (const [machine, host] of moves) machine.ip = ipOf(host);
    await Promise.all(moves.map(([machine]) => machine.addAddress()));
    await Promise.all(
      this.#machines.map((each) => each.shell("ip neigh flush all")),
    );
  }

  /** Lets a host name stand for the addresses of these machines, and no other name exist. */
  name(host: string, ...machines: Machine[]): void {
    const lines = machines.map(({ ip }) => `${ip} ${host}\n`);
    Deno.writeTextFileSync("hosts", `127.0.0.1 localhost\n${lines.join("")}`);
  }

  /** Drops all packets between these machines and the others, until `heal`. */
  cut(...side: Machine[]): void {
    this.network.cut(side.map(({ name }) => name));
  }

  /** Drops the packets that match, in the syntax of nftables, until `heal`. */
  drop(...matches: string[]): void {
    this.network.drop(matches);
  }

  heal(): void {
    this.network.heal();
  }

  /** From now on, members are out of reach for so long that it is right to call them failed. */
  excuseFailures(): void {
    this.#areFailuresRight = true;
  }

  /**
   * Sends a user event, which every present member of the sender's cluster must run once.
   * If the command fails, they may run it, and the failure is one anomaly.
   */
  async event(
    from: Machine,
    name = `event-${this.#sent.length + 1}`,
  ): Promise<void> {
    const sent = this.#note(from, name);
    const { code } = await from.serf("event", "-coalesce=false", name);
    if (code !== 0) sent.dueAt.clear();
    this.check(code === 0, `${from.name} accepts ${name}`);
  }

  /** Sends many events at the same time, with HashiCorp's command, which starts much faster. */
  async burst(from: Machine, count: number, payload: string): Promise<void> {
    const command = [...this.programs.hashicorp, "event", "-coalesce=false"]
      .join(" ");
    const lines = Array.from({ length: count }, (_, i) => {
      const { name } = this.#note(from, `burst-${i + 1}`);
      return `${command} ${name} ${payload} &`;
    });
    await from.shell(...lines, "wait");
  }

  /**
   * Sends a query. No member may run it twice, or outside of the cluster.
   *
   * @returns the names of the members that have answered, sorted
   */
  async query(from: Machine, ...flags: string[]): Promise<string[]> {
    const name = `query-${this.#sent.length + 1}`;
    this.#note(from, name).dueAt.clear();
    const { stdout } = await from.serf("query", ...flags, name);
    return [...stdout.matchAll(/^Response from '(.*?)'/gm)].map((
      [, node = ""],
    ) => node).sort();
  }

  #note({ cluster }: Machine, name: string): Sent {
    const namesOf = (isChosen: (machine: Machine) => boolean) =>
      new Set(
        this.#machines.filter((each) =>
          each.cluster === cluster && isChosen(each)
        ).map(({ name }) => name),
      );
    const sent = {
      name,
      cluster,
      dueAt: namesOf(({ isMember }) => isMember),
      allowedAt: namesOf(({ hasEverStarted }) => hasEverStarted),
    };
    this.#sent.push(sent);
    return sent;
  }

  /** Counts an anomaly unless the claim holds. */
  check(holds: boolean, claim: string): void {
    if (!holds) this.#add({ measure: "other", text: `not so: ${claim}` });
  }

  #add(anomaly: Anomaly): void {
    this.#anomalies.set(anomaly.text, anomaly);
  }

  #onLine(observer: Machine, line: string): void {
    // HashiCorp's agent then ignores the member, whose IPv4 address has two forms.
    const twofold = /Conflicting address for (\S+)\. Mine: (\S+) Theirs: \2 /
      .exec(line)?.[1];
    this.check(
      twofold === undefined,
      `${observer.name} knows the address of ${twofold} in one form`,
    );
    const node = /EventMemberFailed: (\S+)/.exec(line)?.[1];
    if (node === undefined || this.#areFailuresRight || !observer.isMember) {
      return;
    }
    const isLive = this.#peersOf(observer).some((each) =>
      each.node === node && each.isLive
    );
    if (isLive) {
      this.#add({ measure: "failed", text: `${node} at ${observer.name}` });
    }
  }

  /**
   * Gives the members time to agree and to run what is due, and counts.
   *
   * @param timeoutSeconds after this time, a missing member is lost and an event missed
   */
  async finish(timeoutSeconds: number): Promise<Anomaly[]> {
    await comesTrue(
      async () =>
        !this.#anomaliesInRuns().some(({ measure }) => measure === "missed") &&
        await this.#isWhole(),
      { withinMs: 1_000 * timeoutSeconds, everyMs: 1_000 },
    );
    await pause(AFTERMATH_MS);
    const inLists = await this.#anomaliesInLists();
    return [
      ...this.#anomalies.values(),
      ...this.#anomaliesInRuns(),
      ...inLists,
    ];
  }

  get #members(): Machine[] {
    return this.#machines.filter(({ isMember }) => isMember);
  }

  /** The members of its cluster, itself included. */
  #peersOf({ cluster }: Machine): Machine[] {
    return this.#members.filter((each) => each.cluster === cluster);
  }

  #lostBy(observer: Machine, list: readonly ListedMember[]): Machine[] {
    const alive = list.filter(({ status }) => status === "alive");
    return this.#peersOf(observer).filter((peer) =>
      !alive.some((entry) =>
        entry.name.startsWith(peer.node) && peer.isAt(entry)
      )
    );
  }

  async #isWhole(): Promise<boolean> {
    for (const observer of this.#members) {
      if (this.#lostBy(observer, await observer.members()).length > 0) {
        return false;
      }
    }
    return true;
  }

  async #anomaliesInLists(): Promise<Anomaly[]> {
    const anomalies: Anomaly[] = [];
    for (const observer of this.#members) {
      const list = await observer.members();
      for (const { name } of this.#lostBy(observer, list)) {
        anomalies.push({
          measure: "lost",
          text: `${name} at ${observer.name}`,
        });
      }
      for (
        const { name } of list.filter(({ name }) =>
          !name.startsWith(observer.cluster)
        )
      ) {
        anomalies.push({
          measure: "foreign",
          text: `member ${name} at ${observer.name}`,
        });
      }
    }
    return anomalies;
  }

  #anomaliesInRuns(): Anomaly[] {
    return this.#machines.flatMap(({ name, cluster, runs, isMember }) =>
      anomaliesInRuns(this.#sent, { machine: name, cluster, names: runs })
        // An agent that was stopped for good owes nothing.
        .filter(({ measure }) => isMember || measure !== "missed")
    );
  }
}
