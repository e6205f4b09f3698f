/**
 * Tells a previous process of this node from another node with the same name.
 *
 * A process that restarts without a leave may choose another address. Members then still list it as
 * live at the former address, and refuse the new one. If a push/pull shows such an entry, a few members
 * ping that address for us, once with our name and once with a marker as the name:
 *
 * | If                           | The address       | And we                                         |
 * | ---------------------------- | ----------------- | ---------------------------------------------- |
 * | the marker arrives here      | still leads to us | leave there and return, as in a move           |
 * | else our name is answered    | has a namesake    | let the vote on the name decide                |
 * | else                         | is probably gone  | repeat push/pulls until members see it as dead |
 *
 * We ping our name there too, for lack of members, and then over TCP, in case a firewall drops UDP.
 * If our own ping arrives here, that proves nothing: a cloned machine may still have the address of
 * its original.
 * Members would never see an address as dead that leads to us, because we answer their probes.
 * Silence does not allow a leave, because a namesake may only be paused.
 */

import { EMPTY_BYTES } from "../../kit/bytes.ts";
import type { NodeState, Ping } from "../../wire/messages.ts";
import type { SwimCore } from "../protocol/core.ts";
import { INCARNATION_MAX, isNewer } from "../protocol/member.ts";
import type { Streams } from "../transport/streams.ts";

/** How often the pings are sent. The tries are one probe timeout apart. */
const TRIES = 3;
/** The try that also pings over TCP. */
const STREAM_TRY = 2;
/** How many members are asked to ping the address in each try. */
const HELPERS = 3;

interface Check {
  readonly address: string;
  readonly addr: Uint8Array;
  readonly incarnation: number;
  readonly seqNo: number;
  readonly markerName: string;
  tries: number;
  /** Whether our own ping has arrived here. */
  isLocal: boolean;
  answeredBy: "nobody" | "us" | "namesake";
}

export class FormerAddress {
  readonly #core: SwimCore;
  readonly #streams: Streams;
  readonly #repeatPushPulls: () => void;
  #running: Check | undefined;
  #last: Check | undefined;
  #hasMoved = false;

  constructor(core: SwimCore, streams: Streams, repeatPushPulls: () => void) {
    this.#core = core;
    this.#streams = streams;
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
    const seqNo = core.acks.expect(() => noteAck(check));
    const check: Check = {
      address,
      addr,
      incarnation,
      seqNo,
      markerName: `former-address-of-${core.self?.address}`,
      tries: 0,
      isLocal: false,
      answeredBy: "nobody",
    };
    if (this.#last?.address !== address) this.#last = undefined;
    this.#running = check;
    this.#try(check);
  }

  /** @returns whether the ping was one of ours, which needs no answer */
  takePing({ node, seqNo, sourceAddr, sourcePort }: Ping): boolean {
    const check = this.#running;
    if (check?.markerName === node) {
      check.answeredBy = "us";
      return true;
    }
    // A namesake's ping may have the same sequence number as ours, but has another source.
    const isOwn = check?.seqNo === seqNo &&
      this.#core.self?.node.isAt(sourceAddr, sourcePort) === true;
    if (isOwn) check.isLocal = true;
    return isOwn;
  }

  #try(check: Check): void {
    const core = this.#core;
    if (check.answeredBy !== "nobody" || check.tries++ === TRIES) {
      return this.#end(check);
    }
    const { name, advertiseAddr, advertisePort, profile } = core.config;
    const ping: Ping = {
      kind: "ping",
      seqNo: check.seqNo,
      node: name,
      sourceAddr: advertiseAddr,
      sourcePort: advertisePort,
      sourceNode: name,
    };
    core.sendAlone(check.address, ping);
    if (check.tries === STREAM_TRY && !check.isLocal) {
      const endMs = core.nowMs +
        (TRIES - STREAM_TRY + 1) * profile.probeTimeoutMs;
      this.#streams.ping({ name, address: check.address }, ping, endMs, {
        onAnswer: () => noteAck(check),
      });
    }
    const helpers = core.members.pick(HELPERS, ({ isLive }) => isLive);
    for (const { address } of helpers) {
      for (const node of [check.markerName, name]) {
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

/** We answer the members' pings of our name too, so the marker outweighs an ack. */
function noteAck(check: Check): void {
  if (check.answeredBy === "nobody") check.answeredBy = "namesake";
}
