/**
 * Lets a member with `catch_up` run the rollouts that it has missed.
 *
 * The member is behind if the newest recorded rollout that selects it (`recorded_rollouts.ts`) is
 * not settled (`settled_rollouts.ts`). It holds a drain for as long as it may be behind:
 *
 *     start ──▶ comparing ──▶ behind ──load balancers confirm──▶ handlers, checks ──▶ gets traffic
 *                   │           ▲  ▲                                  │                   │
 *                   │           │  └──undo, or a newer rollout── failed                   │
 *                   │           └───────────────a rollout is recorded─────────────────────┤
 *                   └──────────────────────not behind─────────────────────────────────────┘
 *
 * Handlers begin only while no command has this member's lease. A command waits only for the
 * comparison and for handlers. So a rollout can still deploy a member that waits for a load balancer.
 */

import { ALL_PERMISSIONS } from "../../access/permissions.ts";
import { behindReason, COMPARING_REASON } from "../../kit/drain_tags.ts";
import { errorDetails } from "../../kit/error_details.ts";
import { conditionsOfPlan } from "../../operations/members.ts";
import type { RpcHandlers, RpcTarget } from "../../rpc/port/rpc_handlers.ts";
import type { Member } from "../../serf/member/member.ts";
import { compilerFor } from "../../rpc/where.ts";
import { compileSelection, type Selector } from "../../selection/selection.ts";
import { monotonicMs, pause, waitAtMost } from "../../system/clock.ts";
import { Balancers } from "../drains/client/balancers.ts";
import { DrainCluster } from "../drains/client/cluster.ts";
import { localClient } from "../drains/local_client.ts";
import { type DrainableTags, drainReportOf } from "../drains/report.ts";
import type { RpcClient } from "../../api/rpc_client.ts";
import type { PartAgent } from "../part.ts";
import { selectsOwnMember } from "../plugins/own_member.ts";
import type { FileExchange } from "../pushed_files/exchange.ts";
import { FILES_TAG } from "../pushed_files/pushed_status.ts";
import { membersWithUnknownTags } from "../../serf/query/target_members.ts";
import { DRAIN } from "../query_definitions.ts";
import type { RolloutAnswer, RolloutPlan } from "./messages.ts";
import {
  readRecorded,
  type RecordedRollout,
  recordNameOf,
} from "./recorded_rollouts.ts";
import type { SettledRollouts } from "./settled_rollouts.ts";

/** The longest time for which a member starts drained if no other member answers, ms. */
const COMPARE_MS = 30_000;
/** The pause between two attempts to compare, ms. */
const COMPARE_PAUSE_MS = 250;
/** The interval at which a member looks whether its tags, its drain or a lease have changed, ms. */
const POLL_MS = 1_000;
/** The time for open requests if the rollout had no `-drain`, ms. It is the default of `-drain-wait`. */
const DRAIN_MS = 5_000;

/** A rollout's own `-ignore-balancer` is not recorded, because that load balancer may be in use again. */
const IGNORING_ADVICE =
  ". If no requests go through that load balancer, roll out to this member alone, with -ignore-balancer";

export interface CatchUpAgent
  extends
    Pick<PartAgent, "name" | "node" | "log">,
    Pick<RpcTarget, "commands" | "rpcHandlers"> {
  members(): readonly Member[];
  readonly tags: DrainableTags & {
    readonly ofUser: ReadonlyMap<string, string>;
    hold(reason: string | undefined): void;
  };
}

export interface CatchUpOptions {
  /** The names of the rollouts. A member that is behind on several runs them in this order. */
  names(): readonly string[];
  readonly agent: CatchUpAgent;
  readonly exchange: FileExchange;
  readonly settled: SettledRollouts;
  /** Whether no rollout has this member. */
  isFree(): boolean;
  /** Runs the handlers and the checks at once, and returns why they have failed. */
  deploy(id: string, plan: RolloutPlan): Promise<string | undefined>;
  onDrainEnd(): void;
}

interface Selecting extends RecordedRollout {
  readonly name: string;
  readonly selector: Selector;
}

export class CatchUp {
  readonly #options: CatchUpOptions;
  readonly #recorded = new Map<string, readonly Selecting[]>();
  /** For each name that has been subscribed to, whether its record has been read since it changed. */
  readonly #isRead = new Map<string, boolean>();
  #wake = new AbortController();
  /** What the member waits for, or why its handlers or checks have failed. */
  #problem: { readonly id: string; readonly text: string } | undefined;

