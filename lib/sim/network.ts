/**
 * Decides what the simulated network does to each packet and each chunk of a
 * stream: how long it takes, whether it arrives, and whether it arrives twice.
 *
 * It decides and counts, but carries nothing: `driver.ts` carries packets and
 * `streams.ts` streams. Each sender has its own random source, and every
 * decision takes the same number of draws from it, even during a partition. So
 * switching off one class of faults does not change the draws for the others.
 */

import { Random } from "../kit/random.ts";
import {
  ALL_FAULTS,
  type CutClass,
  type FaultClass,
  type FaultCounts,
  type FaultMask,
  noFaultCounts,
} from "./faults.ts";
import { deriveSeed } from "./fingerprint.ts";

/** How the links behave. All are alike, except for a `PathMs`. Chances are in [0, 1]. */
export interface LinkProfile {
  readonly latencyMs: number;
  /** Added to the latency, uniform in [0, this), ms. */
  readonly jitterMs: number;
  /** Chance of a late packet, and its largest extra delay, ms. */
  readonly tailChance: number;
  readonly tailMs: number;
  /** Chance that a packet is lost. Lost chunks of streams are sent again. */
  readonly loss: number;
  readonly duplication: number;
  /** Chance that a packet is held back behind later ones, and for how long at most, ms. */
  readonly reordering: number;
  readonly reorderMs: number;
  /** Chance that a stream breaks within its first bytes. */
  readonly streamBreak: number;
  /** Streams arrive in chunks of 1 to this many bytes; 0 for whole writes. */
  readonly chunkBytesMax: number;
}

/** The shortest latency between two nodes, ms. It is called for each packet, so it may vary. */
export type PathMs = (from: number, to: number) => number;

/** A good local network without faults. */
export const LAN_LINK: LinkProfile = {
  latencyMs: 0.25,
  jitterMs: 0.5,
  tailChance: 0.01,
  tailMs: 10,
  loss: 0,
  duplication: 0,
  reordering: 0,
  reorderMs: 100,
  streamBreak: 0,
  chunkBytesMax: 0,
};

/**
 * A node that receives from all parts of a partitioned network.
 *
 * @internal
 */
export interface Bridge {
  readonly node: number;
  /** Whether all parts also receive from it. */
  readonly isHeard: boolean;
}

/** The extra loss on the link of one node, for sent and received packets; chances in [0, 1]. */
export interface Impairment {
  readonly sent: number;
  readonly received: number;
}

/** What happens to one packet. */
export interface Fate {
  /** 0 for a lost packet, 2 for a duplicated one. */
  copies: 0 | 1 | 2;
  delayMs: number;
  /** Delay of the second copy, ms. */
  secondDelayMs: number;
}

/** First wait before TCP sends a lost chunk again, ms. Source: RFC 6298, as in Linux. */
const RETRANSMIT_MS = 200;
/** The same for a SYN and its answer, when no round trip has been measured yet. */
const HANDSHAKE_RETRANSMIT_MS = 1_000;
/** A chunk that is lost this often in a row ends the stream. */
const RETRANSMITS_MAX = 8;
/** A stream that breaks does so within this many bytes. */
const BREAK_BYTES_MAX = 1_200;

/** The network between the nodes of a `Cluster`. */
export class Network {
  readonly counts: FaultCounts = noFaultCounts();
  readonly profile: LinkProfile;
  readonly #seed: number;
  readonly #mask: FaultMask;
  readonly #pathMs: PathMs;
  readonly #packetRandoms: Random[] = [];
  readonly #streamRandoms: Random[] = [];
  #groups: readonly number[] | undefined;
  #bridge: Bridge | undefined;
  #cutClass: CutClass = "partition";
  /** Blocked directions, as the text `from>to`. */
  readonly #blocked = new Set<string>();
  /** The same for directions in which new streams are refused, or `all`. */
  readonly #refused = new Set<string>();
  /** Nodes whose firewall rejects all inbound traffic. */
  readonly #firewalled = new Set<number>();
  /** Nodes whose machines have no address. */
  readonly #offline = new Set<number>();
  readonly #impaired = new Map<number, Impairment>();
  /** The present chances: those of the profile, or 0 for classes that are off. */
  #loss = 0;
  #duplication = 0;
  #reordering = 0;
  #streamBreak = 0;
  #tailChance = 0;
  readonly #fate: Fate = { copies: 1, delayMs: 0, secondDelayMs: 0 };

