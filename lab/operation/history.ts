/**
 * The record of a run: what the test did, and what it saw from outside. The guarantees are checked
 * on this record alone. All times are milliseconds since the start of the plan.
 */

import type { Name } from "./names.ts";

export interface Span {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Something that was wrong with machines for a while. */
export interface Trouble extends Span {
  /**
   * - `agentDown`: from the signal until the new agent answers
   * - `restart`: the same for a restart under systemd
   * - `detached`: the agent has left, and runs on as a cluster of its own
   * - `off`: a reboot, from the first signal until the machine is on again
   * - `sick`: the web service fails
   * - `cut`: these machines and the others are apart; `firewall`: only their agents are
   * - `full`: the disk
   * - `nofork`: its agent cannot start programs; `nofiles`: nor open files
   * - `gone`: from its end until a new machine is on at its address
   * - `reused`: another service has the address meanwhile
   * - `renamed`: a restart of the agent with another name
   * - `backup`: it has the tag `backup`
   * - `lenient`: its check only warns when the web service fails
   * - `clock`: its wall clock is wrong
   */
  readonly kind:
    | "agentDown"
    | "restart"
    | "detached"
    | "off"
    | "sick"
    | "cut"
    | "firewall"
    | "full"
    | "nofork"
    | "nofiles"
    | "gone"
    | "reused"
    | "renamed"
    | "backup"
    | "lenient"
    | "clock";
  readonly machines: readonly Name[];
}

export type CommandKind =
  | "drain"
  | "undo"
  | "rollout"
  | "push"
  | "rotate"
  | "reload"
  | "event"
  | "query";

/** A command of the operator. */
export interface Command extends Span {
  readonly kind: CommandKind;
  /** Where it was typed. */
  readonly at: Name;
  readonly args: readonly string[];
  /** The members that it is about. */
  readonly about: readonly Name[];
  /** The release, the content of the file, the key, the value of the tag or the payload. */
  readonly value: string;
  /** If the release or the file is defective, how long the web service works with it. */
  readonly worksMs?: number;
  /** For a deploy onto a broken site, whether it repairs the servers. */
  readonly isGoodFix?: boolean;
  /** Whether the operator has cancelled, killed or suspended it. */
  readonly isDisturbed?: boolean;
  /** When a rollout, a staged push or a resume has printed that it has begun, if it has. */
  readonly begunMs?: number;
  readonly code: number;
  readonly output: string;
  /** The members of `about` at which the test did not find it done when it had ended. */
  readonly notDoneAt: readonly Name[];
}

/** A run of the handler of a rollout, and the requests that the server got meanwhile. */
export interface Deploy extends Span {
  readonly server: Name;
  readonly release: string;
  /** Whether it ran to its end. If not, its span has no length. */
  readonly isFinished: boolean;
  readonly requests: number;
}

/** A start of the web service, and what it then runs. */
export interface ServiceStart {
  readonly server: Name;
  readonly atMs: number;
  /** `reload` is the command of the plug-in. */
  readonly cause: "boot" | "reload" | "deploy";
  readonly file: string;
  readonly release: string;
  /** Whether the service has not come up, so that the command which started it has failed. */
  readonly hasFailed: boolean;
}

/** The start of a handler, other than that of rollouts. */
export interface HandlerRun {
  readonly machine: Name;
  readonly atMs: number;
  /** A `job` is a run of the handler with `resume`. */
  readonly handler: "event" | "job" | "query" | "member";
  /** The payload, or such as `w1 failed`. */
  readonly value: string;
}

/** The end of a program that was not told to end. */
export interface Failure {
  /** For the agent of a machine, the name of that machine. */
  readonly program: string;
  readonly atMs: number;
  readonly code: number;
}

export type ListKind =
  | "haproxy"
  | "haproxy.cfg"
  | "dns"
  | "consul"
  | "servers-file";

/** What a list contains from a time on. */
export interface Reading {
  readonly atMs: number;
  /** The servers that get new work; `null` if the list gave no answer, or an error. */
  readonly servers: readonly Name[] | null;
}

export interface List {
  readonly kind: ListKind;
  /** The machine whose agent feeds it. */
  readonly reader: Name;
  /** One for each change. */
  readonly readings: readonly Reading[];
}

/** A request through HAProxy. */
export interface Request extends Span {
  /** 0 without an answer. */
  readonly status: number;
}

/** A request through the recipe's backend that has reached a server. */
export interface Arrival {
  readonly server: Name;
  /** When the client began to send it. */
  readonly sentMs: number;
}

/** A machine at the end, when all faults are over and the cluster has had time. */
export interface Outcome {
  readonly machine: Name;
  /** The members that its agent lists as alive. */
  readonly sees: readonly Name[];
  /** Whether its agent has the tag `drain`. */
  readonly isDrained: boolean;
  /** The content of the pushed file; empty if there is none. */
  readonly config: string;
}

export interface History {
  readonly endMs: number;
  /** Whether the agents have a handler with `resume`. */
  readonly hasJobs?: boolean;
  /** One that has not ended lasts until `endMs`. */
  readonly troubles: readonly Trouble[];
  /** When the machine that runs the test had too much to do, so that all was late. */
  readonly stalls: readonly Span[];
  /** In the order in which they ended. */
  readonly commands: readonly Command[];
  readonly deploys: readonly Deploy[];
  readonly starts: readonly ServiceStart[];
  readonly handlerRuns: readonly HandlerRun[];
  readonly failures: readonly Failure[];
  readonly lists: readonly List[];
  readonly requests: readonly Request[];
  readonly arrivals: readonly Arrival[];
  readonly outcomes: readonly Outcome[];
}

export function overlap(a: Span, b: Span): boolean {
  return a.fromMs <= b.untilMs && b.fromMs <= a.untilMs;
}

export function isWithin(atMs: number, spans: readonly Span[]): boolean {
  return spans.some(({ fromMs, untilMs }) => fromMs <= atMs && atMs <= untilMs);
}

/** What a list contained at a time; `null` if it gave no answer. */
export function serversAt(list: List, atMs: number): readonly Name[] | null {
  return list.readings.findLast((each) => each.atMs <= atMs)?.servers ?? null;
}

export function commandText({ args, at }: Command): string {
  return `"serf ${args.join(" ")}" at ${at}`;
}

export function timeText(ms: number): string {
  return `${(ms / 1_000).toFixed(1)}s`;
}
