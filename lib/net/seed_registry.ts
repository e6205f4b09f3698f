/**
 * Resolves the seeds of a node to addresses, and keeps these up to date. A seed is an IP
 * address, a host name, or a provider such as `srv:` or `file:`.
 *
 *     look up ──addresses──▶ keep these; again after the interval
 *        ▲└──────failure───▶ keep the last ones; again after 1, 2, 4 ... s
 *        └─────────────────────────┘
 *
 * Host names and providers are looked up for as long as the node runs. Old addresses are replaced
 * only by an answer that has addresses, so none is lost while a name server is down. While the node
 * is alone, it repeats look-ups as often as after a failure, because other members may be starting.
 *
 * All members query the same server, so the load on it grows with the cluster. While a large
 * cluster is healthy, each member therefore skips most of its look-ups. An old answer may name
 * addresses that have been withdrawn since, so only the addresses of live members are kept from it.
 *
 * The node itself looks for members at these addresses (`serf/member/auto_join.ts`).
 */

import type { LogLevel } from "../kit/log.ts";
import { reportError } from "../platform/mod.ts";
import { withJitter } from "../serf/member/auto_join.ts";
import { seededRandom } from "../system/entropy.ts";
import { type Pause, pause } from "../system/clock.ts";
import {
  type Lookup,
  lookupHost,
  type ResolvedTarget,
  resolveJoinAddress,
} from "./resolve.ts";
import { schemeOf, shownReason, shownSeed } from "./seed_scheme.ts";

/** Wait after the first failure, and the longest one for a provider, ms. */
const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 5 * 60_000;
/** About this many members of a healthy cluster look up a seed in each interval. */
const LOOKUPS_PER_INTERVAL = 32;
/** Longest time between two look-ups in a healthy cluster, ms, unless the interval is longer. */
const HEALTHY_MS_MAX = 30 * 60_000;

/** The read-only view of a seed that the registry exposes. */
export type SeedStatus = Readonly<Seed>;

/** One configured seed, and the result of its latest look-up. */
class Seed {
  readonly isProvider: boolean;
  /** Unresolved addresses: the seed itself, or those that its provider returned. */
  addresses: readonly string[];
  targets: readonly ResolvedTarget[] = [];
  /** Why the latest look-up failed, wholly or in part; empty if it succeeded. */
  error = "";
  /** The warnings about the provider's answer that were logged last; empty if none. */
  lastWarnings = "";
  /** Whether the latest request to the provider failed. */
  isDown = false;
  /** Consecutive look-ups that failed or left the node alone. It sets the backoff. */
  misses = 0;
  /** While look-ups are being skipped, the targets that are live members; otherwise `undefined`. */
  liveTargets: readonly ResolvedTarget[] | undefined;

  constructor(readonly text: string) {
    this.isProvider = schemeOf(text) !== undefined;
    this.addresses = this.isProvider ? [] : [text];
  }
}

export interface SeedRegistryOptions {
  readonly seeds: Iterable<string>;
  /** Time between successful look-ups, ms. */
  readonly intervalMs: number;
  readonly defaultPort: number;
  /** Stops all look-ups. */
  readonly signal: AbortSignal;
  /**
   * Asks a provider for its addresses. It is required if any seed names a provider.
   *
   * @throws {Error} with the reason, if there are no addresses
   */
  askProvider?(
    seed: string,
    options: {
      readonly defaultPort: number;
      readonly signal: AbortSignal;
      /** Called with a warning about a suspicious entry in the answer. */
      warn(text: string): void;
    },
  ): Promise<readonly string[]>;
  /** Whether the node knows no other live member. */
  isAlone(): boolean;
  /**
   * The addresses of all live members as `ip:port`; none while expected members are missing.
   * Without it, seeds are looked up in every interval.
   */
  healthyAddresses?(): ReadonlySet<string>;
  /** Called when `targets` may have changed. */
  onAnswer(): void;
  log(level: LogLevel, text: string): void;
  /** For tests. */
  readonly pause?: Pause;
}

export class SeedRegistry {
  readonly #seeds: readonly Seed[];
  /** Fulfilled when each provider has answered or failed once. */
  readonly ready: Promise<unknown>;
  /** Fulfilled when each seed has been looked up once. */
  readonly complete: Promise<unknown>;
  readonly #options: SeedRegistryOptions;
  readonly #random = seededRandom();