  constructor(options: {
    readonly seed: number;
    readonly profile?: Partial<LinkProfile>;
    readonly mask?: FaultMask;
    /** Replaces the latency of the profile. */
    readonly pathMs?: PathMs;
  }) {
    this.#seed = options.seed;
    this.profile = { ...LAN_LINK, ...options.profile };
    const { latencyMs } = this.profile;
    this.#pathMs = options.pathMs ?? (() => latencyMs);
    this.#mask = options.mask ?? ALL_FAULTS;
    this.setNoise(true);
  }

  /** Adds a node; indexes count from 0 in the order of the calls. */
  addNode(): void {
    const index = this.#packetRandoms.length;
    this.#packetRandoms.push(new Random(deriveSeed(this.#seed, index, 1)));
    this.#streamRandoms.push(new Random(deriveSeed(this.#seed, index, 2)));
  }

  // --- Faults ---------------------------------------------------------------

  /** Switches loss, duplication, reordering, late packets and stream breaks on or off. */
  setNoise(isOn: boolean): void {
    const { profile } = this;
    const chance = (fault: FaultClass, whenOn: number) =>
      isOn && this.#mask.has(fault) ? whenOn : 0;
    this.#tailChance = chance("tail", profile.tailChance);
    this.#loss = chance("loss", profile.loss);
    this.#duplication = chance("duplication", profile.duplication);
    this.#reordering = chance("reordering", profile.reordering);
    this.#streamBreak = chance("streamBreak", profile.streamBreak);
  }

