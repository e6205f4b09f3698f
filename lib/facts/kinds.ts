/**
 * The kinds of facts that a node records about members for `serf why`, and what their fields mean.
 *
 * A fact is an observation, never a conclusion; `lib/parts/why` draws the conclusions. Routine
 * events, such as an answered ping, are not recorded.
 */

/**
 * `who` is the member that the fact is about, ourselves included. `other` and `value`
 * are given where a kind has them; otherwise they are empty and 0.
 *
 * The numbers are sent to other members (`observations.ts`), so add new kinds only at the end.
 */
export const FactKind = {
  /** This node has started. `value`: 1 if it has state from a previous run, else 0. */
  started: 0,
  /** Our timers fired `value` ms late, because the process was paused or overloaded. */
  late: 1,
  /** A ping was not answered within `value` ms. */
  unanswered: 2,
  /** The answer came after `value` ms, much later than usual. */
  answeredLate: 3,
  /** Only an indirect ping was answered, after `value` ms. */
  answeredAround: 4,
  /** Only a ping over a stream was answered. */
  answeredByStream: 5,
  /** A probe got no ack at all. `value`: how many members sent a nack. */
  silent: 6,
  /** The machine of the member refused a connection. */
  refused: 7,
  /** A connection was accepted while the member did not answer pings. */
  connected: 8,
  /** A connection was neither accepted nor refused. */
  undialable: 9,
  /** A connection broke. */
  broken: 10,
  /** `other` suspected the member. */
  accused: 11,
  /** The member refuted a suspicion. If the member is this node, `other` is the accuser. */
  refuted: 12,
  /** The member was declared dead by `other`. */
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
  /** An operator forced the member to leave through this node. `value`: 1 if it was pruned. */
  forced: 20,
  /**
   * The member pinged us while it did not answer our pings. `other`: the source IP address, if that
   * is not the address that the member announces.
   */
  heard: 21,
  /** The same answer arrived twice. */
  repeated: 22,
  /** Input from the address `other` has another label. */
  labelDiffers: 23,
  /** The system dropped packets that were sent to us, because we did not read them. */
  missed: 24,
  /** The machine of a suspect answered none of our pings and dials, so it gets no traffic. */
  unreachable: 25,
} as const;

/**
 * The name of a kind of fact, as it appears in output.
 *
 * @internal
 */
export type FactName = keyof typeof FactKind;
/**
 * The number of a kind of fact, as it is stored and sent.
 *
 * @internal
 */
export type FactKind = typeof FactKind[FactName];

const NAMES = Object.keys(FactKind) as FactName[];

/** The name of a kind; `undefined` for a number that no kind has. */
export function factName(kind: number): FactName | undefined {
  return NAMES[kind];
}