  constructor(options: CatchUpOptions) {
    this.#options = options;
  }

  /** Keeps the member up to date, until the agent ends. */
  async run(): Promise<void> {
    const { exchange, settled, agent } = this.#options;
    const { closeSignal } = exchange.pushedFiles;
    closeSignal.addEventListener("abort", () => this.#wake.abort());
    await settled.idle;
    if (this.#hold === COMPARING_REASON) await this.#compare();
    while (!closeSignal.aborted) {
      this.#wake = new AbortController();
      await this.#step().catch((error) =>
        agent.log("ERR", `agent: Cannot catch up: ${errorDetails(error)}`)
      );
      await pause(POLL_MS, this.#wake.signal);
    }
  }

  isBehind(name: string): boolean {
    return this.#options.names().includes(name) &&
      this.#missed(name) !== undefined;
  }

  /** What `serf rollout -status` shows. Without a name, it is about all rollouts. */
  report(name?: string): Pick<RolloutAnswer, "behind" | "settled"> {
    const names = this.#options.names().filter((each) =>
      each === (name ?? each)
    );
    const settled = names.filter((each) => !this.isBehind(each))
      .flatMap((each) => this.#newest(each)?.id ?? []);
    const missed = this.#firstMissed(names);
    const behind = missed &&
      `lacks rollout ${missed.id} of ${missed.name}, and ${
        this.#stateText(missed)
      }`;
    return { ...behind && { behind }, ...settled.length > 0 && { settled } };
  }

  /** Begins or ends the drain, by what is recorded and settled now. */
  async updateHold(): Promise<void> {
    await this.#readRecords();
    const missed = this.#firstMissed();
    const reason = missed && behindReason(missed.name);
    if (reason === this.#hold) return;
    this.#options.agent.tags.hold(reason);
    if (missed === undefined) this.#options.onDrainEnd();
    else this.#log("INFO", missed, "has not run here, so this member drains");
  }

  get #hold(): string | undefined {
    return drainReportOf(this.#options.agent.tags.drainReport).hold;
  }

  async #compare(): Promise<void> {
    const { names, exchange, agent } = this.#options;
    const { closeSignal } = exchange.pushedFiles;
    const endMs = monotonicMs() + COMPARE_MS;
    let isCurrent = false;
    while (monotonicMs() < endMs) {
      if (isOnlyKeeper(agent)) return;
      const refreshed = exchange.refresh(names().map(recordNameOf))
        .then((outcome) => isCurrent = outcome === "current");
      await waitAtMost(endMs - monotonicMs(), refreshed);
      if (isCurrent || !await pause(COMPARE_PAUSE_MS, closeSignal)) return;
    }
    agent.log(
      "WARN",
      "agent: No member with bodies_dir has answered, so this member may have missed a rollout",
    );
  }

  async #step(): Promise<void> {
    const { isFree, deploy, settled, agent } = this.#options;
    await this.updateHold();
    const missed = this.#firstMissed();
    if (missed === undefined || this.#hasFailed(missed)) return;
    const isDue = () =>
      !this.#wake.signal.aborted && isFree() &&
      this.#firstMissed() === missed &&
      agent.node.engine.localMember().status === "alive";
    if (!isDue() || !await this.#awaitDrain(missed, isDue)) return;
    const { id, name, payload, where, timeoutMs } = missed;
    // A command could get the lease during a wait for the disk.
    const noted = settled.noteTry(name, id);
    this.#log("INFO", missed, "begins here, to catch up");
    this.#problem = { id, text: "runs it now" };
    const failure = await deploy(id, {
      ...{ name, payload, where, timeoutMs, drainMs: 0, settleMs: 0 },
      ...{ batch: "1", canary: "", maxFailed: 0 },
    });
    this.#problem = failure === undefined
      ? undefined
      : { id, text: `has failed to catch up: ${failure}` };
    await noted;
  }

  /**
   * Waits for the load balancers, and then for open requests.
   *
   * @returns false as soon as `isDue` does
   */
  async #awaitDrain(missed: Selecting, isDue: () => boolean): Promise<boolean> {
    const { agent } = this.#options;
    const check = balancersOf(agent).check(true);
    // The load balancers rarely have the drain at once, so the first wait is not worth a warning.
    for (let polls = 0;; polls++) {
      const wait = await check([agent.name]);
      if (wait === undefined) break;
      const text = `waits, because ${wait.text}${
        wait.agents ? IGNORING_ADVICE : ""
      }`;
      if (polls === 5) this.#log("WARN", missed, text);
      this.#problem = { id: missed.id, text };
      await pause(POLL_MS, this.#wake.signal);
      if (!isDue()) return false;
    }
    this.#problem = { id: missed.id, text: "waits for open requests" };
    await pause(missed.drainMs ?? DRAIN_MS, this.#wake.signal);
    return isDue();
  }

  async #readRecords(): Promise<void> {
    const { pushedFiles } = this.#options.exchange;
    for (const name of this.#options.names()) {
      if (this.#isRead.get(name)) continue;
      if (!this.#isRead.has(name)) {
        const listener = () => {
          this.#isRead.set(name, false);
          this.#wake.abort();
        };
        // It is no plug-in, so `serf config status` must not wait for its report.
        pushedFiles.subscribe(recordNameOf(name), listener, () => false);
      }
      this.#isRead.set(name, true);
      const recorded = await readRecorded(pushedFiles, name);
      if (recorded === undefined) {
        this.#isRead.set(name, false);
        continue;
      }
      const selecting = recorded.map(async (each) => {
        const more = conditionsOfPlan(each.where);
        const selector = compileSelection({ more }, await compilerFor(more));
        return { ...each, name, selector };
      });
      this.#recorded.set(name, await Promise.all(selecting));
    }
  }

  /** The newest recorded rollout that selects this member. */
  #newest(name: string): Selecting | undefined {
    const { agent } = this.#options;
    // The announced tags may omit some of the user's, to make room for a critical check.
    const announced = agent.node.engine.localMember().tags;
    const tags = new Map([...announced, ...agent.tags.ofUser]);
    return this.#recorded.get(name)?.findLast(({ selector }) =>
      selectsOwnMember(selector, { name: agent.name, tags })
    );
  }

  #missed(name: string): Selecting | undefined {
    const newest = this.#newest(name);
    return newest && !this.#options.settled.has(name, newest.id)
      ? newest
      : undefined;
  }

  #firstMissed(names = this.#options.names()): Selecting | undefined {
    return names.values().map((name) => this.#missed(name)).find(Boolean);
  }

  /** `serf drain -undo` ends the drain of a failed rollout, and so allows another try. */
  #hasFailed({ name, id }: Selecting): boolean {
    const { agent, settled } = this.#options;
    return settled.hasTried(name, id) &&
      drainReportOf(agent.tags.drainReport).failedRollout !== undefined;
  }

