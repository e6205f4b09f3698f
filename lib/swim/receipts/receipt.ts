/**
 * Confirms that other members have received a message, by sending it together with pings until
 * enough different members have acked. Serf uses this for its leave intent.
 *
 *     start --ping + message to a few members--> awaiting --ack--> receipt
 *                      ^                            |    (until there are enough)
 *                      +------ gossip interval -----+--giveUp--> over
 *
 * Gossip only counts how often a message was sent. Here, the ping and the message share a datagram,
 * so a member that acks the ping has the message. If we are leaving, the datagram also carries our
 * dead message.
 *
 * A member that does not answer is not suspected. Members of every version can take part, because
 * they only see an ordinary ping.
 */

import type { Timer } from "../../kit/deadlines.ts";
import { encodeMessage } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";

/** How many members are pinged in each attempt, and how many acks are enough. */
const PINGS_AT_ONCE = 3;

/** @param isEnough whether enough members have now acked the message */
export type ReceiptListener = (isEnough: boolean) => void;

/** One message that waits for acks. */
interface Delivery {
  readonly message: Uint8Array;
  readonly onAck: ReceiptListener;
  /** Members that have the message for sure. */
  readonly ackedBy: Set<string>;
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
      ackedBy: new Set(),
      timer: this.#core.deadlines.add(Infinity, () => this.#ask(delivery)),
    };
    this.#delivery = delivery;
    this.#ask(delivery);
  }

  /** Sends the message to a few members and schedules the next attempt. */
  #ask(delivery: Delivery): void {
    const core = this.#core;
    const { message, ackedBy, timer } = delivery;
    const { gossipIntervalMs, probeTimeoutMs } = core.config.profile;
    const waitMs = gossipIntervalMs > 0 ? gossipIntervalMs : probeTimeoutMs;
    timer.set(core.nowMs + waitMs);
    const { self, isLeaving } = core;
    const parts = [message];
    if (isLeaving && self !== undefined) {
      const { name: node, incarnation } = self;
      parts.push(
        encodeMessage({ kind: "dead", node, from: node, incarnation }),
        // Busy HashiCorp agents handle the last part first, so the message is repeated there. In
        // either order, they then see it before our dead message.
        message,
      );
    }
    const targets = core.members.pick(
      PINGS_AT_ONCE,
      ({ isLive, name }) => isLive && !ackedBy.has(name),
    );
    for (const target of targets) {
      const seqNo = core.acks.expect(() => this.#acked(target.name, delivery));
      const ping = encodeMessage(core.pingTo(target.name, seqNo));
      const crc = core.wantsCrc(target);
      core.sendParts(target.address, [ping, ...parts], { crc });
    }
  }

  #acked(name: string, { ackedBy, onAck, timer }: Delivery): void {
    if (timer.isClosed || ackedBy.has(name)) return;
    ackedBy.add(name);
    const { members, self } = this.#core;
    const others = members.liveCount - (self?.isLive ? 1 : 0);
    const isEnough = ackedBy.size >= Math.min(PINGS_AT_ONCE, others);
    if (isEnough) this.giveUp();
    this.#core.emit({ kind: "result", callback: () => onAck(isEnough) });
  }

  /** Stops sending the current message, if there is one. Later acks are ignored. */
  giveUp(): void {
    this.#delivery?.timer.close();
    this.#delivery = undefined;
  }
}
