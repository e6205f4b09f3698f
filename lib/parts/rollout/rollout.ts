/**
 * An agent's part in a rollout (`serf rollout`): it runs its own handlers when asked.
 *
 *     run ──▶ handlers of query:NAME ──▶ ok or failed
 *
 *     drain ──▶ run ──▶ finish open work ──▶ handlers ──0──▶ end the drain ──▶ ok
 *       └──command ends──▶ end the drain         └──otherwise──▶ stay drained ──▶ failed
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
import type { Answerer, LoadedPart, OpenPart, PartAgent } from "../part.ts";
import type { AgentPlugins } from "../plugins/agent_plugins.ts";
import type { RolloutSettings } from "./part.ts";
import { groupsOf } from "../../kit/name_groups.ts";
import { DRAIN, DRAIN_NOTE } from "../questions.ts";
import {
  DRAIN_DONE,
  type DrainableTags,
  drainChanges,
  drainReportOf,
  encodeDrainReport,
} from "./drain.ts";
import { decodeClaim, pushedNameOf } from "../pushed_files/claim.ts";
import type { PushedFileKeeper } from "../pushed_files/pushed_files.ts";
import type { PushedVersion } from "../pushed_files/pushed_table.ts";
import {
  type EventHandlers,
  type HandlerResult,
  lastLineOf,
} from "../handlers/event_handlers.ts";

/** Characters of the handlers' output that the answer has room for. */
const TEXT_MAX = 200;
/** Bytes that the answer has for the names of members that are down. */
const DOWN_BYTES_MAX = 400;
/** Time between two looks whether the command still lives, ms. */
const LOOK_EVERY_MS = 500;

