/**
 * Network coordinates: points in a space where distance is round trip time.
 *
 * A coordinate has a position (`vec`) in a Euclidean space, which models the core of
 * the network, and a `height` above it, which models the node's access link. Every
 * packet of the node crosses that link. So the estimated round trip time between two
 * nodes is
 *
 *     |a.vec - b.vec| + a.height + b.height + a.adjustment + b.adjustment
 *
 * The adjustments correct what the space cannot express; they are ignored if the sum
 * would not be positive. Everything is in seconds, except `error`, which has no unit.
 *
 * `vivaldi.ts` computes the coordinate of a node; `lib/wire/serf_messages.ts` encodes
 * coordinates.
 *
 * Each formula adds and multiplies in the same order as HashiCorp's code, so that
 * both implementations get the same result from the same measurements.
 *
 * Source: Dabek, Cox, Kaashoek, Morris, "Vivaldi: A Decentralized Network
 * Coordinate System" (SIGCOMM 2004), section 5.4 on heights; Lee, Guha, Sahni
 * and others, "On Suitability of Euclidean Embedding for Host-Based Network
 * Coordinate Systems", on adjustments; serf, `coordinate/coordinate.go`.
 */

import { assert } from "../kit/assert.ts";
import type { Random } from "../kit/random.ts";

/** A point in the network; immutable. */
export interface Coordinate {
  /** Position, seconds; all members use the same number of dimensions. */
  readonly vec: readonly number[];
  /** Relative uncertainty of the coordinate; 0 is certain. */
  readonly error: number;
  /** Correction of estimates, seconds; may be negative. */
  readonly adjustment: number;
  /** Distance from the core of the network, seconds. */
  readonly height: number;
}

/** An invalid coordinate or measurement. Nothing has changed. */
export class CoordinateError extends Error {
  override name = "CoordinateError";
}

/** Two positions closer than this count as the same, seconds. */
const ZERO_THRESHOLD_SECONDS = 1e-6;
const NS_PER_SECOND = 1e9;
/** Range of Go's 64-bit nanoseconds: about 292 years. */
const NS_MAX = 2 ** 63;

/** Whether all numbers of the coordinate are finite. */
export function isValid(coordinate: Coordinate): boolean {
  const { vec, error, adjustment, height } = coordinate;
  return Number.isFinite(error) && Number.isFinite(adjustment) &&
    Number.isFinite(height) && vec.every(Number.isFinite);
}

/** Whether both coordinates have the same number of dimensions. */
export function isCompatible(a: Coordinate, b: Coordinate): boolean {
  return a.vec.length === b.vec.length;
}

/**
 * Estimates the round trip time between two nodes, in whole nanoseconds: at most 2^63, and
 * NaN if a coordinate is invalid.
 *
 * @throws {CoordinateError} if the numbers of dimensions differ
 */
export function distanceNs(a: Coordinate, b: Coordinate): number {
  if (!isCompatible(a, b)) {
    throw new CoordinateError("coordinate dimensionality does not match");
  }
  const plain = plainDistanceSeconds(a, b);
  const adjusted = plain + a.adjustment + b.adjustment;
  const seconds = adjusted > 0 ? adjusted : plain;
  const ns = Math.trunc(seconds * NS_PER_SECOND);
  return Math.max(-NS_MAX, Math.min(ns, NS_MAX));
}

/** Returns the estimate without adjustments, seconds. Both coordinates need the same dimensions. */
export function plainDistanceSeconds(a: Coordinate, b: Coordinate): number {
  return euclideanDistance(a.vec, b.vec) + a.height + b.height;
}

/** Converts nanoseconds to seconds, rounded like Go's `Duration.Seconds`. */
export function secondsOf(ns: number): number {
  return Math.trunc(ns / NS_PER_SECOND) + (ns % NS_PER_SECOND) / NS_PER_SECOND;
}

/**
 * Pushes a coordinate away from `other`, or towards it if the force is negative.
 *
 * If both have the same position, the direction is random. The height changes in
 * proportion, because the access links cause part of every error.
 *
 * Source: Vivaldi, figure 3 and section 5.4; serf, `ApplyForce`.
 */
export function push(
  coordinate: Coordinate,
  other: Coordinate,
  options: {
    readonly forceSeconds: number;
    readonly heightMinSeconds: number;
    readonly random: Random;
  },
): Coordinate {
  const { forceSeconds: force, heightMinSeconds, random } = options;
  const { error, adjustment, height } = coordinate;
  const vec = coordinate.vec.slice();
  const gap = euclideanDistance(vec, other.vec);
  const isApart = gap > ZERO_THRESHOLD_SECONDS;
  const randomUnit = isApart ? undefined : randomDirection(vec.length, random);
  for (let i = 0; i < vec.length; i++) {
    const component = vec[i] as number;
    const unit = randomUnit?.[i] ??
      (component - (other.vec[i] as number)) * (1 / gap);
    vec[i] = component + unit * force;
  }
  if (!isApart) return { vec, error, adjustment, height };
  const raised = (height + other.height) * force / gap + height;
  return { vec, error, adjustment, height: Math.max(raised, heightMinSeconds) };
}

/** Returns a random unit vector. */
function randomDirection(dimensions: number, random: Random): number[] {
  const vec = Array.from({ length: dimensions }, () => random.fraction() - 0.5);
  const length = euclideanDistance(vec, vec.map(() => 0));
  const hasLength = length > ZERO_THRESHOLD_SECONDS;
  return vec.map((component, i) =>
    hasLength ? component * (1 / length) : Number(i === 0)
  );
}

function euclideanDistance(a: readonly number[], b: readonly number[]): number {
  assert(a.length === b.length, "vectors have the same dimensions");
  let sum = 0;
  for (let i = 0; i < a.length; i++) {
    const component = (a[i] as number) - (b[i] as number);
    sum += component * component;
  }
  return Math.sqrt(sum);
}
