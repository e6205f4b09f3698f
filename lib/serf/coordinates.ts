/**
 * Network coordinates of the members: the local coordinate, and the coordinates received from
 * peers.
 *
 * An ack to a direct ping carries the coordinate of the member that answers. Vivaldi needs only
 * this coordinate and the round-trip time, so coordinates cost no extra packets:
 *
 *     ping --> ackPayload: our coordinate
 *     ack  --> pingCompleted: theirs, and the time --> our new coordinate
 *                                              \---> theirs is kept until the member is erased
 *
 * Source: serf, `ping_delegate.go`.
 */

import {
  type Coordinate,
  CoordinateError,
  distanceNs,
} from "../coordinate/coordinate.ts";
import { Vivaldi } from "../coordinate/vivaldi.ts";
import { EMPTY_BYTES } from "../kit/bytes.ts";
import { decodePingPayload, encodePingPayload } from "../wire/serf_messages.ts";
import { WireError } from "../wire/wire_error.ts";
import type { SerfBase } from "./base.ts";

const NS_PER_MS = 1e6;

export class Coordinates {
  readonly #core: SerfBase;
  /** `undefined` if coordinates are disabled. */
  readonly #vivaldi: Vivaldi | undefined;
  readonly #peers = new Map<string, Coordinate>();
  /** Our encoded coordinate for acks, and the coordinate that it was made from. */
  #payload = EMPTY_BYTES;
  #payloadOf: Coordinate | undefined;

  constructor(core: SerfBase) {
    this.#core = core;
    if (core.config.enableCoordinates) this.#vivaldi = new Vivaldi(core.random);
  }

  /** How often our coordinate had to be reset; `undefined` if disabled. */
  get resets(): number | undefined {
    return this.#vivaldi?.resets;
  }

  /** The payload of our acks; empty if coordinates are disabled. */
  get ackPayload(): Uint8Array {
    const ours = this.#vivaldi?.coordinate;
    if (ours !== undefined && ours !== this.#payloadOf) {
      this.#payload = encodePingPayload(ours);
      this.#payloadOf = ours;
    }
    return this.#payload;
  }

  /** The coordinate of a member, or our own; `undefined` if we have not pinged it. */
  of(name: string): Coordinate | undefined {
    return name === this.#core.name
      ? this.#vivaldi?.coordinate
      : this.#peers.get(name);
  }

  /**
   * Handles the answer to a direct ping. An empty, unreadable or impossible payload changes
   * nothing.
   *
   * @param peer a member; its coordinate is kept until `forget`
   */
  pingCompleted(
    peer: string,
    answer: { readonly payload: Uint8Array; readonly rttMs: number },
  ): void {
    const core = this.#core;
    if (this.#vivaldi === undefined || answer.payload.length === 0) return;
    const rttNs = Math.round(answer.rttMs * NS_PER_MS);
    try {
      const theirs = decodePingPayload(answer.payload);
      const before = this.#vivaldi.coordinate;
      const after = this.#vivaldi.update(peer, theirs, rttNs);
      this.#peers.set(peer, theirs);
      const movedNs = distanceNs(before, after);
      core.metrics.coordinateAdjustment.record(movedNs / NS_PER_MS);
      if (rttNs === 0) core.metrics.coordinateZeroRtt.add();
    } catch (error) {
      if (error instanceof WireError) core.logRejected("ERR", error.detail);
      else if (error instanceof CoordinateError) {
        core.metrics.coordinateRejected.add();
        core.log("TRACE", `Rejected coordinate from ${peer}: ${error.message}`);
      } else throw error;
    }
  }

  /** Drops the coordinate of a member that was removed from the member table. */
  forget(peer: string): void {
    this.#vivaldi?.forget(peer);
    this.#peers.delete(peer);
  }
}
