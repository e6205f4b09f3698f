/**
 * Makes sure that others have received a message: sends it together with pings until enough
 * different members have acknowledged one.
 *
 *     start --ping + message to a few members--> awaiting --ack--> receipt
 *                      ^                            |    (until there are enough)
 *                      +------ gossip interval -----+--giveUp--> over
 *
 * Gossip only counts how often a message was sent. Here, ping and message share a datagram, so
 * whoever acknowledges the ping has the message. If we are leaving, the packet also says so.
 *
 * A member that does not answer is not suspected. It works with members of every version.
 */

import type { Timer } from "../kit/deadlines.ts";
import { encodeMessage } from "../wire/messages.ts";
import type { SwimCore } from "./core.ts";

/** Number of members pinged at a time; as many acks are enough. */
const PINGS_AT_ONCE = 3;

/** @param isEnough whether no others need to acknowledge the message */
export type ReceiptListener = (isEnough: boolean) => void;

/** One message that waits for acks. */
interface Delivery {
  readonly message: Uint8Array;
  readonly onAck: ReceiptListener;
  /** Members that have the message for sure. */
  readonly heardBy: Set<string>;
  /** Starts the next attempt. It is closed when the delivery is over. */
  readonly timer: Timer;
}

export class Receipts {
  readonly #core: SwimCore;
  #delivery: Delivery | undefined;

  constructor(core: SwimCore) {
    this.#core = core;
  }

  /**
   * Sends the message until three members have acknowledged it, or all if there are fewer.
   * Replaces an earlier message that is still waiting.
   *
   * @param message type byte included; must not change afterwards
   * @param onAck called for the first ack of each member
   */
  start(message: Uint8Array, onAck: ReceiptListener): void {
    this.giveUp();
    const delivery: Delivery = {
      message,
      onAck,
      heardBy: new Set(),
      timer: this.#core.deadlines.add(Infinity, () => this.#ask(delivery)),
    };
    this.#delivery = delivery;
    this.#ask(delivery);
  }

  /** Sends the message to a few members and schedules the next attempt. */
  #ask(delivery: Delivery): void {
    const core = this.#core;
    const { message, heardBy, timer } = delivery;
    const { gossipIntervalMs, probeTimeoutMs } = core.config.profile;
    const waitMs = gossipIntervalMs > 0 ? gossipIntervalMs : probeTimeoutMs;
    timer.set(core.nowMs + waitMs);
    const { self, isLeaving } = core;
    const parts = [message];
    if (isLeaving && self !== undefined) {
      const { name: node, incarnation } = self;
      parts.push(
        encodeMessage({ kind: "dead", node, from: node, incarnation }),
        // HashiCorp's members begin with the last part if they are busy.
        message,
      );
    }
    const targets = core.members.pick(
      PINGS_AT_ONCE,
      ({ isLive, name }) => isLive && !heardBy.has(name),
    );
    for (const target of targets) {
      const seqNo = core.acks.expect(() => this.#acked(target.name, delivery));
      const ping = encodeMessage(core.pingTo(target.name, seqNo));
      const crc = core.wantsCrc(target);
      core.sendParts(target.address, [ping, ...parts], { crc });
    }
  }

  #acked(name: string, { heardBy, onAck, timer }: Delivery): void {
    if (timer.isClosed || heardBy.has(name)) return;
    heardBy.add(name);
    const { members, self } = this.#core;
    const others = members.liveCount - (self?.isLive ? 1 : 0);
    const isEnough = heardBy.size >= Math.min(PINGS_AT_ONCE, others);
    if (isEnough) this.giveUp();
    const callback = () => onAck(isEnough);
    this.#core.emit({ kind: "result", callback });
  }

  giveUp(): void {
    this.#delivery?.timer.close();
    this.#delivery = undefined;
  }
}
