/**
 * Handles indirect pings: we ping a target on behalf of a member (the caller) whose own ping got no
 * ack, and relay the result.
 *
 *     indirect ping ──▶ our ping ──ack──▶ ack to the caller
 *                          └──overdue──▶ nack, and still an ack if one comes soon
 *
 * Source: SWIM (Das et al. 2002), section 3.1; memberlist `net.go` (handleIndirectPing).
 */

import { formatEndpoint, formatIp } from "../../kit/address.ts";
import { EMPTY_BYTES } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import type { IndirectPing } from "../../wire/messages.ts";
import type { SwimCore } from "./core.ts";
import type { ReplyAddress } from "../transport/replies.ts";

/**
 * Share of the probe timeout after which we send a nack. memberlist waits for the whole timeout.
 * Its nack then arrives after the caller's round has ended, so each real failure makes the caller
 * consider itself unhealthy. Source: Lifeguard (arXiv 1707.00788), section IV-A.
 */
const NACK_SHARE = 0.8;
/** Maximum number of pings relayed at a time; further requests are dropped. */
const RELAYS_MAX = 1_024;

interface Relay {
  readonly caller: ReplyAddress;
  readonly callerSeqNo: number;
  /** The sequence number of our own ping to the target. */
  readonly seqNo: number;
  /** Whether we still have to send a nack. */
  owesNack: boolean;
  /** When an ack becomes useless to the caller. */
  readonly endMs: number;
  readonly timer: Timer;
}

export class Relays {
  readonly #core: SwimCore;
  /** How many relayed pings wait for an ack. */
  #count = 0;

  constructor(core: SwimCore) {
    this.#core = core;
  }

  ping(request: IndirectPing, from: string): void {
    const core = this.#core;
    if (this.#count >= RELAYS_MAX) {
      core.logRejected(
        "WARN",
        `Too many indirect pings at once, dropping one from=${from}`,
      );
      return;
    }
    const { node: name, target: addr, port, nack: owesNack } = request;
    const address = formatEndpoint(formatIp(addr), core.portOf(port));
    const target = { name, address };
    if (!core.replies.admitRelayedPing(from, target)) return;
    const seqNo = core.acks.expect(() => this.#answered(relay));
    const { probeTimeoutMs } = core.config.profile;
    const waitMs = probeTimeoutMs * (owesNack ? NACK_SHARE : 1);
    const timedOut = () => this.#timedOut(relay);
    const relay: Relay = {
      caller: core.replies.replyAddress(request, from),
      callerSeqNo: request.seqNo,
      seqNo,
      owesNack,
      endMs: core.nowMs + probeTimeoutMs,
      timer: core.deadlines.add(core.nowMs + waitMs, timedOut),
    };
    this.#count++;
    const to = core.replies.reach(target);
    core.replies.send(to, core.pingTo(name, seqNo));
  }

  #answered(relay: Relay): void {
    const { caller, callerSeqNo: seqNo, timer } = relay;
    this.#end(relay);
    timer.close();
    const payload = EMPTY_BYTES;
    this.#core.replies.send(caller, { kind: "ack", seqNo, payload });
  }

  /** Sends a nack, but still passes on an ack that arrives in the remaining time. */
  #timedOut(relay: Relay): void {
    const { caller, callerSeqNo: seqNo, endMs, owesNack } = relay;
    if (!owesNack || this.#core.nowMs >= endMs) this.#end(relay);
    else relay.timer.set(endMs);
    if (!owesNack) return;
    relay.owesNack = false;
    this.#core.replies.send(caller, { kind: "nack", seqNo });
  }

  #end({ seqNo }: Relay): void {
    this.#count--;
    this.#core.acks.forget(seqNo);
  }
}
