/**
 * The age clock, by which user events age: `nowMs` plus any sleep of the machine that `nowMs` has
 * not counted (`lib/system/sleep_meter.ts`). Timers stay on `nowMs`, or a node would reap all its
 * peers when it wakes from a long sleep.
 */

/** A number at run time, but the compiler lets you compare it only with another `AgeInstant`. */
export type AgeInstant = { readonly clock: "age" };

/** The age of an event, if it is known: the time that its holders were awake, and asleep. */
export interface Age {
  readonly ageMs?: number | undefined;
  readonly sleptMs?: number | undefined;
}

/** @param ms a reading of the age clock, which includes the sleep */
export function ageInstant(ms: number): AgeInstant {
  return ms as unknown as AgeInstant;
}

export function plusMs(instant: AgeInstant, ms: number): AgeInstant {
  return ageInstant(Number(instant) + ms);
}

export function elapsedMs(from: AgeInstant, to: AgeInstant): number {
  return Number(to) - Number(from);
}
