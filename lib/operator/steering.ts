/**
 * Steers a rollout: begins or resumes it, and runs one wave after the other.
 *
 *     begin at all members ──refused──▶ end
 *        │
 *        ▼
 *     next wave ──▶ run ... run ──all have ended──▶ settle ──▶ next wave, or done
 *                                      └──too many have failed──▶ stop
 *
 * With a drain, a wave has three steps, so that no request fails:
 *
 *     drain ──all load balancers have it──▶ run ──▶ settle ──all have it back──▶ next wave
 *
 * Before each wave and until its handlers begin, it makes sure that a server is left
 * (`rollout_traffic.ts`).
 *
 * The members do the work and remember it (`lib/parts/rollout/ledger.ts`). This side only asks
 * them, again and again, so it may be killed at any time, and lost packets do no harm.
 *
 * HashiCorp's members get an ordinary query once, since nothing keeps them from running
 * twice. The others take a note before and after it. They also note at the beginning who
 * has HashiCorp's agent, so that a resumed rollout does not take a member for one only
 * because its answers got lost.
 */

import { formatDuration } from "../kit/duration.ts";
import { newRunId } from "../net/entropy.ts";
import { LEASE_MS } from "../parts/rollout/ledger.ts";
import type {
  MemberState,
  RolloutAnswer,
  RolloutPlan,
} from "../parts/rollout/messages.ts";
import { POLL_MS_MAX, pollUntilClear } from "./polling.ts";
import type { RolloutCluster } from "./rollout_cluster.ts";
import {
  askEverybody,
  findRollout,
  goneCount,
  groupsOfTen,
  notedReport,
  recallStates,
} from "./rollout_memory.ts";
import {
  failedCount,
  hasEnded,
  LastServerError,
  type MemberReport,
  namesIn,
  type Rollout,
  RolloutError,
  stopReason,
} from "./rollout_state.ts";
import { RolloutTraffic } from "./rollout_traffic.ts";

export interface RolloutScreen {
  begun(rollout: Rollout): void;
  waveBegun(nodes: readonly string[]): void;
  changed(node: string, report: MemberReport): void;
  settling(ms: number): void;
  /** Something to know about a member, besides its state. */
  remark(node: string, text: string): void;
}

export interface SteeringOptions {
  readonly screen?: RolloutScreen | undefined;
  /** Gets each warning, as a sentence without its period. */
  readonly warn?: (text: string) => void;
  /** Whether waves may leave no server. Members do not remember it. */
  readonly isForced?: boolean;
}

/** What to do: a new rollout, or the rest of an old one. */
export type Task =
  | { readonly kind: "new"; readonly plan: RolloutPlan }
  | {
    readonly kind: "resume";
    readonly name: string;
    /** Whether members that have failed run again. */
    readonly retries: boolean;
  };

export class Steering {
  readonly #by = newRunId();
  readonly #members = new Map<string, MemberReport>();
  /** Members whose wait for a check has been shown. */
  readonly #waitShown = new Set<string>();
  /** Members that remember rollouts, live ones outside of this one included. */
  #recorders: readonly string[] = [];
  #id = "";
  /** Aborted when this command has stopped steering. */
  readonly #ended = new AbortController();
  /** Absent until it has begun. */
  rollout: Rollout | undefined;
  /** Members whose handlers still run after their time. */
  readonly late: string[] = [];
  /** Whether it has stopped to keep a server. */
  needsForce = false;
  /** Statuses of members that match, and were away. */
  missed: ReadonlyMap<string, string> = new Map();
  /** Statuses of members that were away, and may have load balancers. */
  unconfirmed: ReadonlyMap<string, string> = new Map();

  constructor(
    private readonly cluster: RolloutCluster,
    private readonly options: SteeringOptions = {},
  ) {}

  /**
   * @param conclude called after the last wave, while the members still wait for us
   * @throws {RolloutError} if it cannot begin, or stops before the end
   */
  async run(
    task: Task,
    conclude?: (plan: RolloutPlan) => Promise<void>,
  ): Promise<void> {
    const rollout = await this.#begin(task);
    this.rollout = rollout;
    const { isForced = false, warn = () => {} } = this.options;
    const traffic = new RolloutTraffic(this.cluster, rollout, isForced, warn);
    this.unconfirmed = traffic.unconfirmed;
    try {
      this.#renewLease().catch(reportError);
      this.screen?.begun(rollout);
      await this.#runWaves(rollout, traffic);
      await conclude?.(rollout.plan);
    } catch (error) {
      this.needsForce = error instanceof LastServerError;
      throw error;
    } finally {
      await this.end();
      // A connection that has ended is reported by the step that it has stopped.
      this.missed = await traffic.missed().catch(() => traffic.missedAtFirst);
    }
  }

