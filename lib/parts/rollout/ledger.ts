/**
 * What one member knows about rollouts, and what it may do in them.
 *
 * There is no coordinator. Every member keeps the plan and its own state:
 *
 *     waiting ──run──▶ running ──▶ ok
 *        ▲                └──────▶ failed, unknown ──begin, retries──▶ waiting
 *
 * With a drain, there are two steps in between:
 *
 *     waiting ──drain──▶ draining ──run──▶ draining, released ──▶ running
 *        ▲                  │
 *        └──end, silence────┘
 *
 * A member runs its handlers only once after `waiting`, so repeated requests and a second
 * command cannot deploy it twice. A drained member is released when the load balancers
 * have the drain, which only the command knows. If the command ends before that, the
 * member takes work again, and can be deployed later. So does a released member whose
 * handlers have not begun, if the command ends because the other servers have gone.
 *
 * A restart forgets everything. So a member that first hears of a rollout when it is resumed
 * may have been deployed already: its state is `unknown`, and it does not run.
 *
 * An abort ends all rollouts of a name at any time. A member that was drained is then
 * `waiting` again, and one whose handlers it has killed has `failed`.
 *
 * The command that steers holds a lease at every member and renews it. While the lease
 * is valid, members refuse all other commands. When the command is killed, its lease
 * runs out, and any node can resume.
 *
 * Members with HashiCorp's agent keep nothing, so the others take notes for them.
 */

import { formatDuration } from "../../kit/duration.ts";
import { forgetOldest } from "../../kit/newest.ts";
import {
  type MemberState,
  type RolloutAnswer,
  rolloutNameOf,
  type RolloutPlan,
  type RolloutRequest,
} from "./messages.ts";

/** Time without a message after which a command counts as dead, ms. */
export const LEASE_MS = 15_000;
/**
 * Time without a message after which a drained member takes work again, ms. Longer than
 * the lease, so that another command can go on with members that are drained already.
 */
const DRAIN_TIMEOUT_MS = 2 * LEASE_MS;
/**
 * Time from the end of a drain until the next one, ms. Without it, a load balancer that
 * has heard of neither would take the old drain for the new one.
 */
const DRAIN_GAP_MS = 5_000;
/** Rollouts that are remembered. */
export const RECORDS_MAX = 16;
/** Notes for each rollout; further ones are ignored. */
export const NOTES_MAX = 4_096;

interface Abilities {
  /** Why it cannot be deployed. Asked each time, because it may change. */
  inability(plan: RolloutPlan): string | undefined;
  /** Whether the rollout brings a config to this member. */
  bringsConfig(plan: RolloutPlan): boolean;
}

/** One rollout, as this member knows it. */
export class MemberRollout {
  /** About HashiCorp's members. */
  readonly notes = new Map<string, MemberState>();
  /** The command that steers it, and when that counts as dead. */
  lease: { readonly by: string; readonly untilMs: number } | undefined;
  /** The command that has aborted it last. */
  abortedBy: string | undefined;
  /** While it drains: whether the handlers run afterwards, whatever happens. */
  isReleased = false;
  /** A check that fails after the handlers, while the service may still be starting. */
  waitsFor: string | undefined;
  text: string;
  ms = 0;

  constructor(
    readonly id: string,
    readonly begunMs: number,
    public plan: RolloutPlan,
    public state: MemberState,
  ) {
    this.text = state === "unknown"
      ? "joined or restarted since the rollout began"
      : "";
  }

  get isBusy(): boolean {
    return this.state === "draining" || this.state === "running";
  }

  get answer(): RolloutAnswer {
    const { id, state, text, ms } = this;
    return {
      ...{ id, state },
      ...(text !== "" && { text }),
      ...(ms > 0 && { ms }),
    };
  }

  /** Whether a command steers it that lives, or died a moment ago. */
  hasLease(nowMs: number): boolean {
    return (this.lease?.untilMs ?? -Infinity) > nowMs;
  }

  /**
   * How long a drained member still waits for its command, ms; `undefined` if it does not
   * wait for one. After that time, call `giveUp`.
   */
  drainTimeLeftMs(nowMs: number): number | undefined {
    if (this.state !== "draining" || this.isReleased) return undefined;
    const heardMs = (this.lease?.untilMs ?? -Infinity) - LEASE_MS;
    return Math.max(0, heardMs + DRAIN_TIMEOUT_MS - nowMs);
  }

