/** Reads the state of a rollout from the members, which all remember it, and aborts rollouts. */

import { groupsOf } from "../../../kit/name_groups.ts";
import { newRunId } from "../../../system/entropy.ts";
import {
  GET_NOTES,
  type PrintedText,
  type RolloutAnswer,
  type RolloutMemberState,
  type RolloutPlan,
  type RolloutRequest,
} from "../messages.ts";
import { behindLines } from "./catching_up.ts";
import type { RolloutCluster } from "./cluster.ts";
import {
  type MemberReport,
  type Rollout,
  UNVERIFIED,
  unverifiedMembers,
} from "./state.ts";
import { explainSilence, silenceText } from "../../drains/client/silence.ts";
import { OperationError } from "../../../operations/error.ts";

/** How often we ask a member whose answer is not required. */
const ROUNDS = 2;
/** How long we keep asking a member whose answer is required, ms. */
const REACH_MS = 30_000;

/** The states that a note can have, in the order in which they follow each other. */
const NOTED_STATES: readonly RolloutMemberState[] = [
  "waiting",
  "unknown",
  "running",
  "failed",
  "ok",
];

/** A rollout as the members remember it. */
export interface FoundRollout {
  readonly id: string;
  readonly plan: RolloutPlan;
  /** When it began, ms since 1970. */
  readonly begunMs: number | undefined;
  /** The newest rollout that each member remembers, which may be another one. */
  readonly answers: ReadonlyMap<string, RolloutAnswer>;
}

/**
 * Finds the newest rollout with a name, or with any name if `name` is empty.
 *
 * @throws {OperationError} if no member remembers one
 */
export async function findRollout(
  cluster: RolloutCluster,
  name: string,
): Promise<FoundRollout> {
  const request = { do: "look", ...(name !== "" && { name }) } as const;
  const answers = await queryAllMembers(cluster, request, []);
  const remembered = [...answers.values()]
    .filter(({ plan }) => plan !== undefined)
    .sort(byTime);
  // A member's clock may be far off, so each rollout counts with the median of its start times.
  const newest = [...Map.groupBy(remembered, ({ id }) => id).values()]
    .map((some) => some[Math.floor((some.length - 1) / 2)] as RolloutAnswer)
    .sort(byTime).at(-1);
  if (newest?.plan === undefined) {
    const what = name === "" ? "a rollout" : `a rollout of ${name}`;
    throw new OperationError(
      `No member remembers ${what}`,
      ...behindLines(answers),
    );
  }
  return { id: newest.id, plan: newest.plan, begunMs: newest.begunMs, answers };
}

function byTime(a: RolloutAnswer, b: RolloutAnswer): number {
  return (a.begunMs ?? 0) - (b.begunMs ?? 0);
}

/**
 * Returns the live members of a rollout that has begun, sorted. Members that it has deployed belong
 * to it even if they no longer match, because a handler may change tags.
 */
export async function currentMembers(
  cluster: RolloutCluster,
  { id, plan, answers }: FoundRollout,
): Promise<readonly string[]> {
  const reached = (await cluster.alive()).filter((node) => {
    const answer = answers.get(node);
    return answer?.id === id && !["waiting", "unknown"].includes(answer.state);
  });
  return [...new Set([...await cluster.alive(plan.where), ...reached])].sort();
}

/** Reads the progress of a rollout, for `-status`. */
export async function readRollout(
  cluster: RolloutCluster,
  found: FoundRollout,
): Promise<Rollout> {
  const { id, plan, answers, begunMs } = found;
  const selected = await currentMembers(cluster, found);
  const silent = selected.filter((node) => !answers.has(node));
  const notes = await recallStates(cluster, id, silent, [...answers.keys()]);
  const reportOf = (node: string): MemberReport => {
    const answer = answers.get(node);
    if (answer === undefined) return notedReport(notes.get(node));
    const text = "was away when the rollout began, or has restarted since";
    if (answer.id === id && answer.state !== "unknown") return answer;
    if (answer.settled?.includes(id)) {
      return { state: "ok", text: "is up to date" };
    }
    return answer.id === id ? answer : { state: "unknown", text };
  };
  const members = new Map(selected.map((node) => [node, reportOf(node)]));
  for (const node of unverifiedMembers(members)) members.set(node, UNVERIFIED);
  return { id, plan, members, gone: goneCount(plan, selected), begunMs };
}

/**
 * Fetches what the handlers of failed members have printed. A member that does not answer is left
 * out, because the report of the rollout matters more.
 */
export async function readOutputs(
  cluster: RolloutCluster,
  { id, members }: Rollout,
): Promise<ReadonlyMap<string, PrintedText>> {
  const targets = [...members].filter(([, { hasOutput }]) => hasOutput)
    .map(([node]) => node);
  if (targets.length === 0) return new Map();
  const replies = await cluster.ask({ do: "output", id }, { targets })
    .catch(() => undefined);
  return new Map(targets.flatMap((node) => {
    const printed = replies?.answers.get(node)?.printed;
    if (printed === undefined) return [];
    return [[node, { output: printed.output, stderr: printed.stderr }]];
  }));
}

