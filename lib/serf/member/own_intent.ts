/**
 * Intents that this node originates: that we have joined, or that a member is leaving. Each is
 * first applied locally, as if it had come from another member, and then gossiped. Source: serf
 * `serf.go` (broadcastJoin, Leave, forceLeave).
 */

import { encodeSerfMessage } from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import { nextLTime } from "../lamport.ts";
import { userMessage } from "../queues.ts";

/**
 * How long we wait before we refute a forced leave, ms. The operator may just have killed this
 * process, and the message can overtake the signal. Without the wait, a refutation would be the
 * last message of the dying process, and would undo the forced leave.
 */
const REFUTATION_MS = 100;

export class OwnIntents {
  readonly #core: SerfCore;
  #willRefute = false;

  constructor(core: SerfCore) {
    this.#core = core;
  }

  /**
   * Gossips a join intent with a Lamport time newer than all we have seen, which refutes any leave.
   */
  announceJoin(): void {
    const { clock, name: node } = this.#core;
    const ltime = clock.time;
    this.#core.memberTable.joinIntent(node, ltime);
    const body = encodeSerfMessage({ kind: "join", ltime, node });
    this.#core.queues.put("Intent", userMessage(body), "own", { ltime });
  }

  /** Refutes a leave that another member has forced on us, after `REFUTATION_MS`. */
  refuteLeave(): void {
    if (this.#willRefute) return;
    this.#willRefute = true;
    this.#core.deadlines.add(this.#core.nowMs + REFUTATION_MS, () => {
      this.#willRefute = false;
      if (this.#core.state === "alive") this.announceJoin();
    });
  }

  /**
   * Gossips a join intent, unless our last intent is still the newest that we know of. A rejoin
   * reaches several members at a time, and one intent is enough.
   */
  renewJoin(): void {
    const { clock, name } = this.#core;
    const newest = this.#core.memberTable.entry(name)?.statusLTime ?? 0n;
    if (nextLTime(newest) !== clock.time) this.announceJoin();
  }

  /**
   * Gossips a leave intent for ourselves or for another member.
   *
   * @param onSpread called once the intent was gossiped
   * @returns the message; `undefined` if no other member is alive, and then `onSpread` is not
   * called
   */
  announceLeave(
    node: string,
    prune: boolean,
    onSpread: () => void,
  ): Uint8Array | undefined {
    const { clock } = this.#core;
    // Right after a wrap the clock shows 0, which is no newer than any status Lamport time.
    if (clock.time === 0n) clock.increment();
    const intent = { kind: "leave", ltime: clock.time, node, prune } as const;
    clock.increment();
    // Asked first, because the only other member must get the intent too, or it cannot refute it.
    const hasReceivers = this.#core.memberTable.hasOthersAlive();
    const decision = this.#core.memberTable.leaveIntent(intent);
    if (decision === "refute") this.announceJoin();
    if (!hasReceivers) return undefined;
    const message = userMessage(encodeSerfMessage(intent));
    this.#core.queues.putLeave("own", message, onSpread);
    return message;
  }

  /** Gossips a message that `announceLeave` has returned once more. */
  repeatLeave(message: Uint8Array): void {
    this.#core.queues.repeatLeave(message);
  }
}
