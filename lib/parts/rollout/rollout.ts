/**
 * An agent's part in a rollout (`serf rollout`): it runs its own handlers when asked.
 *
 *     run ──▶ handlers of query:NAME ──▶ checks ──▶ ok or failed
 *
 *     drain ──▶ run ──▶ finish open work ──▶ handlers, checks ──pass──▶ end the drain ──▶ ok
 *       └──command ends──▶ end the drain         └──otherwise──▶ stay drained ──▶ failed
 *
 * The drain is the rollout's own: that of an operator stays (`lib/agent/tags/rollout_drain.ts`).
 *
 * After `run`, it finishes alone, even if the command is killed meanwhile. So no member is
 * left drained by accident, and one whose new release does not start gets no work. Only an
 * abort ends it earlier.
 *
 * A rollout of `config:NAME` (`serf config push -canary`) has a file in the place of handlers:
 *
 *     run ──▶ fetch the file ──▶ plug-ins use it ──▶ ok or failed
 *                                   │
 *        pushed to all: it stays ◀──┴──▶ the command ends: go back
 *
 * A command that stops, or is killed, has pushed nothing, so all members have the same version
 * again.
 *
 * It also tells whether its plug-ins have the drain of other members, and does what
 * `serf drain NODE` asks for.
 *
 * Not for: the rules of who may run when (`lib/parts/rollout/ledger.ts`).
 */

import { unreachable } from "../../kit/assert.ts";
import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import { formatDuration } from "../../kit/duration.ts";
import { quoteText } from "../../kit/quote.ts";
import { monotonicMs, pause, wallMs } from "../../net/clock.ts";
import {
  type MemberRollout,
  type MemberTask,
  RolloutLedger,
} from "./ledger.ts";
import {
  decodeRequest,
  encodeAnswer,
  type RolloutAnswer,
  type RolloutPlan,
  type RolloutRequest,
} from "./messages.ts";
import type { QueryEvent } from "../../serf/event.ts";
import { checkDrainReason } from "../../kit/drain_tags.ts";
import { errorDetails } from "../../kit/error_details.ts";
import type {
  Answerer,
  LoadedPart,
  OpenPart,
  PartAgent,
  ServiceHealth,
} from "../part.ts";
import type { AgentPlugins } from "../plugins/agent_plugins.ts";
import type { RolloutSettings } from "./part.ts";
import { groupsOf } from "../../kit/name_groups.ts";
import { cutText } from "../../kit/short_text.ts";
import { reportError } from "../../platform/mod.ts";
import { leftLately } from "../away.ts";
import { DRAIN, DRAIN_NOTE } from "../questions.ts";
import {
  DRAIN_DONE,
  type DrainableTags,
  drainChanges,
  drainReportOf,
  encodeDrainReport,
} from "./drain.ts";
import { trialIn, tryConfig } from "./config_trial.ts";
import { neededServer } from "./servers.ts";
import { isDraining } from "../../views/member.ts";
import type { PushedFileKeeper } from "../pushed_files/pushed_files.ts";
import {
  type EventHandlers,
  type HandlerResult,
  lastLineOf,
} from "../handlers/event_handlers.ts";

/** Characters of the handlers' output that the answer has room for. */
const TEXT_MAX = 200;
/** Bytes that the answer has for the names of members that are down. */
const DOWN_BYTES_MAX = 400;

interface DeployingAgent extends PartAgent {
  readonly handlers: EventHandlers;
  readonly plugins: Pick<
    AgentPlugins,
    "areLoaded" | "drainLagText" | "downMembers" | "lists"
  >;
  readonly parts: { readonly health: ServiceHealth | undefined };
  /** Absent if it takes no configs. */
  readonly pushedFiles: PushedFileKeeper | undefined;
  readonly tags:
    & PartAgent["tags"]
    & DrainableTags;
}

/** The request that has started a deploy. */
interface RunOrder {
  readonly query: QueryEvent;
  /** Whether a deploy without a drain may leave checks failing. */
  readonly isForced: boolean;
  readonly stopSignal: AbortSignal;
}

export const part = {
  open: (agent, settings) => new RolloutMember(agent, settings),
} satisfies LoadedPart<RolloutSettings, DeployingAgent>;