/** Returns by how many members a rollout has shrunk since it began. */
export function goneCount(
  { total = 0 }: RolloutPlan,
  selected: readonly string[],
): number {
  return Math.max(0, total - selected.length);
}

/**
 * Sends a request to all live members, and repeats it while some have not answered.
 *
 * @param needed the members that must answer, unless they are foreign (`drains/client/silence.ts`)
 * @throws {OperationError} if one of them has not within `REACH_MS`
 */
export async function queryAllMembers(
  cluster: RolloutCluster,
  request: RolloutRequest,
  needed: readonly string[],
): Promise<ReadonlyMap<string, RolloutAnswer>> {
  let silent = new Set(await cluster.alive());
  const answers = new Map<string, RolloutAnswer>();
  const endMs = cluster.now() + REACH_MS;
  let unreached = new Set(needed);
  for (let round = 0; silent.size > 0; round++) {
    if (round >= ROUNDS && (unreached.size === 0 || cluster.now() >= endMs)) {
      break;
    }
    const replies = await cluster.ask(request, {
      targets: [...silent],
      broadcast: "always",
    });
    for (const [node, answer] of replies.answers) answers.set(node, answer);
    silent = silent.difference(answers);
    const { foreign } = await explainSilence(cluster, [...silent], answers);
    silent = silent.difference(foreign);
    unreached = unreached.difference(answers).difference(foreign);
  }
  if (unreached.size === 0) return answers;
  throw new OperationError(silenceText([...unreached], answers));
}

/** The space for names in a message that also has their states, bytes. */
const NOTED_NAMES_BYTES = 480;

/**
 * Splits members into groups whose states fit into one message. A group has at most ten members,
 * and at most `NOTED_NAMES_BYTES` of names.
 */
export function* messageSizedGroups(
  nodes: readonly string[],
): Generator<readonly string[]> {
  for (const some of groupsOf(nodes, NOTED_NAMES_BYTES)) {
    for (let at = 0; at < some.length; at += 10) yield some.slice(at, at + 10);
  }
}

/**
 * Reads the states that our members have stored for members with HashiCorp's agent.
 *
 * @param nodes the members whose states are wanted
 * @param recorders the members that remember rollouts
 */
export async function recallStates(
  cluster: RolloutCluster,
  id: string,
  nodes: readonly string[],
  recorders: readonly string[],
): Promise<ReadonlyMap<string, RolloutMemberState>> {
  const known = new Map<string, RolloutMemberState>();
  for (const some of messageSizedGroups(nodes)) {
    const { answers } = await cluster.ask(
      { do: GET_NOTES, id, nodes: some },
      { targets: recorders, broadcast: "always" },
    );
    for (const { notes = {} } of answers.values()) {
      for (const [node, state] of Object.entries(notes)) {
        // A member may have missed later notes, so the most advanced state wins.
        const before = NOTED_STATES.indexOf(known.get(node) ?? "waiting");
        if (NOTED_STATES.indexOf(state) >= before) known.set(node, state);
      }
    }
  }
  return known;
}

/**
 * Converts the note about a silent member into a report. A handler noted as `running` may have finished
 * since. Foreign members have a note, so a member without one may have been deployed.
 */
export function notedReport(
  state: RolloutMemberState = "unknown",
): MemberReport {
  if (state === "unknown") return { state, text: "it does not answer" };
  return state === "running"
    ? { state: "unknown", text: "its answer was not seen" }
    : { state };
}

/**
 * Ends the rollouts with a name on all members, whichever command runs them.
 *
 * @returns the states of the members that took part.
 * @throws {OperationError} if a live member cannot be reached
 */
export async function abortRollouts(
  cluster: RolloutCluster,
  name: string,
): Promise<ReadonlyMap<string, MemberReport>> {
  const alive = [...await cluster.alive()].sort();
  const request = { do: "abort", by: newRunId(), name } as const;
  // Tags do not tell who runs a handler, because the handler may have changed them.
  const answers = await queryAllMembers(cluster, request, alive).catch(
    (error) => {
      if (!(error instanceof OperationError)) throw error;
      throw new OperationError(
        error.message,
        "The other members have aborted it. Repeat the command if a handler may run there",
      );
    },
  );
  const latest = await queryAllMembers(cluster, { do: "look", name }, []);
  const reports = new Map<string, MemberReport>();
  for (const node of alive) {
    const answer = answers.get(node);
    if (answer?.id) reports.set(node, answer);
  }
  // All members remember a rollout, so drop the members that its tags do not select.
  const waiting = [...answers.values()].find(({ id, state }) =>
    id !== "" && state === "waiting"
  );
  const plan = [...latest.values()].find(({ id }) => id === waiting?.id)?.plan;
  const selected = await cluster.alive(plan?.where);
  for (const [node, { state }] of reports) {
    if (state === "waiting" && !selected.includes(node)) reports.delete(node);
  }
  return reports;
}
