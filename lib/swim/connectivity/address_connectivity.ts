/**
 * Tests at which addresses of our machine other members can reach us. A node runs this test before
 * it announces a new address.
 *
 *     our ping ──▶ its ack ──▶ an indirect ping for each address ──▶ the member pings us there
 *                                                                    and passes on our ack
 *
 * The members that we ask are the helpers, and our addresses are the candidates. The first ping
 * contains the helper's name, so an unrelated node that now has its address ignores the ping, and
 * gets no further requests.
 *
 * Our messages contain no source address. Helpers then answer to the sender of the packet, which
 * works even while our announced address does not. A plain ping would not be enough of a test,
 * because its ack also arrives through NAT, or at another address of the machine.
 *
 * HashiCorp's agents can be helpers, because they see an ordinary indirect ping. The test changes
 * no member's table.
 */

import { EMPTY_BYTES } from "../../kit/bytes.ts";
import type { Timer } from "../../kit/deadlines.ts";
import type { SwimCore } from "../protocol/core.ts";
import type { NamedAddress } from "../transport/replies.ts";

/** How often each message is sent. The tries are one probe timeout apart. */
const TRIES = 3;
const NO_SOURCE = { sourceAddr: EMPTY_BYTES, sourcePort: 0, sourceNode: "" };

/** @param isReached for each address, whether a member has reached us there */
export type AddressTestListener = (isReached: readonly boolean[]) => void;

/** A member that we ask to ping us. */
interface Helper extends NamedAddress {
  readonly seqNo: number;
  hasAnswered: boolean;
}

/** An address of our machine that is being tested. */
interface Candidate {
  readonly addr: Uint8Array;
  readonly seqNo: number;
  isReached: boolean;
}

export class AddressTest {
  readonly #core: SwimCore;
  readonly #helpers: readonly Helper[];
  readonly #candidates: readonly Candidate[];
  readonly #onEnd: AddressTestListener;
  readonly #timer: Timer;
  #tries = 0;

  /**
   * Starts the test. It ends when a helper reaches the preferred address, or after three probe
   * timeouts.
   *
   * @param addrs the candidates, 4 or 16 bytes each, with the preferred address first
   */
  constructor(
    core: SwimCore,
    members: readonly NamedAddress[],
    addrs: readonly Uint8Array[],
    onEnd: AddressTestListener,
  ) {
    this.#core = core;
    this.#onEnd = onEnd;
    this.#helpers = members.map(({ name, address }) => {
      const seqNo = core.acks.expect(() => this.#onAnswer(helper));
      const helper: Helper = { name, address, seqNo, hasAnswered: false };
      return helper;
    });
    this.#candidates = addrs.map((addr) => {
      const seqNo = core.acks.expect(() => this.#onReached(candidate));
      const candidate: Candidate = { addr, seqNo, isReached: false };
      return candidate;
    });
    this.#timer = core.deadlines.add(Infinity, () => this.#try());
    this.#try();
  }

  #try(): void {
    if (this.#tries++ === TRIES) {
      this.#end();
      return;
    }
    const core = this.#core;
    for (const helper of this.#helpers) {
      const { name: node, address, seqNo } = helper;
      if (helper.hasAnswered) this.#askForPings(helper);
      else core.sendAlone(address, { kind: "ping", seqNo, node, ...NO_SOURCE });
    }
    this.#timer.set(core.nowMs + core.config.profile.probeTimeoutMs);
  }

  #onAnswer(helper: Helper): void {
    if (helper.hasAnswered) return;
    helper.hasAnswered = true;
    this.#askForPings(helper);
  }

  #askForPings({ address }: Helper): void {
    const { name, advertisePort } = this.#core.config;
    for (const { addr, seqNo, isReached } of this.#candidates) {
      if (isReached) continue;
      this.#core.sendAlone(address, {
        kind: "indirectPing",
        seqNo,
        target: addr,
        port: advertisePort,
        node: name,
        nack: false,
        ...NO_SOURCE,
      });
    }
  }

  #onReached(candidate: Candidate): void {
    candidate.isReached = true;
    if (candidate === this.#candidates[0]) this.#end();
  }

  #end(): void {
    this.#timer.close();
    for (const { seqNo } of [...this.#helpers, ...this.#candidates]) {
      this.#core.acks.forget(seqNo);
    }
    const isReached = this.#candidates.map(({ isReached }) => isReached);
    this.#core.emit({ kind: "result", callback: () => this.#onEnd(isReached) });
  }
}