class RolloutMember implements OpenPart<RolloutSettings> {
  readonly #agent: DeployingAgent;
  #settings: RolloutSettings;
  readonly #ledger: RolloutLedger;
  /** Rings when the command has been silent for too long. */
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The handlers that run, or wait for the end of open work. */
  #running:
    | {
      readonly rollout: MemberRollout;
      readonly stop: AbortController;
      readonly end: Promise<void>;
    }
    | undefined;

  constructor(agent: DeployingAgent, settings: RolloutSettings) {
    const { handlers, pushedFiles } = agent;
    this.#agent = agent;
    this.#settings = settings;
    const bringsConfig = (plan: RolloutPlan) =>
      pushedFiles !== undefined && trialIn(plan) !== undefined;
    this.#ledger = new RolloutLedger({
      bringsConfig,
      inability: (plan) => {
        const { name, drainMs } = plan;
        const isReady = bringsConfig(plan) ||
          handlers.hasHandlerFor({ type: "query", name });
        if (!isReady) return `it has no handler for query:${name}`;
        return drainMs === undefined || this.#settings.allowDrain
          ? undefined
          : "its agent does not allow a drain; see allow_drain";
      },
    });
  }

  answerer(): Answerer {
    return (query) => this.#answer(query);
  }

  prepareReload(next: RolloutSettings): Promise<() => readonly []> {
    return Promise.resolve(() => {
      this.#settings = next;
      return [];
    });
  }

  #answer(query: QueryEvent): void | Promise<void> {
    if (query.name === DRAIN.name) return this.#answerDrain(query);
    if (query.name === DRAIN_NOTE.name) return this.#answerDrainNote(query);
    const request = decodeRequest(query.payload);
    const from = quoteText(query.sourceNode);
    if (request === undefined) {
      this.#agent.log("WARN", `agent: ${from} sent a malformed rollout query`);
      return;
    }
    if (request.do === "check") {
      this.#checkPlugins(query, request).catch((error) =>
        this.#agent.log(
          "ERR",
          `agent: Cannot answer a rollout: ${errorDetails(error)}`,
        )
      );
      return;
    }
    const decide = () => this.#ledger.handle(request, monotonicMs(), wallMs());
    const { answer, task } = decide();
    if (task !== undefined) this.#perform(task, query, request);
    if (task?.do === "kill") {
      this.#running?.end.then(() =>
        this.#agent.answer(query, encodeAnswer(decide().answer))
      ).catch((error) =>
        this.#agent.log(
          "ERR",
          `agent: Cannot answer a rollout: ${errorDetails(error)}`,
        )
      );
      return;
    }
    // The command expects no answer to this one, which everybody gets all the time.
    if (request.do === "hold") return;
    const present = this.#serviceState(request.do);
    this.#agent.answer(query, encodeAnswer({ ...answer, ...present }));
  }

  /** What the command needs to know of this member besides its state in the rollout. */
  #serviceState(request: RolloutRequest["do"]): Partial<RolloutAnswer> {
    if (request !== "run" && request !== "recall") return {};
    const { node, parts } = this.#agent;
    const isDrained = isDraining(node.engine.localMember().tags);
    if (request === "recall") {
      return { isDrained, isHealthy: !parts.health?.failing().length };
    }
    const waitsFor = this.#running?.rollout.waitsFor;
    return { isDrained, ...(waitsFor !== undefined && { waitsFor }) };
  }

  #perform(
    { do: what, rollout }: MemberTask,
    query: QueryEvent,
    request: RolloutRequest,
  ): void {
    clearTimeout(this.#timer);
    const from = quoteText(query.sourceNode);
    const name = `rollout ${rollout.id} of ${rollout.plan.name}`;
    const log = (text: string) =>
      this.#agent.log("INFO", `agent: ${from} ${text}: ${name}`);
    switch (what) {
      case "drain":
        log("drains this member");
        this.#drain(rollout).catch(reportError);
        break;
      case "endDrain":
        this.#running?.stop.abort();
        this.#undrain(rollout, `${from} has stopped ${name}`);
        break;
      case "kill":
        this.#agent.log("WARN", `agent: ${from} aborts ${name}`);
        this.#running?.stop.abort();
        break;
      case "run": {
        log("deploys this member");
        const stop = new AbortController();
        const isForced = request.do === "run" && request.isForced === true;
        const order = { query, isForced, stopSignal: stop.signal };
        this.#running = { rollout, stop, end: this.#run(rollout, order) };
        break;
      }
      default:
        unreachable(what);
    }
  }

  async #checkPlugins(
    query: QueryEvent,
    { nodes, isDraining, asks }: Extract<RolloutRequest, { do: "check" }>,
  ): Promise<void> {
    const { plugins } = this.#agent;
    const late = await plugins.drainLagText(new Set(nodes), isDraining);
    // The answer has room for one list of names.
    const [down] = asks === "away"
      ? []
      : groupsOf(plugins.downMembers(), DOWN_BYTES_MAX);
    const answer: RolloutAnswer = {
      id: "",
      state: "unknown",
      plugins: !plugins.areLoaded
        ? "none"
        : late === undefined
        ? "ready"
        : "late",
      ...(late !== undefined && { text: cutText(late, TEXT_MAX) }),
      ...(down !== undefined && { down: [...down] }),
      hasLists: plugins.lists().length > 0,
      ...(asks === "needed" &&
        this.#neededServerAmong(new Set(nodes), isDraining)),
      ...(asks === "away" && { away: this.#leftLately(new Set(nodes)) }),
    };
    this.#agent.answer(query, encodeAnswer(answer));
  }

  /**
   * One of these members that the list of a plug-in needs, unless it is alone in it. Members
   * that the load balancer has down by its own checks are no servers.
   */
  #neededServerAmong(
    nodes: ReadonlySet<string>,
    areDrained: boolean,
  ): Pick<RolloutAnswer, "needed"> {
    const { plugins } = this.#agent;
    const down = new Set(plugins.downMembers());
    for (const [plugin, list] of plugins.lists()) {
      if (list.filter(({ status }) => status !== "left").length < 2) continue;
      const usable = list.filter(({ name }) => !down.has(name));
      const node = neededServer(usable, nodes, areDrained);
      if (node !== undefined) return { needed: { node, plugin } };
    }
    return {};
  }

  #leftLately(nodes: ReadonlySet<string>): string[] {
    return leftLately(this.#agent.node.engine, monotonicMs())
      .filter((name) => nodes.has(name));
  }

  /** Drains this member for good, or ends that, if its settings allow it. */
  async #answerDrain(query: QueryEvent): Promise<void> {
    const isDraining = utf8Text(query.payload) === "yes";
    const what = isDraining
      ? "drain this member"
      : "end the drain of this member";
    const from = quoteText(query.sourceNode);
    let answer = DRAIN_DONE;
    if (this.#settings.allowDrain) {
      this.#agent.log("INFO", `agent: ${from} asks to ${what}`);
      try {
        await this.#agent.tags.change(drainChanges(isDraining));
      } catch (error) {
        answer = (error as Error).message;
      }
    } else {
      this.#agent.log("WARN", `agent: Refused ${from}, which asks to ${what}`);
      answer = "its agent does not allow it; see allow_drain";
    }
    this.#agent.answer(query, utf8Bytes(answer));
  }

  /** Adds a reason to an operator's drain, and tells how the drain stands. */
  async #answerDrainNote(query: QueryEvent): Promise<void> {
    const { tags } = this.#agent;
    const reason = utf8Text(query.payload);
    let refused: string | undefined;
    if (!this.#settings.allowDrain) return;
    if (reason !== "" && drainReportOf(tags.drainReport).isByOperator) {
      try {
        checkDrainReason(reason);
        await tags.change(drainChanges(true, reason));
      } catch (error) {
        refused = (error as Error).message;
      }
    }
    const report = drainReportOf(tags.drainReport);
    this.#agent.answer(
      query,
      encodeDrainReport({ ...report, ...(refused && { refused }) }),
    );
  }

  async #drain(rollout: MemberRollout): Promise<void> {
    this.#setDrainTimer(rollout);
    try {
      await this.#agent.tags.stepRollout("drain", rollout.plan.name);
    } catch (error) {
      rollout.ended(false, (error as Error).message, 0);
    }
  }

  /** Ends the drain if the command dies before it releases this member. */
  #setDrainTimer(rollout: MemberRollout): void {
    const leftMs = rollout.drainTimeLeftMs(monotonicMs());
    if (leftMs === undefined) return;
    if (leftMs > 0) {
      this.#timer = setTimeout(() => this.#setDrainTimer(rollout), leftMs);
      // An agent that ends does not wait for it.
      Deno.unrefTimer(this.#timer);
      return;
    }
    rollout.giveUp();
    this.#undrain(rollout, `The command of rollout ${rollout.id} is gone`);
  }

  /** Ends the drain of a rollout whose handlers have not begun. Other drains stay. */
  #undrain({ plan }: MemberRollout, reason: string): void {
    this.#agent.log("INFO", `agent: ${reason}, so its drain ends here`);
    this.#ledger.drainEnded(monotonicMs());
    this.#agent.tags.stepRollout("giveBack", plan.name).catch((error) =>
      this.#agent.log(
        "ERR",
        `agent: Cannot end the drain: ${errorDetails(error)}`,
      )
    );
  }

  /** Runs the handlers and then the checks, and keeps the member drained unless all succeed. */
  async #deploy(
    rollout: MemberRollout,
    { query, isForced, stopSignal }: RunOrder,
  ): Promise<HandlerResult> {
    const { name, payload, drainMs } = rollout.plan;
    const { handlers, parts, tags } = this.#agent;
    const drains = drainMs !== undefined;
    // Before the handlers, which may end the agent.
    if (drains) await tags.stepRollout("deploy", name);
    const failingBefore = parts.health?.failing() ?? [];
    const event = { ...query, name, payload: utf8Bytes(payload) };
    let { output, failure } = await handlers.perform(event, stopSignal);
    const { failedRollout, isByOperator } = drainReportOf(tags.drainReport);
    // Going back to the last release needs no drain to end that of the failed one.
    const endsDrain = drains || failedRollout === name;
    // A member that gets traffic back must be healthy. Others must be no worse than before,
    // unless they are in maintenance, or the operator means to stop them.
    const getsTrafficBack = endsDrain && !isByOperator;
    const isVerified = endsDrain || !isByOperator && !isForced;
    if (failure === undefined && isVerified) {
      failure = await parts.health?.verify({
        ignored: getsTrafficBack ? [] : failingBefore,
        awaitsReports: getsTrafficBack,
        stopSignal,
        onWait: (text) => rollout.waitsFor = cutText(text, TEXT_MAX),
      });
    }
    if (endsDrain) {
      if (failure === undefined) this.#ledger.drainEnded(monotonicMs());
      await tags.stepRollout(failure === undefined ? "succeed" : "fail", name);
    }
    return { output, ...(failure !== undefined && { failure }) };
  }

  async #run(rollout: MemberRollout, order: RunOrder): Promise<void> {
    const { stopSignal } = order;
    const { id, plan } = rollout;
    const { pushedFiles } = this.#agent;
    const startMs = monotonicMs();
    let result: HandlerResult;
    try {
      if (plan.drainMs !== undefined) {
        if (!await pause(plan.drainMs, stopSignal)) return;
      }
      rollout.state = "running";
      const trial = pushedFiles && trialIn(plan);
      result = trial
        ? await tryConfig(pushedFiles, rollout, trial, stopSignal)
        : await this.#deploy(rollout, order);
    } catch (error) {
      result = { output: utf8Bytes(""), failure: (error as Error).message };
    }
    // A config goes back by itself, and a deploy that could not begin has changed nothing.
    if (drainReportOf(this.#agent.tags.drainReport).rollout !== undefined) {
      this.#undrain(rollout, `Rollout ${id} is over`);
    }
    const { output, failure } = result;
    const isOk = failure === undefined;
    const text = cutText(failure ?? lastLineOf(output), TEXT_MAX);
    const ms = Math.round(monotonicMs() - startMs);
    rollout.ended(isOk, text, ms);
    this.#agent.log(
      isOk ? "INFO" : "ERR",
      `agent: Rollout ${id} of ${plan.name} ` +
        `${isOk ? "succeeded" : "failed"} here after ${formatDuration(ms)}` +
        (isOk ? "" : `: ${text}`),
    );
  }
}
