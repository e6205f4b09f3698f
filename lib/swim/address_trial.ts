/**
 * Finds out at which addresses of our machine members reach us.
 *
 *     our ping ──▶ its ack ──▶ an indirect ping for each address ──▶ the member pings us there
 *                                                                    and passes on our ack
 *
 * The first ping names the member, so a stranger that has taken its address is asked nothing.
 * Our messages state no source address. Their answers then go to where they came from, which
 * works while our announced address does not. An answer to a plain ping would prove less: it
 * also arrives through NAT, or at another address of the machine.
 *
 * HashiCorp's agents take part as they do for any indirect ping. No member changes its records.
 */

import { EMPTY_BYTES } from "../kit/bytes.ts";
import type { Timer } from "../kit/deadlines.ts";
import type { SwimCore } from "./core.ts";
import type { NamedAddress } from "./replies.ts";

/** How often each message is sent, once in each probe timeout. */
const TRIES = 3;
const NO_SOURCE = { sourceAddr: EMPTY_BYTES, sourcePort: 0, sourceNode: "" };

/** @param isReached for each address, whether a member has reached us there */
export type AddressTrialListener = (isReached: readonly boolean[]) => void;

interface Helper extends NamedAddress {
  readonly seqNo: number;
  hasAnswered: boolean;
}

interface Candidate {
  readonly addr: Uint8Array;
  readonly seqNo: number;
  isReached: boolean;
}

export class AddressTrial {
  readonly #core: SwimCore;
  readonly #helpers: readonly Helper[];
  readonly #candidates: readonly Candidate[];
  readonly #onEnd: AddressTrialListener;
  readonly #timer: Timer;
  #tries = 0;

  /**
   * Starts the trial. It ends when the first address is reached, or after three probe timeouts.
   *
   * @param addrs 4 or 16 bytes each, the best one first
   */
  constructor(
    core: SwimCore,
    members: readonly NamedAddress[],
    addrs: readonly Uint8Array[],
    onEnd: AddressTrialListener,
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
    if (this.#tries++ === TRIES) return this.#end();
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
