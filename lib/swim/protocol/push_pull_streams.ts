/**
 * Runs push/pulls over streams: the periodic ones, those of a join, and those that peers start.
 *
 *     dialing ──▶ connected, send our state ──▶ receive their state ──▶ merge it
 *        │           └──▶ handshake ──▶ the peer is acceptable ──▶ dial again, send our state
 *        └──▶ failed: a join continues with its next address
 *
 * The handshake is a push/pull in which we list only ourselves and merge nothing. It lets us check
 * a peer before either side learns the other's members. A join begins with it if our cluster has a
 * name, or if the caller wants to inspect the peer (`JoinTarget.refusePeer`).
 *
 * `push_pull.ts` has the rules: which partner to choose, what to send, and how to merge.
 *
 * Source: memberlist `state.go` (pushPullTrigger, pushPullNode), `memberlist.go` (Join).
 */

import type { IncrementalTask } from "../../kit/incremental_tasks.ts";
import type { PushPull, StreamMessage } from "../../wire/messages.ts";
import type { Claims } from "./claims.ts";
import type { SwimCore } from "./core.ts";
import { Join, type JoinTarget, LEAD_MS } from "./join.ts";
import type { JoinOutcome } from "../output.ts";
import { pushPullIntervalMs, PushPullRules } from "./push_pull.ts";
import type { NamedAddress } from "../transport/replies.ts";
import type { Stream } from "../transport/stream.ts";
import type { Streams } from "../transport/streams.ts";

export type JoinListener = (outcome: JoinOutcome) => void;

/** The join to which a push/pull belongs, and the index of its target in that join. */
interface JoinPart {
  readonly whole: Join;
  readonly index: number;
  readonly onEnd: JoinListener;
}

/** One push/pull that we have started. */
interface Attempt {
  readonly target: JoinTarget;
  readonly startedMs: number;
  readonly join: JoinPart | undefined;
  /** Whether this is only the handshake; see `PushPullRules.handshake`. */
  readonly isHandshake: boolean;
}

export class PushPullStreams {
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #rules: PushPullRules;

  constructor(core: SwimCore, claims: Claims, streams: Streams) {
    this.#core = core;
    this.#streams = streams;
    this.#rules = new PushPullRules(core, claims);
  }

  // --- When and with whom ---------------------------------------------------

  /** Schedules the periodic push/pulls. The first is delayed at random, to spread the load. */
  plan(): void {
    const { config, random } = this.#core;
    const { pushPullIntervalMs: leastMs } = config.profile;
    if (leastMs > 0) this.#planNext(random.fraction() * leastMs);
  }