  /** Lets other commands begin or resume. */
  async end(isCancelled = false): Promise<void> {
    if (this.#ended.signal.aborted || this.#id === "") return;
    this.#ended.abort();
    const { answers } = await this.#askRecorders({
      do: "end",
      ...this.#sender,
      ...(isCancelled && { isCancelled }),
      ...(this.needsForce && { givesBack: true }),
    }, this.needsForce ? 3 : 1);
    // Members that were only drained take work again, and wait for the next command.
    for (const node of namesIn(this.#members, "draining")) {
      const answer = answers.get(node);
      if (answer !== undefined) this.#members.set(node, answer);
    }
  }

  // --- The beginning ----------------------------------------------------------

  async #begin(task: Task): Promise<Rollout> {
    const isResumed = task.kind === "resume";
    const retries = isResumed && task.retries;
    const { id, plan: given } = isResumed
      ? await findRollout(this.cluster, task.name)
      : { id: newRunId(), plan: task.plan };
    const selected = await this.cluster.alive(given.where);
    const plan = isResumed && !retries
      ? given
      : { ...given, total: selected.length };
    if (selected.length === 0) {
      throw new RolloutError("No live member has these tags");
    }
    if (plan.canary !== "" && !selected.includes(plan.canary)) {
      throw new RolloutError(`The canary ${plan.canary} is not among them`);
    }
    this.#id = id;
    const request = {
      do: "begin",
      ...this.#sender,
      plan,
      ...(isResumed && { isResumed, retries }),
    } as const;
    let answers: ReadonlyMap<string, RolloutAnswer> = new Map();
    // Members at which a killed command still holds its lease refuse at first.
    const refusal = await pollUntilClear(
      isResumed ? LEASE_MS + POLL_MS_MAX : 0,
      async () => {
        answers = await askEverybody(this.cluster, request, selected);
        this.#recorders = [...answers.keys()];
        return [...answers].find(([, { refused }]) => refused);
      },
      this.cluster,
    );
    try {
      if (refusal !== undefined) {
        throw new RolloutError(`${refusal[0]} is ${refusal[1].refused}`);
      }
      refuseUnable(plan, selected, answers);
      await this.#readStates(selected, answers, { isResumed, retries });
    } catch (error) {
      await this.end(!isResumed);
      throw error;
    }
    const gone = goneCount(plan, selected);
    return { id, plan, members: this.#members, gone };
  }