  constructor(options: SeedRegistryOptions) {
    this.#options = options;
    this.#seeds = [...new Set(options.seeds)].map((text) => new Seed(text));
    const lookups = this.#seeds.map((seed) => this.#refresh(seed));
    this.ready = Promise.all(
      lookups.filter((_, i) => this.#seeds[i]?.isProvider),
    );
    this.complete = Promise.all(lookups);
  }

  get seeds(): readonly SeedStatus[] {
    return this.#seeds;
  }

  /** The addresses at which the node should look for members. */
  get targets(): ResolvedTarget[] {
    return this.#seeds.flatMap((seed) => seed.liveTargets ?? seed.targets);
  }

  /** Whether a seed has no address so far. */
  get isIncomplete(): boolean {
    return this.#seeds.some(({ targets }) => targets.length === 0);
  }

  /**
   * The addresses that some of the seeds stand for, as users write them.
   *
   * @param max the maximum number of addresses from providers, chosen at random; all by default
   */
  addressesOf(texts: readonly string[], max = Infinity): string[] {
    // An address that is given twice is also joined twice, as in HashiCorp's Serf.
    const fixed = texts.filter((text) => schemeOf(text) === undefined);
    const provided = this.#seeds
      .filter(({ text, isProvider }) => isProvider && texts.includes(text))
      .flatMap(({ addresses }) => addresses);
    if (provided.length > max) this.#random.shuffle(provided);
    const others = new Set(provided.slice(0, max));
    for (const text of fixed) others.delete(text);
    return [...fixed, ...others];
  }

  /** Looks a seed up now, and schedules the next look-up unless the seed is a fixed IP address. */
  async #refresh(seed: Seed): Promise<void> {
    const { intervalMs, signal } = this.#options;
    if (seed.isProvider) await this.#queryProvider(seed);
    const canChange = await this.#resolve(seed) || seed.isProvider;
    if (signal.aborted) return;
    seed.liveTargets = undefined;
    this.#options.onAnswer();
    if (!canChange) return;
    const isEnough = seed.error === "" && !this.#options.isAlone();
    const longestMs = seed.isDown ? RETRY_MS_MAX : intervalMs;
    const retryMs = RETRY_MS_MIN * 2 ** Math.min(seed.misses, 30);
    seed.misses = isEnough ? 0 : seed.misses + 1;
    const waitMs = isEnough ? intervalMs : Math.min(retryMs, longestMs);
    this.#scheduleRefresh(seed, waitMs).catch(reportError);
  }

  /** Looks a seed up after a wait, or after several of them while the cluster is healthy. */
  async #scheduleRefresh(seed: Seed, waitMs: number): Promise<void> {
    const { healthyAddresses, signal, pause: wait = pause } = this.#options;
    // Members that start together must not all repeat the look-up in the same interval.
    const share = withJitter(1, this.#random);
    for (let turn = 1;; turn++) {
      if (!await wait(withJitter(waitMs, this.#random), signal)) return;
      const alive = healthyAddresses?.() ?? new Set();
      const live = seed.targets.filter(({ address }) => alive.has(address));
      // If most of its addresses have no member, we may be in the smaller partition of a split
      // cluster.
      const isHealthy = seed.error === "" &&
        live.length > seed.targets.length / 2;
      const turns = Math.min(
        share * alive.size / LOOKUPS_PER_INTERVAL,
        HEALTHY_MS_MAX / waitMs,
      );
      if (!isHealthy || turn + 1 > turns) return this.#refresh(seed);
      seed.liveTargets = live;
      this.#options.onAnswer();
    }
  }

  /** Asks the seed's provider. After a failure, the seed keeps its old addresses. */
  async #queryProvider(seed: Seed): Promise<void> {
    const { askProvider, defaultPort, signal, log } = this.#options;
    const shown = shownSeed(seed.text);
    const wasDown = seed.isDown;
    const warnings: string[] = [];
    const warn = (text: string) => void warnings.push(text);
    try {
      const options = { defaultPort, signal, warn };
      seed.addresses = await askProvider?.(seed.text, options) ?? [];
      seed.isDown = false;
      seed.error = "";
      if (wasDown) log("INFO", `agent: '${shown}' returns seeds again`);
      // Warn only of changes, here and below, because repeated lines would flood the log.
      const text = warnings.join("; ");
      if (text !== "" && text !== seed.lastWarnings) {
        log("WARN", `agent: Seeds from '${shown}': ${text}`);
      }
      seed.lastWarnings = text;
    } catch (error) {
      if (signal.aborted) return;
      seed.isDown = true;
      seed.error = (error as Error).message;
      const reasons = [seed.error, ...warnings].join("; ");
      log(
        wasDown ? "DEBUG" : "WARN",
        `agent: No seeds from '${shown}': ${reasons}; ` +
          `keeping ${seed.addresses.length} addresses and asking again`,
      );
    }
  }

  /**
   * Resolves the seed's addresses. If none resolves, the seed keeps its old targets.
   *
   * @returns whether a name was looked up, which may have other addresses later
   */
  async #resolve(seed: Seed): Promise<boolean> {
    let hasNames = false;
    const lookup: Lookup = (host) => {
      hasNames = true;
      return lookupHost(host);
    };
    const errors = new Set(seed.isDown ? [seed.error] : []);
    const found = await Promise.all(seed.addresses.map(async (address) => {
      try {
        if (address.includes("://")) throw new SyntaxError("it is a URL");
        const { defaultPort } = this.#options;
        return await resolveJoinAddress(address, defaultPort, lookup);
      } catch (error) {
        errors.add(shownReason(address, error as Error));
        return [];
      }
    }));
    if (found.flat().length > 0) seed.targets = found.flat();
    seed.error = [...errors].join("; ");
    return hasNames;
  }
}
