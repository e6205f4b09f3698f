/**
 * The kinds of facts that a node notes about the members, and what their fields mean.
 *
 * A fact says what this node saw, never what it concludes; `lib/parts/why` concludes. What
 * happens all the time, such as an answered ping, is no fact.
 */

/**
 * `who` is the member that the fact is about, ourselves included. `other` and `value`
 * are given where a kind has them; otherwise they are empty and 0.
 *
 * The numbers are on the wire (`testimony.ts`). New kinds come last.
 */
export const FactKind = {
  /** We have started. `value`: 1 if we remember an earlier life, else 0. */
  started: 0,
  /** Our work was overdue: the process or the clock stood still for `value` ms. */
  late: 1,
  /** A ping was not answered within `value` ms. */
  unanswered: 2,
  /** The answer came after `value` ms, much later than usual. */
  answeredLate: 3,
  /** Only pings through other members were answered, after `value` ms. */
  answeredAround: 4,
  /** Only a ping over a stream was answered. */
  answeredByStream: 5,
  /** Neither we nor others got an answer. `value`: the members that said so. */
  silent: 6,
  /** The machine of the member refused a connection. */
  refused: 7,
  /** A connection was accepted while the member did not answer pings. */
  connected: 8,
  /** A connection was neither accepted nor refused. */
  undialable: 9,
  /** A connection broke. */
  broken: 10,
  /** The member was accused of being dead by `other`. `value`: its incarnation. */
  accused: 11,
  /** The member proved that it lives. About ourselves: `other` had accused us. */
  refuted: 12,
  /** The member was called dead by `other`. */
  failed: 13,
  /** The member announced that it leaves. */
  left: 14,
  /** The member is new, or came back. `value`: its incarnation. */
  joined: 15,
  /** The member has the new address `other`. */
  moved: 16,
  /** Another node claims the name, at the address `other`. */
  claimed: 17,
  /** Unreadable input from the address `other`: the keys differ. */
  keyDiffers: 18,
  /** `other` has changed our keys. `value`: 0 installed, 1 used, 2 removed one. */
  keysChanged: 19,
  /** An operator here forced the member out. `value`: 1 if it was to be forgotten. */
  forced: 20,
  /**
   * The member reached us while it did not answer us. `other`: the IP address from which it did,
   * if it announces another one.
   */
  heard: 21,
  /** The same answer arrived twice. */
  repeated: 22,
  /** Input from the address `other` has another label. */
  labelDiffers: 23,
  /** The system dropped packets that were sent to us, because we did not read them. */
  missed: 24,
  /** The machine of the member answered neither us nor our witnesses, not even a dial. */
  unreachable: 25,
} as const;

/** What happened, as people and programs see it. */
export type FactName = keyof typeof FactKind;
/** The same as a number. */
export type FactKind = typeof FactKind[FactName];

const NAMES = Object.keys(FactKind) as FactName[];

/** The name of a kind; `undefined` for a number that no kind has. */
export function factName(kind: number): FactName | undefined {
  return NAMES[kind];
}
