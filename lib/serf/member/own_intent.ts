/**
 * Intents that start here: that we have joined, or that a member is leaving. Each is first
 * handled here, as if it had come from another member, and then gossiped. Source: serf
 * `serf.go` (broadcastJoin, Leave, forceLeave).
 */

import { copyBytes } from "../../kit/bytes.ts";
import { encodeSerfMessage } from "../../wire/serf_messages.ts";
import type { SerfCore } from "../core.ts";
import { nextLTime } from "../lamport.ts";
import { userMessage } from "../queues.ts";

/**
 * How long we wait before we refute a forced leave, ms. Whoever forces it may just have ended
 * this process, and the message can overtake the signal.
 */
const REFUTATION_MS = 100;

export class OwnIntents {
  readonly #core: SerfCore;
  #willRefute = false;

  constructor(core: SerfCore) {
    this.#core = core;
  }

  /** Announces that we are here, newer than all that we have seen: that also refutes a leave. */
  announceJoin(): void {
    const { clock, name: node } = this.#core;
    const ltime = clock.time;
    this.#core.roster.joinIntent(node, ltime);
    const body = encodeSerfMessage({ kind: "join", ltime, node });
    this.#core.queues.put("Intent", userMessage(body), "own", { ltime });
  }

  /** Refutes a leave that another member has forced, in a moment. */
  refuteLeave(): void {
    if (this.#willRefute) return;
    this.#willRefute = true;
    this.#core.deadlines.add(this.#core.nowMs + REFUTATION_MS, () => {
      this.#willRefute = false;
      if (this.#core.state === "alive") this.announceJoin();
    });
  }

  /**
   * Announces that we are here, unless we know of nothing newer than our last intent. A rejoin
   * reaches several members at a time, and one intent is enough.
   */
  renewJoin(): void {
    const { clock, name } = this.#core;
    const newest = this.#core.roster.entry(name)?.statusLTime ?? 0n;
    if (nextLTime(newest) !== clock.time) this.announceJoin();
  }

  /**
   * Announces that a member is leaving, ourselves or another. @param onSpread called once that
   * was gossiped
   *
   * @returns the message; `undefined` if no other member is alive
   */
  announceLeave(
    node: string,
    prune: boolean,
    onSpread: () => void,
  ): Uint8Array | undefined {
    const { clock } = this.#core;
    const intent = { kind: "leave", ltime: clock.time, node, prune } as const;
    clock.increment();
    const verdict = this.#core.roster.leaveIntent(intent);
    if (verdict === "refute") this.announceJoin();
    if (!this.#core.roster.hasOthersAlive()) return undefined;
    const message = userMessage(encodeSerfMessage(intent));
    this.#core.queues.putLeave("own", message, onSpread);
    return message;
  }

  /** Says once more that a member leaves, in the words of `announceLeave`. */
  repeatLeave(message: Uint8Array): void {
    this.#core.queues.putLeave("own", copyBytes(message));
  }
}