  #planNext(longerMs = 0): void {
    const { config, deadlines, members, nowMs } = this.#core;
    const { pushPullIntervalMs: leastMs } = config.profile;
    const intervalMs = pushPullIntervalMs(leastMs, members.size);
    deadlines.add(nowMs + longerMs + intervalMs, () => {
      this.#planNext();
      this.start();
    });
  }

  /** Starts a push/pull with the given node, or else with a random member. */
  start(partner: NamedAddress | undefined = this.#rules.pickPartner()): void {
    if (partner === undefined) return;
    const { name, address } = partner;
    const isUnknownPeer = this.#core.members.get(name) === undefined;
    this.#dial(
      { name, address },
      undefined,
      isUnknownPeer && this.#isNamedCluster,
    );
  }

  join(targets: readonly JoinTarget[], onEnd: JoinListener): void {
    this.#advance(new Join(targets), onEnd);
  }

  get #isNamedCluster(): boolean {
    return this.#core.host.clusterMark !== undefined;
  }

  /** Dials as many targets of a join as it allows now, or reports its outcome if it is finished. */
  #advance(join: Join, onEnd: JoinListener): void {
    for (let index; (index = join.nextToDial()) !== undefined;) {
      const target = join.targets[index] as JoinTarget;
      this.#dial(target, { whole: join, index, onEnd });
    }
    if (!join.isFinished) return;
    const { outcome } = join;
    this.#core.emit({ kind: "result", callback: () => onEnd(outcome) });
  }

  // --- One push/pull --------------------------------------------------------

  #dial(
    target: JoinTarget,
    join?: JoinPart,
    isHandshake = join !== undefined &&
      (this.#isNamedCluster || target.refusePeer !== undefined),
  ): void {
    const { config, nowMs } = this.#core;
    const { name = "", address } = target;
    this.#core.log(
      "DEBUG",
      `Initiating push/pull sync with: ${name} ${address}`,
    );
    const attempt: Attempt = { target, startedMs: nowMs, join, isHandshake };
    this.#streams.open({
      target,
      begin: (stream) => this.#begin(stream, attempt),
      answered: (stream, message) => this.#answered(stream, attempt, message),
      failed: (_stream, why) => this.#failed(attempt, why),
    }, nowMs + config.profile.streamTimeoutMs);
  }

  #begin(stream: Stream, attempt: Attempt): void {
    const { deadlines, metrics, nowMs } = this.#core;
    metrics.tcpConnect.add();
    const { join } = attempt;
    const send = () => this.#send(stream, attempt);
    if (join === undefined) send();
    else if (!join.whole.connected(join.index, send)) {
      // This push/pull waits for the join's first one, but for `LEAD_MS` at most.
      deadlines.add(nowMs + LEAD_MS, () => join.whole.endWaitForLead());
    }
  }

  #send(stream: Stream, { isHandshake, join, target }: Attempt): void {
    if (!this.#streams.isOpen(stream)) return;
    if (target.isWanted?.() === false) {
      this.#streams.fail(stream, "the address was withdrawn");
      return;
    }
    const { tasks, config, nowMs } = this.#core;
    stream.timer.set(nowMs + config.profile.streamTimeoutMs);
    if (isHandshake) this.#streams.write(stream, this.#rules.handshake());
    else tasks.start(this.#sendState(stream, join !== undefined));
  }

  *#sendState(
    stream: Stream,
    isJoin: boolean,
    request?: PushPull,
  ): IncrementalTask {
    const state = this.#rules.state(isJoin, request);
    yield* this.#streams.writeState(stream, state);
  }

  #answered(stream: Stream, attempt: Attempt, message: StreamMessage): void {
    const { target, join, isHandshake } = attempt;
    const streams = this.#streams;
    if (message.kind === "error") {
      streams.fail(stream, `remote error: ${message.text}`);
    } else if (message.kind !== "pushPull") {
      const why = `received invalid message ${message.kind}, expected pushPull`;
      streams.fail(stream, why);
    } else if (isHandshake) {
      const asked = { ...message, join: join !== undefined };
      const problem = this.#core.hooks.refusesPeer(asked);
      if (problem !== undefined) {
        streams.refuse("ERR", `Refused to join: ${problem}`);
        streams.fail(stream, problem);
        return;
      }
      const objection = target.refusePeer?.(message.states);
      if (objection !== undefined) {
        streams.refuse("WARN", `Not joining: ${objection}`);
        streams.fail(stream, objection);
        return;
      }
      streams.end(stream);
      this.#dial(target, join, false);
    } else {
      // For a join, the handshake has already checked the peer's cluster.
      const problem = join === undefined
        ? this.#core.hooks.refusesPeer(message)
        : undefined;
      if (problem !== undefined) {
        streams.fail(stream, problem);
        return;
      }
      streams.end(stream);
      this.#core.tasks.start(this.#merge(attempt, message));
    }
  }

  *#merge(attempt: Attempt, reply: PushPull): IncrementalTask {
    const isSingleJoin = attempt.join?.whole.targets.length === 1;
    const { address } = attempt.target;
    const problem = yield* this.#rules.merge(reply, { address, isSingleJoin });
    if (problem === undefined) this.#ended(attempt);
    else this.#failed(attempt, problem);
  }

  #failed(attempt: Attempt, why: string): void {
    const core = this.#core;
    const { target: { name, address }, join } = attempt;
    core.metrics.pushPullFailed.add();
    if (join === undefined) {
      core.log("ERR", `Push/Pull with ${name ?? address} failed: ${why}`);
    } else core.log("DEBUG", `failed to join ${address}: ${why}`);
    this.#ended(attempt, why);
  }

  /** Records the duration of a push/pull, and continues its join if it belongs to one. */
  #ended({ join, startedMs }: Attempt, why?: string): void {
    const tookMs = this.#core.nowMs - startedMs;
    this.#core.metrics.pushPullNode.record(tookMs);
    if (join === undefined) return;
    join.whole.ended(join.index, why, tookMs);
    this.#advance(join.whole, join.onEnd);
  }

  // --- Push/pulls of peers --------------------------------------------------

  /** Answers a peer's push/pull with our state, and then merges the peer's state. */
  answer(stream: Stream, state: PushPull, from: string): void {
    const problem = this.#core.hooks.refusesPeer(state);
    if (problem === undefined) {
      const task = this.#answerAndMerge(stream, state, from);
      this.#core.tasks.start(task);
      return;
    }
    const text = state.join
      ? `Refused a join: ${problem} from=${from}`
      : `Refused a push/pull: ${problem} from=${from}`;
    this.#streams.refuse("ERR", text);
    this.#streams.write(stream, { kind: "error", text: problem });
    this.#streams.end(stream);
  }

  *#answerAndMerge(
    stream: Stream,
    state: PushPull,
    from: string,
  ): IncrementalTask {
    // The peer gets our state as it was before the merge.
    yield* this.#sendState(stream, state.join, state);
    this.#streams.end(stream);
    const problem = yield* this.#rules.merge(state);
    if (problem === undefined) return;
    this.#streams.refuse(
      "ERR",
      `Failed push/pull merge: ${problem} from=${from}`,
    );
  }
}
