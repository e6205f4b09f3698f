/**
 * Tells a previous process of this node from another node with the same name.
 *
 * A process that restarts without a leave may choose another address. Members then still list it as
 * live at the former address, and refuse the new one. If a push/pull shows such an entry, a few members
 * ping that address for us, once with our name and once with a random one:
 *
 * | If                           | The address       | And we                                         |
 * | ---------------------------- | ----------------- | ---------------------------------------------- |
 * | the random name arrives here | still leads to us | leave there and return, as in a move           |
 * | else our name is answered    | has a namesake    | let the vote on the name decide                |
 * | else                         | is probably gone  | repeat push/pulls until members see it as dead |
 *
 * We ping our name there too, for lack of members. If that ping arrives here, it proves nothing: a
 * cloned machine may still have the address of its original.
 * Members would never see an address as dead that leads to us, because we answer their probes.
 * Silence does not allow a leave, because a namesake may only be paused.
 */

import { EMPTY_BYTES } from "../../kit/bytes.ts";
import type { NodeState, Ping } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import { INCARNATION_MAX, isNewer } from "../protocol/member.ts";

/** How often the pings are sent. The tries are one probe timeout apart. */
const TRIES = 3;
/** How many members are asked to ping the address in each try. */
const HELPERS = 3;

interface Check {
  readonly address: string;
  readonly addr: Uint8Array;
  readonly incarnation: number;
  readonly seqNo: number;
  readonly randomName: string;
  tries: number;
  answeredBy: "nobody" | "us" | "namesake";
}

export class FormerAddress {
  readonly #core: SwimCore;
  readonly #repeatPushPulls: () => void;
  #running: Check | undefined;
  #last: Check | undefined;
  #hasMoved = false;

  constructor(core: SwimCore, repeatPushPulls: () => void) {
    this.#core = core;
    this.#repeatPushPulls = repeatPushPulls;
  }

  /** Whether we have pinged `ip:port` in the latest check, and no other node has answered. */
  isFreeOfNamesake(address: string): boolean {
    const check = this.#last ?? this.#running;
    return check?.address === address && check.answeredBy !== "namesake";
  }

  /** After a move, an entry at another address is only out of date, and causes no leave. */
  moved(): void {
    this.#hasMoved = true;
  }

  /** Handles the entry for our name in a peer's state. */
  checkOwnEntry({ node, state, incarnation }: NodeState): void {
    const core = this.#core;
    if (state === "dead" || state === "left" || this.#running) return;
    const port = core.portOf(node.port);
    // A planned restart keeps the port. The highest incarnation is forged.
    const mayBeOurs = port === core.config.advertisePort &&
      incarnation !== INCARNATION_MAX;
    if (!mayBeOurs || core.self?.node.isAt(node.addr, port) !== false) return;
    const { address, addr } = core.describe(node);
    const seqNo = core.acks.expect(() => {
      if (check.answeredBy === "nobody") check.answeredBy = "namesake";
    });
    const check: Check = {
      address,
      addr,
      incarnation,
      seqNo,
      randomName: `former-address-${core.random.below(2 ** 30)}`,
      tries: 0,
      answeredBy: "nobody",
    };
    if (this.#last?.address !== address) this.#last = undefined;
    this.#running = check;
    this.#try(check);
  }

  /** @returns whether the ping was one of ours, which needs no answer */
  takePing({ node, seqNo, sourceAddr, sourcePort }: Ping): boolean {
    const check = this.#running;
    if (check?.randomName === node) {
      check.answeredBy = "us";
      return true;
    }
    // A namesake's ping may have the same sequence number as ours, but has another source.
    return check?.seqNo === seqNo &&
      this.#core.self?.node.isAt(sourceAddr, sourcePort) === true;
  }

  #try(check: Check): void {
    const core = this.#core;
    if (check.answeredBy !== "nobody" || check.tries++ === TRIES) {
      return this.#end(check);
    }
    const { name, advertiseAddr, advertisePort, profile } = core.config;
    core.sendAlone(check.address, {
      kind: "ping",
      seqNo: check.seqNo,
      node: name,
      sourceAddr: advertiseAddr,
      sourcePort: advertisePort,
      sourceNode: name,
    });
    const helpers = core.members.pick(HELPERS, ({ isLive }) => isLive);
    for (const { address } of helpers) {
      for (const node of [check.randomName, name]) {
        core.sendAlone(address, {
          kind: "indirectPing",
          seqNo: check.seqNo,
          target: check.addr,
          port: advertisePort,
          node,
          nack: false,
          sourceAddr: EMPTY_BYTES,
          sourcePort: 0,
          sourceNode: "",
        });
      }
    }
    const endMs = core.nowMs + profile.probeTimeoutMs;
    const timer = core.deadlines.add(endMs, () => {
      timer.close();
      this.#try(check);
    });
  }

  #end(check: Check): void {
    const core = this.#core;
    const { address, incarnation, seqNo, answeredBy } = check;
    core.acks.forget(seqNo);
    this.#running = undefined;
    this.#last = check;
    if (answeredBy === "namesake" || this.#hasMoved || core.isLeaving) return;
    if (answeredBy === "nobody") return this.#repeatPushPulls();
    // Members would ignore a leave that is older than their entry.
    if (isNewer(incarnation, core.incarnation)) {
      core.raiseIncarnation(incarnation);
    }
    core.emit({ kind: "formerAddress", address });
  }
}