  /** The command is dead. The drain must end, and the member can be deployed later. */
  giveUp(): void {
    this.state = "waiting";
    // If the command lives after all, it must not believe that the member is drained.
    this.lease = undefined;
  }

  /** The handlers have ended. */
  ended(isOk: boolean, text: string, ms: number): void {
    this.state = isOk ? "ok" : "failed";
    this.waitsFor = undefined;
    this.text = text;
    this.ms = ms;
  }
}

/**
 * What a member must do now. After a drain, `run` waits for the open work first, and
 * `endDrain` ends that wait.
 */
export interface MemberTask {
  readonly do: "drain" | "endDrain" | "run" | "kill";
  readonly rollout: MemberRollout;
}

interface Decision {
  readonly answer: RolloutAnswer;
  readonly task?: MemberTask;
}

export class RolloutLedger {
  readonly #abilities: Abilities;
  /** By id, the oldest first. */
  readonly #rollouts = new Map<string, MemberRollout>();
  /** The end of the last drain, ms. */
  #drainEndMs = -Infinity;

  constructor(abilities: Abilities) {
    this.#abilities = abilities;
  }

  /**
   * @param nowMs monotonic
   * @param wallMs ms since 1970
   */
  handle(
    request: Exclude<RolloutRequest, { do: "check" }>,
    nowMs: number,
    wallMs: number,
  ): Decision {
    const refused = this.#wrongNameText(request);
    if (refused !== undefined) {
      return { answer: { id: "", state: "unknown", refused } };
    }
    switch (request.do) {
      case "look": {
        const { name } = request;
        const last = [...this.#rollouts.values()].findLast(({ plan }) =>
          name === undefined || plan.name === name
        );
        if (last === undefined) return { answer: this.#answerOf("") };
        const { plan, begunMs, answer } = last;
        return { answer: { ...answer, plan, begunMs } };
      }
      case "begin":
        return { answer: this.#begin(request, nowMs, wallMs) };
      case "abort":
        return this.#abort(request, nowMs);
      case "recall": {
        const known = [...this.#rollouts.get(request.id)?.notes ?? []];
        const notes = Object.fromEntries(
          known.filter(([node]) => request.nodes.includes(node)),
        );
        return { answer: { ...this.#answerOf(request.id), notes } };
      }
      default:
        return this.#handleLeased(request, nowMs);
    }
  }

  /** This member takes work again. */
  drainEnded(nowMs: number): void {
    this.#drainEndMs = nowMs;
  }

  #answerOf(id: string): RolloutAnswer {
    const text = id === "" ? "" : "its agent has restarted since";
    return this.#rollouts.get(id)?.answer ?? { id, state: "unknown", text };
  }

  /** Refuses a request whose sender may not have the right for this rollout. */
  #wrongNameText(request: RolloutRequest): string | undefined {
    const name = rolloutNameOf(request);
    const rollout = "id" in request
      ? this.#rollouts.get(request.id)
      : undefined;
    if (rollout === undefined || name === rollout.plan.name) return undefined;
    // Commands of earlier releases do not send the name, and none of them pushes configs.
    if (name === undefined && !this.#abilities.bringsConfig(rollout.plan)) {
      return undefined;
    }
    const asked = name === undefined
      ? "named no rollout"
      : `asked for a rollout of ${name}`;
    return `${asked}, but ${rollout.id} is one of ${rollout.plan.name}`;
  }

  #begin(
    { id, by, plan, isResumed, retries }: Extract<
      RolloutRequest,
      { do: "begin" }
    >,
    nowMs: number,
    wallMs: number,
  ): RolloutAnswer {
    const refused = this.#busyText(id, by, nowMs);
    if (refused !== undefined) return { id, state: "unknown", refused };
    const state = isResumed ? "unknown" : "waiting";
    const rollout = this.#rollouts.get(id) ??
      new MemberRollout(id, wallMs, plan, state);
    if (retries) {
      // Members that are gone no longer count.
      rollout.plan = plan;
      if (["failed", "unknown"].includes(rollout.state)) {
        rollout.state = "waiting";
      }
    }
    rollout.lease = { by, untilMs: nowMs + LEASE_MS };
    rollout.abortedBy = undefined;
    this.#rollouts.set(id, rollout);
    forgetOldest(this.#rollouts, RECORDS_MAX);
    const inability = this.#inability(rollout);
    return {
      ...rollout.answer,
      ...(inability !== undefined && { inability }),
      ...(rollout.notes.size > 0 && { hasNotes: true }),
    };
  }

  /** Why another command is in the way. */
  #busyText(id: string, by: string, nowMs: number): string | undefined {
    const other = [...this.#rollouts.values()].find((each) =>
      each.hasLease(nowMs) && (each.id !== id || each.lease?.by !== by)
    );
    if (other?.lease === undefined) return undefined;
    const { name } = other.plan;
    const leftMs = Math.ceil((other.lease.untilMs - nowMs) / 1_000) * 1_000;
    return `busy with rollout ${other.id} of ${name}. If its command was killed, ` +
      `this ends within ${formatDuration(leftMs)}. ` +
      `'serf rollout -abort ${name}' ends it now`;
  }

  /** Why this member cannot be deployed. It can still remember the rollout. */
  #inability({ id, plan }: MemberRollout): string | undefined {
    const other = [...this.#rollouts.values()]
      .find((each) => each.id !== id && each.isBusy);
    return other === undefined
      ? this.#abilities.inability(plan)
      : `it is still at work on rollout ${other.id} of ${other.plan.name}; ` +
        `'serf rollout -abort ${other.plan.name}' ends that`;
  }

  #abort(
    { name, by }: Extract<RolloutRequest, { do: "abort" }>,
    nowMs: number,
  ): Decision {
    let aborted: MemberRollout | undefined;
    let task: MemberTask | undefined;
    for (const rollout of this.#rollouts.values()) {
      const { plan, isBusy, abortedBy } = rollout;
      // A repeated request gets the same answer.
      const isOurs = plan.name === name &&
        (isBusy || rollout.hasLease(nowMs) || abortedBy === by);
      if (!isOurs) continue;
      rollout.abortedBy = by;
      rollout.lease = undefined;
      if (isBusy) {
        const isDraining = rollout.state === "draining";
        if (isDraining) rollout.state = "waiting";
        task = { do: isDraining ? "endDrain" : "kill", rollout };
      }
      if (aborted === undefined || aborted.state === "waiting") {
        aborted = rollout;
      }
    }
    return { answer: this.#answerOf(aborted?.id ?? ""), ...(task && { task }) };
  }

  #handleLeased(
    request: Extract<
      RolloutRequest,
      { do: "hold" | "drain" | "run" | "note" | "end" }
    >,
    nowMs: number,
  ): Decision {
    const { id, by } = request;
    const rollout = this.#rollouts.get(id);
    if (rollout === undefined) return { answer: this.#answerOf(id) };
    if (rollout.lease?.by !== by) {
      // Also for a request that arrives after the end.
      const refused = rollout.abortedBy !== undefined
        ? "this rollout was aborted"
        : rollout.lease === undefined
        ? "this rollout has stopped"
        : "another command has taken over this rollout";
      return { answer: { ...rollout.answer, refused } };
    }
    rollout.lease = { by, untilMs: nowMs + LEASE_MS };
    if (request.do === "end") {
      rollout.lease = undefined;
      if (request.isCancelled) this.#rollouts.delete(id);
    }
    if (request.do === "note") {
      const { notes } = rollout;
      for (const [node, state] of Object.entries(request.notes)) {
        if (notes.size < NOTES_MAX || notes.has(node)) notes.set(node, state);
      }
    }
    const task = this.#taskFor(request, rollout, nowMs);
    const answer = this.#answerOf(id);
    return { answer, ...(task && { task: { do: task, rollout } }) };
  }

  /** Changes the state as the request wants it, if the present one allows that. */
  #taskFor(
    request: RolloutRequest,
    rollout: MemberRollout,
    nowMs: number,
  ): MemberTask["do"] | undefined {
    const { plan, state, isReleased } = rollout;
    const awaitsRelease = state === "draining" && !isReleased;
    const givesBack = request.do === "end" &&
      (awaitsRelease || state === "draining" && request.givesBack === true);
    if (givesBack) {
      rollout.state = "waiting";
      return "endDrain";
    }
    if (request.do === "run" && awaitsRelease) {
      rollout.isReleased = true;
      return "run";
    }
    const first = plan.drainMs === undefined ? "run" : "drain";
    if (request.do !== first || state !== "waiting") return undefined;
    if (first === "drain" && nowMs < this.#drainEndMs + DRAIN_GAP_MS) {
      return undefined;
    }
    const inability = this.#inability(rollout);
    if (inability !== undefined) {
      rollout.ended(false, inability, 0);
      return undefined;
    }
    rollout.state = first === "run" ? "running" : "draining";
    rollout.isReleased = false;
    return first;
  }
}
