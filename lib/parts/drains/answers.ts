/** An agent's answers to the questions of `questions.ts`, from its plug-ins and its member list. */

import { utf8Bytes } from "../../kit/bytes.ts";
import { groupsOf } from "../../kit/name_groups.ts";
import { cutText } from "../../kit/short_text.ts";
import type { SerfView } from "../../serf/engine.ts";
import { recentlyLeft } from "../../serf/query/target_members.ts";
import { monotonicMs } from "../../system/clock.ts";
import { absentBalancers } from "../absent_members.ts";
import type { AgentPlugins, DrainVerdict } from "../plugins/agent_plugins.ts";
import { AgreedDrains } from "./agreed_drains.ts";
import { emptiedListWarning, unlistedIn } from "./last_server.ts";
import type {
  CheckAnswer,
  CheckRequest,
  Checks,
  Marks,
  Progress,
} from "./questions.ts";

/** The space in an answer for all of its lists of names, bytes. */
const NAMES_BYTES_MAX = 500;
/** The part of that space for each of `lists`, `unmanaged` and `absent`, bytes. */
const LIST_BYTES_MAX = 130;
/** The longest name of a server list, characters. */
const LIST_NAME_MAX = 60;
/** The longest text of an obstacle, characters. */
const OBSTACLE_MAX = 500;
/** The longest other text, characters. */
const TEXT_MAX = 200;

export interface AnsweringAgent {
  readonly engine: Pick<
    SerfView,
    "awaySince" | "isForeign" | "member" | "metMember"
  >;
  readonly plugins: Pick<
    AgentPlugins,
    | "areLoaded"
    | "balancerChecks"
    | "balancerCount"
    | "checkTimes"
    | "drainVerdict"
    | "downMembers"
    | "lists"
  >;
}

export class CheckAnswers {
  readonly #agreed = new AgreedDrains();

  async answer(
    agent: AnsweringAgent,
    request: CheckRequest,
  ): Promise<CheckAnswer> {
    const { nodes, isDraining, asks, closes } = request;
    if (request.asksChecks) return checksOf(agent, nodes);
    if (request.asksMarks) return marksOf(agent, nodes);
    const names = new Set(nodes);
    if (asks === "away") {
      return { away: leftAt(agent).filter((name) => names.has(name)) };
    }
    if (asks !== "needed") {
      const verdict = await agent.plugins.drainVerdict(
        names,
        isDraining,
        closes,
      );
      return this.#progress(agent, request, verdict);
    }
    // This lets the lists catch up with the members, and asks no load balancer.
    await agent.plugins.drainVerdict(names, false);
    const needed = this.#agreed.needed(agent.plugins, request, monotonicMs());
    if (needed !== undefined) return { needed };
    return { unlisted: unlistedIn(agent.plugins.lists(), names) };
  }

  #progress(
    agent: AnsweringAgent,
    request: CheckRequest,
    verdict: DrainVerdict,
  ): Progress {
    const { plugins } = agent;
    const { nodes, isDraining } = request;
    const checked = plugins.balancerChecks().size;
    const progress: Progress = {
      ...stateOf(agent, verdict),
      hasLists: plugins.balancerCount > 0 || plugins.lists().length > 0,
      balancers: plugins.balancerCount,
      ...(checked > 0 && { checked }),
    };
    const isReady = progress.plugins === "ready";
    if (!isDraining) this.#agreed.forget(nodes);
    else if (isReady) this.#agreed.noteApplied(nodes);
    if (progress.isStuck) return progress;
    const checkTimes = isDraining
      ? undefined
      : plugins.checkTimes(new Set(nodes));
    const [absent] = groupsOf(metAbsentBalancers(agent), LIST_BYTES_MAX);
    return withDown(agent, {
      ...progress,
      ...(isReady && nodes.length > 0 && confirmation(agent, request, verdict)),
      ...(absent && { absent }),
      ...(checkTimes && { checkTimes }),
    });
  }
}