  #stateText(missed: Selecting): string {
    if (this.#problem?.id === missed.id) return this.#problem.text;
    return this.#hasFailed(missed)
      ? "has failed to catch up; see its log"
      : "waits for another rollout";
  }

  #log(level: "INFO" | "WARN", { id, name }: Selecting, text: string): void {
    this.#options.agent.log(level, `agent: Rollout ${id} of ${name} ${text}`);
  }
}

/** Whether the agent has found its cluster, and no member that it knows, alive or absent, keeps files. */
function isOnlyKeeper(agent: CatchUpAgent): boolean {
  const { isSynced, engine } = agent.node;
  return isSynced &&
    membersWithUnknownTags(engine, monotonicMs()).length === 0 &&
    agent.members().every(({ name, tags }) =>
      name === agent.name || !tags.has(FILES_TAG)
    );
}

/** Asks the load balancers in the agent's own name. */
function balancersOf(agent: CatchUpAgent): Balancers {
  const client = localClient(agent, {
    async ask({ command }, args, more) {
      const name = agent.commands.get(command)?.name as keyof RpcHandlers;
      return await agent.rpcHandlers[name](args as never, {
        permissions: ALL_PERMISSIONS,
        pendingQuery: () => undefined,
        openQuery: () => {},
        ...more,
      }) as never;
    },
  });
  return new Balancers(new DrainCluster(client as RpcClient, DRAIN.name), {
    isAwaited: (other) => other !== agent.name,
  });
}