interface DeployingAgent extends PartAgent {
  readonly handlers: EventHandlers;
  readonly plugins: Pick<
    AgentPlugins,
    "areLoaded" | "lateText" | "downMembers"
  >;
  /** Absent if it takes no configs. */
  readonly pushedFiles: PushedFileKeeper | undefined;
  readonly tags:
    & PartAgent["tags"]
    & DrainableTags;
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
  #work:
    | { readonly stop: AbortController; readonly end: Promise<void> }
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
      this.#checkPlugins(query, request);
      return;
    }
    const decide = () => this.#ledger.handle(request, monotonicMs(), wallMs());
    const { answer, task } = decide();
    if (task !== undefined) this.#perform(task, query);
    if (task?.do === "kill") {
      this.#work?.end.then(() =>
        this.#agent.answer(query, encodeAnswer(decide().answer))
      );
      return;
    }
    // The command expects no answer to this one, which everybody gets all the time.
    if (request.do !== "hold") this.#agent.answer(query, encodeAnswer(answer));
  }

  #perform({ do: what, rollout }: MemberTask, query: QueryEvent): void {
    clearTimeout(this.#timer);
    const from = quoteText(query.sourceNode);
    const name = `rollout ${rollout.id} of ${rollout.plan.name}`;
    const log = (text: string) =>
      this.#agent.log("INFO", `agent: ${from} ${text}: ${name}`);
    switch (what) {
      case "drain":
        log("drains this member");
        this.#drain(rollout);
        break;
      case "endDrain":
        this.#work?.stop.abort();
        this.#giveBack(rollout, `${from} has stopped ${name}`);
        break;
      case "kill":
        this.#agent.log("WARN", `agent: ${from} aborts ${name}`);
        this.#work?.stop.abort();
        break;
      case "run": {
        log("deploys this member");
        const stop = new AbortController();
        this.#work = { stop, end: this.#run(rollout, query, stop.signal) };
        break;
      }
      default:
        unreachable(what);
    }
  }

  async #checkPlugins(
    query: QueryEvent,
    { nodes, isDraining }: Extract<RolloutRequest, { do: "check" }>,
  ): Promise<void> {
    const { plugins } = this.#agent;
    const late = await plugins.lateText(new Set(nodes), isDraining);
    const [down] = groupsOf(plugins.downMembers(), DOWN_BYTES_MAX);
    const answer: RolloutAnswer = {
      id: "",
      state: "unknown",
      plugins: !plugins.areLoaded
        ? "none"
        : late === undefined
        ? "ready"
        : "late",
      ...(late !== undefined && { text: late.slice(0, TEXT_MAX) }),
      ...(down !== undefined && { down: [...down] }),
    };
    this.#agent.answer(query, encodeAnswer(answer));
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
    this.#awaitCommand(rollout);
    try {
      await this.#agent.tags.stepRollout("drain", rollout.plan.name);
    } catch (error) {
      rollout.ended(false, (error as Error).message, 0);
    }
  }

  /** Ends the drain if the command dies before it releases this member. */
  #awaitCommand(rollout: MemberRollout): void {
    const leftMs = rollout.patienceMs(monotonicMs());
    if (leftMs === undefined) return;
    if (leftMs > 0) {
      this.#timer = setTimeout(() => this.#awaitCommand(rollout), leftMs);
      // An agent that ends does not wait for it.
      Deno.unrefTimer(this.#timer);
      return;
    }
    rollout.giveUp();
    this.#giveBack(rollout, `The command of rollout ${rollout.id} is gone`);
  }

  /** Ends the drain of a rollout whose handlers have not begun. Other drains stay. */
  #giveBack({ plan }: MemberRollout, reason: string): void {
    this.#agent.log("INFO", `agent: ${reason}, so its drain ends here`);
    this.#ledger.drainEnded(monotonicMs());
    this.#agent.tags.stepRollout("giveBack", plan.name);
  }

  /** Runs the handlers, and keeps the member drained unless they succeed. */
  async #deploy(
    rollout: MemberRollout,
    query: QueryEvent,
    stopSignal: AbortSignal,
  ): Promise<HandlerResult> {
    const { name, payload, drainMs } = rollout.plan;
    const { handlers, tags } = this.#agent;
    const drains = drainMs !== undefined;
    // Before the handlers, which may end the agent.
    if (drains) await tags.stepRollout("deploy", name);
    const event = { ...query, name, payload: utf8Bytes(payload) };
    const result = await handlers.perform(event, stopSignal);
    // Going back to the last release needs no drain to end that of the failed one.
    const endsDrain = drains ||
      drainReportOf(tags.drainReport).failedRollout === name;
    if (!endsDrain) return result;
    const isOk = result.failure === undefined;
    if (isOk) this.#ledger.drainEnded(monotonicMs());
    await tags.stepRollout(isOk ? "succeed" : "fail", name);
    return result;
  }

  async #run(
    rollout: MemberRollout,
    query: QueryEvent,
    stopSignal: AbortSignal,
  ): Promise<void> {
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
        : await this.#deploy(rollout, query, stopSignal);
    } catch (error) {
      result = { output: utf8Bytes(""), failure: (error as Error).message };
    }
    // A config goes back by itself, and a deploy that could not begin has changed nothing.
    if (drainReportOf(this.#agent.tags.drainReport).rollout !== undefined) {
      this.#giveBack(rollout, `Rollout ${id} is over`);
    }
    const { output, failure } = result;
    const isOk = failure === undefined;
    const text = (failure ?? lastLineOf(output)).slice(0, TEXT_MAX);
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

// --- The rollout of a config --------------------------------------------------

/** A version that a rollout brings. */
interface Trial {
  readonly version: PushedVersion;
  /** Names of members that have the file. */
  readonly holders: readonly string[];
}

/** @returns `undefined` for a rollout that runs the handlers of a query */
function trialIn({ name, payload }: RolloutPlan): Trial | undefined {
  const config = pushedNameOf(name);
  const claim = decodeClaim(utf8Bytes(payload));
  if (config === undefined || claim?.pushedMs === undefined) return undefined;
  const { holders, sha256, size, pushedMs } = claim;
  return { version: { name: config, sha256, size, pushedMs }, holders };
}

/** @param stopSignal ends the wait for the plug-ins */
async function tryConfig(
  files: PushedFileKeeper,
  rollout: MemberRollout,
  { version, holders }: Trial,
  stopSignal: AbortSignal,
): Promise<HandlerResult> {
  /** Goes back when the command has ended, unless it has pushed the version to all. */
  const followCommand = async () => {
    while (rollout.isSteered(monotonicMs())) {
      if (!await pause(LOOK_EVERY_MS, files.closeSignal)) return;
    }
    if (files.endTrial(version)) {
      rollout.text = "went back, because it was not pushed";
    }
  };
  const failure = await files.tryOut(version, holders, stopSignal);
  if (failure === undefined) followCommand();
  else files.endTrial(version);
  const text = files.hasPlugin(version.name) ? "in use" : "has it";
  return { output: utf8Bytes(text), ...(failure && { failure }) };
}