  /** Cuts the network: a node reaches only nodes with the same number in `groups`. */
  partition(
    groups: readonly number[],
    options: { readonly bridge?: Bridge; readonly fault?: CutClass } = {},
  ): void {
    const { bridge, fault = "partition" } = options;
    if (!this.#mask.has(fault)) return;
    this.#groups = groups;
    this.#bridge = bridge;
    this.#cutClass = fault;
  }

  /** Drops everything in one direction between two nodes. */
  block(from: number, to: number): void {
    if (this.#mask.has("oneWay")) this.#blocked.add(`${from}>${to}`);
  }

  /** Refuses new streams in one direction, or all. Packets and open streams pass. */
  refuse(link?: { readonly from: number; readonly to: number }): void {
    if (!this.#mask.has("refusal")) return;
    this.#refused.add(link === undefined ? "all" : `${link.from}>${link.to}`);
  }

  /** Whether a new stream is refused on its way. */
  refuses(from: number, to: number): boolean {
    const refused = this.#refused;
    if (refused.size === 0) return false;
    return refused.has("all") || refused.has(`${from}>${to}`);
  }

  /** Ends all refusals of streams. */
  accept(): void {
    this.#refused.clear();
  }

  /** Enables or disables a firewall that rejects all packets to a node, including TCP packets. */
  setFirewall(node: number, isOn: boolean): void {
    if (isOn && this.#mask.has("firewall")) this.#firewalled.add(node);
    else this.#firewalled.delete(node);
  }

  /** Whether the firewall of a node rejects what arrives now, which is then counted. */
  meetsFirewall(node: number): boolean {
    if (!this.#firewalled.has(node)) return false;
    this.counts.firewall++;
    return true;
  }

  /** Adds packet loss to a node's link, or removes it if `loss` is `undefined`. */
  impair(node: number, loss: Impairment | undefined): void {
    if (!this.#mask.has("loss") || loss === undefined) {
      this.#impaired.delete(node);
    } else this.#impaired.set(node, loss);
  }

  /** Nothing reaches a machine without an address, and it sends nothing. `heal` does not end that. */
  setOffline(node: number, isOffline: boolean): void {
    if (!isOffline) this.#offline.delete(node);
    else if (this.#mask.has("addressLoss")) this.#offline.add(node);
  }

  isOffline(node: number): boolean {
    return this.#offline.size > 0 && this.#offline.has(node);
  }

  /** Ends all partitions and blocks. */
  heal(): void {
    this.#groups = undefined;
    this.#blocked.clear();
  }

  /** Whether packets from `from` to `to` are all lost to a partition or a firewall. */
  isCut(from: number, to: number): boolean {
    return this.#isPartitioned(from, to) || this.#isBlocked(from, to) ||
      this.#firewalled.has(to) ||
      this.#lacksAddress(from, to);
  }

  /** Whether two nodes can send to each other, as far as cuts are concerned. */
  isLinked(a: number, b: number): boolean {
    return !this.isCut(a, b) && !this.isCut(b, a);
  }

  #isPartitioned(from: number, to: number): boolean {
    const groups = this.#groups;
    if (groups === undefined || groups[from] === groups[to]) return false;
    const bridge = this.#bridge;
    if (bridge === undefined) return true;
    return to !== bridge.node && !(from === bridge.node && bridge.isHeard);
  }

  #lacksAddress(from: number, to: number): boolean {
    return from !== to && (this.isOffline(from) || this.isOffline(to));
  }

  #isBlocked(from: number, to: number): boolean {
    return this.#blocked.size > 0 && this.#blocked.has(`${from}>${to}`);
  }

  #lossOf(from: number, to: number): number {
    if (this.#impaired.size === 0) return this.#loss;
    const { sent = 0 } = this.#impaired.get(from) ?? {};
    const { received = 0 } = this.#impaired.get(to) ?? {};
    return 1 - (1 - this.#loss) * (1 - sent) * (1 - received);
  }

  // --- Decisions ------------------------------------------------------------

  /**
   * Decides about one packet. The next call overwrites the result.
   *
   * @internal
   */
  packetFate(from: number, to: number): Fate {
    const { reorderMs } = this.profile;
    const random = this.#packetRandoms[from] as Random;
    const isLost = random.chance(this.#lossOf(from, to));
    const isDoubled = random.chance(this.#duplication);
    const isHeldBack = random.chance(this.#reordering);
    const jitter = random.fraction();
    const tail = random.fraction();
    const spread = random.fraction();

    const { counts } = this;
    const fate = this.#fate;
    fate.copies = 0;
    if (this.#meetsCut(from, to) || this.meetsFirewall(to)) return fate;
    if (isLost) {
      counts.loss++;
      return fate;
    }
    let delayMs = this.#latencyMs(from, to, jitter, tail);
    if (isHeldBack) {
      counts.reordering++;
      delayMs += spread * reorderMs;
    }
    if (isDoubled) counts.duplication++;
    fate.copies = isDoubled ? 2 : 1;
    fate.delayMs = delayMs;
    fate.secondDelayMs = isDoubled ? delayMs + spread * reorderMs : 0;
    return fate;
  }

  /**
   * How long one chunk of a stream takes, ms. A lost chunk is sent again, each
   * time after a longer wait.
   *
   * @returns `undefined` if it never arrives
   */
  streamDelayMs(from: number, to: number): number | undefined {
    return this.#delayWithRetransmitsMs(from, to, RETRANSMIT_MS);
  }

  /** Like `streamDelayMs`, for a SYN or the answer to it. */
  handshakeDelayMs(from: number, to: number): number | undefined {
    return this.#delayWithRetransmitsMs(from, to, HANDSHAKE_RETRANSMIT_MS);
  }

  #delayWithRetransmitsMs(
    from: number,
    to: number,
    firstWaitMs: number,
  ): number | undefined {
    const random = this.#streamRandoms[from] as Random;
    const jitter = random.fraction();
    const tail = random.fraction();
    // One draw decides about all attempts: below loss² the chunk is lost twice.
    const lossDraw = random.fraction();
    if (this.#meetsCut(from, to)) return undefined;
    let delayMs = this.#latencyMs(from, to, jitter, tail);
    let waitMs = firstWaitMs;
    const loss = this.#lossOf(from, to);
    let chance = loss;
    for (let sent = 1; lossDraw < chance; sent++) {
      if (sent > RETRANSMITS_MAX) return undefined;
      delayMs += waitMs;
      waitMs *= 2;
      chance *= loss;
    }
    return delayMs;
  }

  /** Whether a partition keeps something from arriving, which is then counted. */
  #meetsCut(from: number, to: number): boolean {
    if (this.#isPartitioned(from, to)) this.counts[this.#cutClass]++;
    else if (this.#isBlocked(from, to)) this.counts.oneWay++;
    else if (this.#lacksAddress(from, to)) this.counts.addressLoss++;
    else return false;
    return true;
  }

  /** @param jitter a draw in [0, 1), as is `tail` */
  #latencyMs(from: number, to: number, jitter: number, tail: number): number {
    const { jitterMs, tailMs } = this.profile;
    const delayMs = this.#pathMs(from, to) + jitter * jitterMs;
    if (tail >= this.#tailChance) return delayMs;
    this.counts.tail++;
    return delayMs + tail / this.#tailChance * tailMs;
  }

  /** After how many bytes in both directions together a new stream breaks. */
  streamBreakBytes(from: number): number {
    const random = this.#streamRandoms[from] as Random;
    const breaks = random.chance(this.#streamBreak);
    const bytes = random.below(BREAK_BYTES_MAX);
    return breaks ? bytes : Number.POSITIVE_INFINITY;
  }

  /** Size of the next chunk of a stream when `length` bytes are left, at least 1. */
  chunkBytes(from: number, length: number): number {
    const { chunkBytesMax } = this.profile;
    const random = this.#streamRandoms[from] as Random;
    const drawn = random.fraction();
    if (chunkBytesMax === 0) return length;
    return Math.min(length, 1 + Math.floor(drawn * chunkBytesMax));
  }
}