/** Says what the load balancers' own checks have found about these members. */
function checksOf(
  { plugins }: AnsweringAgent,
  nodes: readonly string[],
): Checks {
  const checks = plugins.balancerChecks();
  const passing = nodes.filter((node) => checks.get(node)?.passes);
  const { failing = [], unsure = [] } = Object.groupBy(
    nodes.filter((node) => checks.get(node)?.passes === false),
    (node) => checks.get(node)?.isDown ? "failing" : "unsure",
  );
  const text = checks.get(failing[0] ?? unsure[0] ?? "")?.text;
  const passesAny = checks.values().some(({ isDown }) => !isDown);
  const checkTimes = plugins.checkTimes(new Set(nodes));
  return {
    ownChecks: { passing, failing, unsure, passesAny },
    ...(checkTimes && { checkTimes }),
    ...(text !== undefined && { text: cutText(text, TEXT_MAX) }),
  };
}

function stateOf(
  { plugins }: AnsweringAgent,
  { lag, obstacle }: DrainVerdict,
): Pick<Progress, "plugins" | "text" | "isStuck"> {
  if (!plugins.areLoaded) {
    // Plug-ins start after the join, and their load balancers have the old lists until then.
    return plugins.balancerCount === 0
      ? { plugins: "none" }
      : { plugins: "late", text: "its plug-ins have not started yet" };
  }
  if (obstacle !== undefined) {
    const text = cutText(obstacle, OBSTACLE_MAX);
    return { plugins: "late", isStuck: true, text };
  }
  return lag === undefined
    ? { plugins: "ready" }
    : { plugins: "late", text: cutText(lag, TEXT_MAX) };
}

/** Names the lists that have followed, and what the operator should know in spite of that. */
function confirmation(
  agent: AnsweringAgent,
  { nodes, isDraining }: CheckRequest,
  verdict: DrainVerdict,
): Pick<Progress, "lists" | "open" | "unmanaged" | "text"> {
  const lists = fewNames(verdict.lists.map(({ name }) => name));
  if (!isDraining) return { lists };
  const left = new Set(leftAt(agent));
  const text = [
    emptiedListWarning(agent.plugins.lists(), new Set(nodes), left),
    verdict.warning,
  ].filter(Boolean).join(", and ");
  const unmanaged = fewNames(verdict.unmanaged);
  return {
    lists,
    ...(verdict.open > 0 && { open: verdict.open }),
    ...(unmanaged.length > 0 && { unmanaged }),
    ...(text !== "" && { text: cutText(text, TEXT_MAX) }),
  };
}

/** Returns the names of lists that fit into an answer. The others are counted. */
function fewNames(all: readonly string[]): string[] {
  const names = [...new Set(all)].map((name) => cutText(name, LIST_NAME_MAX));
  const [first = []] = groupsOf(names, LIST_BYTES_MAX);
  const rest = names.length - first.length;
  return rest === 0 ? first : [...first, `${rest} more`];
}

/** Adds the members that a load balancer has marked down, as far as the answer has space. */
function withDown(
  { plugins }: AnsweringAgent,
  answer: Progress,
): Progress {
  const { lists, unmanaged, absent, checkTimes } = answer;
  const usedBytes =
    utf8Bytes(JSON.stringify([lists, unmanaged, absent, checkTimes])).length;
  const [down] = groupsOf(plugins.downMembers(), NAMES_BYTES_MAX - usedBytes);
  return down === undefined ? answer : { ...answer, down };
}

/** Says what these members have announced about their plug-ins, if this agent knows it. */
function marksOf(agent: AnsweringAgent, nodes: readonly string[]): Marks {
  const { engine } = agent;
  const expected = new Set(leftAt(agent));
  const markOf = (name: string): keyof Marks | "unknown" => {
    const { status, hasBalancer } = engine.member(name) ?? {};
    if (engine.metMember(name)?.status === "left" && !expected.has(name)) {
      return "gone";
    }
    if (status === "alive" && engine.isForeign(name)) return "foreign";
    if (hasBalancer === undefined) return "unknown";
    return hasBalancer ? "withBalancer" : "withoutLists";
  };
  const { gone = [], withBalancer = [], withoutLists = [], foreign = [] } =
    Object.groupBy(nodes, markOf);
  return { gone, withBalancer, withoutLists, foreign };
}

/** A snapshot may be older than a forced leave, so only members that we have met count. */
function metAbsentBalancers({ engine }: AnsweringAgent): string[] {
  return absentBalancers(engine, monotonicMs())
    .filter((name) => engine.metMember(name) !== undefined);
}

/** The members that have left, and are expected back. */
function leftAt({ engine }: AnsweringAgent): string[] {
  return recentlyLeft(engine, monotonicMs());
}