  /**
   * Finds out what has happened at each member. One whose answers got lost was taken for
   * HashiCorp's, so notes also count for members that remember nothing.
   */
  async #readStates(
    selected: readonly string[],
    answers: ReadonlyMap<string, RolloutAnswer>,
    { isResumed, retries }: { isResumed: boolean; retries: boolean },
  ): Promise<void> {
    const hasNotes = [...answers.values()].some((answer) => answer.hasNotes);
    const doubtful = selected.filter((node) =>
      hasNotes && (answers.get(node)?.state ?? "waiting") === "waiting"
    );
    const recorders = this.#recorders;
    const notes = await recallStates(
      this.cluster,
      this.#id,
      doubtful,
      recorders,
    );
    for (const node of [...selected].sort()) {
      const noted = notes.get(node);
      const isKnown = noted === "ok" ||
        !retries && (noted === "running" || noted === "failed");
      this.#members.set(
        node,
        isKnown ? notedReport(noted) : answers.get(node) ??
          (isResumed && (noted ?? "unknown") === "unknown"
            // It may have been deployed: HashiCorp's members have a note.
            ? { state: "unknown", text: "it does not answer" }
            : { state: "waiting" }),
      );
    }
    // Those that were taken for HashiCorp's must not be again.
    const isNoted = await this.#note(
      selected.filter((node) =>
        isResumed
          ? notes.get(node) === "waiting" && answers.has(node)
          : !answers.has(node)
      ),
      isResumed ? "unknown" : "waiting",
    );
    if (!isNoted) throw new RolloutError("No member answers any more");
  }

  // --- Waves --------------------------------------------------------------------

  async #runWaves(rollout: Rollout, traffic: RolloutTraffic): Promise<void> {
    const { members } = rollout;
    await traffic.begin();
    // Members that were at work when the last command was killed.
    const busy = namesIn(members, "draining", "running");
    if (busy.length > 0) await this.#runWave(rollout, traffic, busy);
    // The pause after the last wave may have been cut short.
    else await this.#endWave(rollout, traffic, namesIn(members, "ok"));
    while (true) {
      const reason = stopReason(rollout);
      if (reason !== undefined) {
        throw new RolloutError(`Stopped, because ${reason} failed`);
      }
      const waiting = namesIn(members, "waiting");
      if (waiting.length === 0) break;
      await this.#runWave(rollout, traffic, await traffic.nextWave(waiting));
    }
    const failed = failedCount(rollout);
    if (failed > 0) throw new RolloutError(`${failed} failed`);
  }

  async #runWave(
    rollout: Rollout,
    traffic: RolloutTraffic,
    wave: readonly string[],
  ): Promise<void> {
    this.screen?.waveBegun(wave);
    const { ours = [], hashicorp = [] } = Object.groupBy(
      wave,
      (node) => this.#recorders.includes(node) ? "ours" : "hashicorp",
    );
    await Promise.all([
      this.#runOurs(rollout.plan, traffic, ours),
      this.#runHashiCorp(rollout.plan, hashicorp),
    ]);
    await this.#endWave(rollout, traffic, wave);
  }

  async #endWave(
    rollout: Rollout,
    traffic: RolloutTraffic,
    wave: readonly string[],
  ): Promise<void> {
    const { plan: { settleMs, drainMs }, members } = rollout;
    const isLast = () =>
      namesIn(members, "waiting").length === 0 ||
      stopReason(rollout) !== undefined;
    if (wave.length === 0) return;
    const successful = () =>
      wave.filter((node) => members.get(node)?.state === "ok");
    if (settleMs > 0 && !isLast()) {
      this.screen?.settling(settleMs);
      await this.cluster.pause(settleMs);
      const alive = new Set(await this.cluster.alive());
      const text = "the member is gone since its deploy";
      for (const node of successful()) {
        if (!alive.has(node)) this.#change(node, { state: "failed", text });
      }
    }
    if (drainMs === undefined) return;
    for (const [node, text] of await traffic.unhealthy(successful())) {
      this.#change(node, { state: "failed", text });
    }
    if (!isLast()) await traffic.awaitReturn(successful());
  }

  /**
   * Drains members, and waits until no load balancer sends them new requests.
   *
   * @returns those that are still to be deployed
   */
  async #drain(
    traffic: RolloutTraffic,
    nodes: readonly string[],
  ): Promise<readonly string[]> {
    const check = traffic.drainCheck();
    let pending = nodes;
    await traffic.awaitBalancers(async () => {
      pending = await this.#askWave("drain", pending);
      const [undrained] = this.#inState(pending, "waiting");
      const drained = this.#inState(pending, "draining");
      const lateText = undrained !== undefined
        ? `${undrained} is not drained`
        : drained.length === 0
        ? undefined
        : await check(drained);
      await traffic.requireOthers(
        this.#inState(pending, "waiting", "draining"),
      );
      return lateText;
    });
    return pending;
  }

  async #runOurs(
    { drainMs, timeoutMs }: RolloutPlan,
    traffic: RolloutTraffic,
    nodes: readonly string[],
  ): Promise<void> {
    let pending = drainMs === undefined
      ? nodes
      : await this.#drain(traffic, nodes);
    const late = await pollUntilClear((drainMs ?? 0) + timeoutMs, async () => {
      pending = await this.#askWave("run", pending);
      await traffic.requireOthers(this.#inState(pending, "draining"));
      return pending.length === 0 ? undefined : pending;
    }, this.cluster);
    for (const node of this.#inState(nodes, "ok")) {
      const { isDrained } = this.#members.get(node) ?? {};
      if (isDrained) this.screen?.remark(node, "stays drained");
      const isUndone = isDrained === undefined && traffic.wasDrained(node);
      if (isUndone && drainMs !== undefined) {
        this.options.warn?.(
          `${node} was drained before the rollout, and its agent of an ` +
            "earlier release has ended that; 'serf drain' drains it again",
        );
      }
    }
    const text = `not finished within ${formatDuration(timeoutMs)}`;
    for (const node of late ?? []) {
      this.late.push(node);
      this.#change(node, { state: "unknown", text });
    }
  }

  /**
   * Sends a request to members of a wave, and notes their states.
   *
   * @returns those that have not ended
   */
  async #askWave(
    request: "drain" | "run",
    nodes: readonly string[],
  ): Promise<readonly string[]> {
    if (nodes.length === 0) return nodes;
    const { isForced } = this.options;
    const { answers } = await this.cluster.ask(
      { do: request, ...this.#sender, ...(isForced && { isForced }) },
      { of: nodes },
    );
    for (const [node, answer] of answers) {
      if (answer.refused !== undefined) {
        throw new RolloutError(`${node}: ${answer.refused}`);
      }
      this.#change(node, answer);
      if (answer.waitsFor !== undefined && !this.#waitShown.has(node)) {
        this.#waitShown.add(node);
        this.screen?.remark(node, `is not healthy yet: ${answer.waitsFor}`);
      }
    }
    const pending = nodes.filter((node) => {
      const report = this.#members.get(node);
      return report !== undefined && !hasEnded(report);
    });
    if (pending.length === 0) return pending;
    const alive = new Set(await this.cluster.alive());
    for (const node of pending) {
      if (alive.has(node)) continue;
      this.#change(node, { state: "unknown", text: "the member is gone" });
    }
    return pending.filter((node) => alive.has(node));
  }

  async #runHashiCorp(
    { name, payload, timeoutMs }: RolloutPlan,
    nodes: readonly string[],
  ): Promise<void> {
    if (nodes.length === 0) return;
    // If nobody has the note, a second command could deploy them again.
    if (!await this.#note(nodes, "running")) {
      throw new RolloutError("No member answers any more");
    }
    for (const node of nodes) this.#change(node, { state: "running" });
    const startMs = this.cluster.now();
    const options = { of: nodes, timeoutMs };
    const answers = await this.cluster.query(name, payload, options);
    const ms = Math.round(this.cluster.now() - startMs);
    for (const node of nodes) {
      const text = answers.get(node)?.trimEnd().split("\n").at(-1);
      this.#change(
        node,
        text === undefined
          ? { state: "failed", text: "its handler has not answered", ms }
          : { state: "ok", text, ms },
      );
    }
    const hasAnswered = (node: string) => answers.has(node);
    await this.#note(nodes.filter(hasAnswered), "ok");
    await this.#note(nodes.filter((node) => !hasAnswered(node)), "failed");
  }

  /** @returns whether a member has taken the note */
  async #note(nodes: readonly string[], state: MemberState): Promise<boolean> {
    let isTaken = true;
    for (const some of groupsOfTen(nodes)) {
      const notes = Object.fromEntries(some.map((node) => [node, state]));
      const request = { do: "note", ...this.#sender, notes } as const;
      const { answers } = await this.#askRecorders(request);
      isTaken &&= [...answers.values()].some(({ refused }) => !refused);
    }
    return isTaken;
  }

  // --- Small steps ----------------------------------------------------------------

  private get screen(): RolloutScreen | undefined {
    return this.options.screen;
  }

  get #sender(): { readonly id: string; readonly by: string } {
    return { id: this.#id, by: this.#by };
  }

  #inState(
    nodes: readonly string[],
    ...states: readonly MemberState[]
  ): string[] {
    return nodes.filter((node) =>
      states.some((state) => this.#members.get(node)?.state === state)
    );
  }

  #change(node: string, report: MemberReport): void {
    if (this.#members.get(node)?.state === report.state) return;
    this.#members.set(node, report);
    this.screen?.changed(node, report);
  }

  async #askRecorders(
    request: Parameters<RolloutCluster["ask"]>[0],
    rounds = 1,
  ) {
    const options = { of: this.#recorders, toAll: "always", rounds } as const;
    return await this.cluster.ask(request, options);
  }

  /** Renews the lease until the end. */
  async #renewLease(): Promise<void> {
    const { signal } = this.#ended;
    while (!signal.aborted) {
      try {
        await this.cluster.broadcast({ do: "hold", ...this.#sender });
      } catch {
        // The connection has ended, which also ends the rollout.
        return;
      }
      await this.cluster.pause(LEASE_MS / 3, signal);
    }
  }
}

/** @throws {RolloutError} unless all selected members can take part */
function refuseUnable(
  { drainMs }: RolloutPlan,
  selected: readonly string[],
  answers: ReadonlyMap<string, RolloutAnswer>,
): void {
  if (answers.size === 0) {
    throw new RolloutError(
      "No member can remember a rollout: all run HashiCorp's agent",
    );
  }
  const problems = selected.flatMap((node) => {
    const inability = answers.get(node)?.inability;
    return inability === undefined ? [] : [`${node}: ${inability}`];
  });
  const hashicorp = selected.filter((node) => !answers.has(node));
  if (drainMs !== undefined) {
    problems.push(
      ...hashicorp.map((node) =>
        `${node}: it runs HashiCorp's agent, which a rollout cannot drain`
      ),
    );
  }
  if (problems.length > 0) {
    throw new RolloutError("Not all members can take part:", ...problems);
  }
}
