/**
 * Our exchanges of state with other members, and those of a join.
 *
 *     dialing ──▶ connected, our state ──▶ their state, which is merged ──▶ over
 *        │           └──▶ a glance ──▶ it is our cluster ──▶ once more, with our state
 *        └──▶ the next address of the join
 *
 * `push_pull.ts` decides when to exchange state and with whom, and merges what comes.
 *
 * Source: memberlist `state.go` (pushPullTrigger, pushPullNode), `memberlist.go` (Join).
 */

import type { Chore } from "../kit/chores.ts";
import type { PushPull, StreamMessage } from "../wire/messages.ts";
import type { Claims } from "./claims.ts";
import type { SwimCore } from "./core.ts";
import { Join, type JoinTarget, LEAD_MS } from "./join.ts";
import type { JoinOutcome } from "./output.ts";
import { pushPullIntervalMs, PushPullRules } from "./push_pull.ts";
import type { Stream } from "./stream.ts";
import type { Streams } from "./streams.ts";

export type JoinListener = (outcome: JoinOutcome) => void;

/** An exchange that belongs to a join, and the index of its target there. */
interface JoinPart {
  readonly of: Join;
  readonly index: number;
  readonly onEnd: JoinListener;
}

interface Attempt {
  readonly target: JoinTarget;
  readonly startedMs: number;
  readonly join: JoinPart | undefined;
  /** Whether we first look whose cluster it is; see `PushPullRules.glance`. */
  readonly isHandshake: boolean;
}

export class PushPullStreams {
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #rules: PushPullRules;

  constructor(core: SwimCore, claims: Claims, streams: Streams) {
    this.#core = core;
    this.#streams = streams;
    this.#rules = new PushPullRules(
      core,
      claims,
      (partner) => this.start(partner),
    );
  }

  // --- When and with whom ---------------------------------------------------

  /** Plans the periodic exchanges. The first one waits a random time longer. */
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

  /** Exchanges state with one member, a random one unless given. */
  start(partner = this.#rules.pickPartner()): void {
    if (partner === undefined) return;
    const { name, address } = partner;
    this.#dial({ name, address });
  }

  /** See `SwimEngine.pushPullWith`. */
  startWith(address: string): void {
    const partner = this.#rules.resyncPartner(address);
    if (partner !== undefined) this.start(partner);
  }

  /** Exchanges state with a member that knows us, if we do not know it. */
  heardFrom(name: string, address: string): void {
    if (!this.#rules.isStranger(name, address)) return;
    this.#dial({ name, address }, undefined, this.#isNamedCluster);
  }

  /** We have a new address; see `PushPullRules.noteMoved`. */
  noteMoved(): void {
    this.#rules.noteMoved();
  }

  join(targets: readonly JoinTarget[], onEnd: JoinListener): void {
    this.#advance(new Join(targets), onEnd);
  }

  get #isNamedCluster(): boolean {
    return this.#core.host.clusterMark !== undefined;
  }

  #advance(join: Join, onEnd: JoinListener): void {
    for (let index; (index = join.nextToDial()) !== undefined;) {
      const target = join.targets[index] as JoinTarget;
      this.#dial(target, { of: join, index, onEnd });
    }
    if (!join.isFinished) return;
    const { outcome } = join;
    this.#core.emit({ kind: "result", callback: () => onEnd(outcome) });
  }

  // --- One exchange ---------------------------------------------------------

  #dial(
    target: JoinTarget,
    join?: JoinPart,
    isHandshake = join !== undefined &&
      (this.#isNamedCluster || target.refusePeer !== undefined),
  ): void {
    const { config, nowMs } = this.#core;
    const { name = "", address } = target;
    const text = `Initiating push/pull sync with: ${name} ${address}`;
    this.#core.log("DEBUG", text);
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
    else if (!join.of.connected(join.index, send)) {
      // The first exchange no longer holds up the others.
      deadlines.add(nowMs + LEAD_MS, () => join.of.open());
    }
  }

  #send(stream: Stream, { isHandshake, join, target }: Attempt): void {
    if (!this.#streams.isOpen(stream)) return;
    if (target.isWanted?.() === false) {
      return this.#streams.fail(stream, "the address was withdrawn");
    }
    const { chores, config, nowMs } = this.#core;
    stream.timer.set(nowMs + config.profile.streamTimeoutMs);
    if (isHandshake) this.#streams.write(stream, this.#rules.handshake());
    else chores.start(this.#sendState(stream, join !== undefined));
  }

  *#sendState(stream: Stream, isJoin: boolean, request?: PushPull): Chore {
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
      const asked = { ...message, join: true };
      const problem = this.#rules.clusterProblem(asked);
      if (problem !== undefined) {
        streams.refuse("ERR", `Refused to join: ${problem}`);
        return streams.fail(stream, problem);
      }
      const objection = target.refusePeer?.(message.states);
      if (objection !== undefined) {
        streams.refuse("WARN", `Not joining: ${objection}`);
        return streams.fail(stream, objection);
      }
      streams.end(stream);
      this.#dial(target, join, false);
    } else {
      // The glance has checked a join.
      const problem = join === undefined
        ? this.#rules.clusterProblem(message)
        : undefined;
      if (problem !== undefined) return streams.fail(stream, problem);
      streams.end(stream);
      this.#core.chores.start(this.#merge(attempt, message));
    }
  }

  *#merge(attempt: Attempt, reply: PushPull): Chore {
    const isSingleJoin = attempt.join?.of.targets.length === 1;
    const problem = yield* this.#rules.merge(reply, { isSingleJoin });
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

  /** If the exchange belongs to a join, that goes on. */
  #ended({ join, startedMs }: Attempt, why?: string): void {
    this.#core.metrics.pushPullNode.record(this.#core.nowMs - startedMs);
    if (join === undefined) return;
    join.of.ended(join.index, why);
    this.#advance(join.of, join.onEnd);
  }

  // --- The exchange of a peer -----------------------------------------------

  /** Answers a peer with our state, and merges its own. */
  answer(stream: Stream, state: PushPull, from: string): void {
    const problem = this.#rules.clusterProblem(state);
    if (problem === undefined) {
      const chore = this.#answerAndMerge(stream, state, from);
      return this.#core.chores.start(chore);
    }
    const what = state.join ? "a join" : "a push/pull";
    const text = `Refused ${what}: ${problem} from=${from}`;
    this.#streams.refuse("ERR", text);
    this.#streams.write(stream, { kind: "error", text: problem });
    this.#streams.end(stream);
  }

  *#answerAndMerge(stream: Stream, state: PushPull, from: string): Chore {
    // The peer gets our state as it was before the merge.
    yield* this.#sendState(stream, state.join, state);
    this.#streams.end(stream);
    const problem = yield* this.#rules.merge(state);
    if (problem === undefined) return;
    const text = `Failed push/pull merge: ${problem} from=${from}`;
    this.#streams.refuse("ERR", text);
  }
}
