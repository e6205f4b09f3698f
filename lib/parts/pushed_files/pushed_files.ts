/**
 * The files that `serf config push` has brought to this member. Users call them configs;
 * the settings of the agent are in `agent/config/`.
 *
 *     event of a push ──┐
 *                       ├──▶ newer than ours? ──▶ fetch ──▶ keep, tell plug-ins
 *     table of another ─┘
 *     member, every 30 s
 *
 * The event makes a push fast. The tables make it certain: they bring what a member has
 * missed, because it was away, cut off, or not yet started.
 *
 * A member can also try a version before it is pushed to all (`lib/parts/rollout/rollout.ts`). Its
 * plug-ins then use that one, and the tables do not have it. So a member that restarts
 * is back at what the others have.
 */

import { errorDetails } from "../../kit/error_details.ts";
import {
  encodeKeptTable,
  encodePushedTable,
  isNewer,
  type Push,
  PushedTable,
  type PushedVersion,
  pushesOf,
} from "./pushed_table.ts";
import type { Random } from "../../kit/random.ts";
import type { FileStore } from "./store.ts";
import type { FetchResult, WantedFile } from "./fetcher.ts";
import { FORMAT_FIELDS } from "../../net/disk/stored_format.ts";
import { pause, wallMs } from "../../net/clock.ts";
import { systemErrorText } from "../../net/system_error.ts";
import { shortList } from "../../kit/visible.ts";
import type {
  PushedFile,
  PushedFiles,
  PushedSubscription,
} from "../plugins/plugin.ts";
import { PUSHED_BYTES_MAX, PUSHED_FILES_MAX } from "./limits.ts";
import { Subscribers } from "./subscribers.ts";
import type { PushedStatus } from "./pushed_status.ts";

/** Time between two looks at the table of another member, ms. */
const COMPARE_EVERY_MS = 30_000;
/** The same until the first one has answered. */
const FIRST_COMPARE_EVERY_MS = 1_000;
/** Time between two looks at what plug-ins say about a version on trial, ms. */
const OUTCOME_EVERY_MS = 100;

/**
 * A push that is further ahead of our clock does not count, ms. Otherwise a single one
 * with the last time of all would make every later push without effect. Our own clock may
 * have been wrong, so one that we keep gives way to every push that counts.
 */
const AHEAD_MS_MAX = 86_400_000;

function isFromFuture({ pushedMs }: PushedVersion): boolean {
  return pushedMs > wallMs() + AHEAD_MS_MAX;
}

/** What became of a version: its content is here, was not to be had, or is not needed. */
type Learned = "here" | "lost" | "older";

export interface PushedFileKeeperOptions {
  readonly store: FileStore;
  readonly random: Random;
  fetch(wanted: WantedFile): Promise<FetchResult>;
  /** The table of some other member, and its name; `undefined` without an answer. */
  fetchPeerTable(): Promise<
    | { readonly from: string; readonly versions: readonly PushedVersion[] }
    | undefined
  >;
  log(level: "DEBUG" | "INFO" | "WARN", text: string): void;
}

export class PushedFileKeeper implements PushedFiles {
  readonly #options: PushedFileKeeperOptions;
  /** The newest versions that we have heard of. */
  readonly #known = new PushedTable();
  /** The newest versions whose content is here. */
  readonly #stored = new PushedTable();
  /** Versions that only this member uses, by name. */
  readonly #trials = new Map<string, PushedVersion>();
  /**
   * The version that was tried last. If the command was killed, another one can still push
   * it. A cluster tries one version at a time.
   */
  #lastTrial: PushedVersion | undefined;
  readonly #subscribers = new Subscribers();
  /** For configs that a plug-in used and that had to go: the config that took their room. */
  readonly #displacedBy = new Map<string, string>();
  readonly #fetchErrors = new Map<string, string>();
  readonly #closing = new AbortController();
  /** Fulfilled when the table was written, or could not be. */
  #saved: Promise<void> = Promise.resolve();
  /** Whether the table on disk is older than ours. */
  #isSavePending = false;

  constructor(options: PushedFileKeeperOptions) {
    this.#options = options;
  }

  /** Reads the table on disk, as `readReplicated`. */
  async load(warn: (text: string) => void): Promise<void> {
    const { store } = this.#options;
    for (const version of await store.readPushedTable(warn)) {
      this.#known.put(version);
      if (store.has(version.sha256)) this.#stored.put(version);
    }
  }

  /** Compares the table with those of others, until the agent ends. */
  async start(): Promise<void> {
    let everyMs = FIRST_COMPARE_EVERY_MS;
    // Members that started together must not all ask together.
    const waitMs = () => everyMs * (0.5 + this.#options.random.fraction());
    while (await pause(waitMs(), this.closeSignal)) {
      if (await this.#compare()) everyMs = COMPARE_EVERY_MS;
    }
  }

  get closeSignal(): AbortSignal {
    return this.#closing.signal;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#saved;
  }

  needsFile(sha256: string): boolean {
    return this.#stored.hasFile(sha256) || this.#known.hasFile(sha256) ||
      this.#lastTrial?.sha256 === sha256 ||
      [...this.#trials.values()].some((trial) => trial.sha256 === sha256);
  }

  /** The versions of a config that are remembered, the newest first. */
  versionsOf(name: string): readonly Push[] {
    const newest = this.#stored.get(name);
    return newest === undefined ? [] : pushesOf(newest);
  }

  /** A version whose content clients may read: a remembered one, or the last on trial. */
  readableVersion(name: string, sha256: string): Push | undefined {
    const trial = this.#lastTrial?.name === name ? [this.#lastTrial] : [];
    return [...this.versionsOf(name), ...trial]
      .find((each) => each.sha256 === sha256);
  }

  /** What is here, as other members get it. */
  get table(): string {
    return encodePushedTable(this.#stored.all());
  }

  /** The digests of the versions that are here, by name. */
  digests(): ReadonlyMap<string, string> {
    return new Map(
      this.#stored.all().map(({ name, sha256 }) => [name, sha256]),
    );
  }

  pushTime(name: string): number {
    this.#dropIfFromFuture(name);
    return this.#known.pushTime(name, wallMs());
  }

  /**
   * Refuses a push for which the members would forget another config.
   *
   * @param mayDisplace the configs that the operator gives up
   * @param theirs what other members have; we may have joined only just now
   * @throws {Error} with the text for the user
   */
  checkCapacity(
    version: PushedVersion,
    mayDisplace: readonly string[],
    theirs: readonly PushedVersion[] = [],
  ): void {
    const table = new PushedTable();
    for (
      const each of [...this.#stored.all(), ...this.#known.all(), ...theirs]
    ) {
      if (!isFromFuture(each)) table.put(each);
    }
    const displaced = table.displacedBy(version).sort();
    if (displaced.every((name) => mayDisplace.includes(name))) return;
    const limits = `${PUSHED_FILES_MAX} configs with ${
      PUSHED_BYTES_MAX / 1_048_576
    } MiB together`;
    throw new Error(
      `There is no room for '${version.name}': members keep ${limits}, and would ` +
        `forget what was pushed longest ago: ${
          shortList(displaced)
        }. To allow that, ` +
        `add -displace=${displaced.join(",")}`,
    );
  }

  /** Forgets a push that no other member takes. The next comparison brings theirs. */
  withdraw(version: PushedVersion): void {
    this.#known.remove(version);
    this.#stored.remove(version);
    this.#save();
  }

  async learn(
    version: PushedVersion,
    holders: readonly string[],
  ): Promise<Learned> {
    const { name, sha256 } = version;
    const { fetch, log } = this.#options;
    if (isFromFuture(version)) {
      const text = `Config ${name} is ignored: it comes from the future`;
      log("DEBUG", `agent: ${text}`);
      return "older";
    }
    this.#dropIfFromFuture(name);
    this.#known.put(version);
    const isNewest = () => this.#known.get(name)?.sha256 === sha256;
    if (!isNewest()) return "older";
    const { isStored, problem } = await fetch({ ...version, holders });
    if (!isStored) {
      if (isNewest() && problem) this.#fetchErrors.set(name, problem);
      // Makes room for older versions.
      this.#known.remove(version);
      const here = this.#stored.get(name);
      if (here !== undefined) this.#known.put(here);
      return "lost";
    }
    if (!isNewest()) return "older";
    this.#fetchErrors.delete(name);
    const displaced = this.#stored.displacedBy(version);
    if (!this.#stored.put(version)) return "here";
    this.#displacedBy.delete(name);
    for (const gone of displaced) this.#onDisplaced(gone, name);
    log("INFO", `agent: Config ${name} is now ${sha256.slice(0, 12)}`);
    this.#save();
    const trial = this.#trials.get(name);
    this.#trials.delete(name);
    // Plug-ins have it already after a trial, and would only reload their programs.
    if (trial?.sha256 !== sha256) this.#subscribers.wake(name);
    return "here";
  }

  /**
   * Has the plug-ins use a version that is not pushed yet, until the next push or `endTrial`.
   *
   * @param stopSignal ends the wait for them
   * @returns why one of them does not use it; `undefined` if all do, or if there are none
   */
  async tryOut(
    version: PushedVersion,
    holders: readonly string[],
    stopSignal: AbortSignal,
  ): Promise<string | undefined> {
    const { name, sha256 } = version;
    const found = await this.#options.fetch({ ...version, holders });
    if (!found.isStored) {
      return found.problem ?? "no member could send the file";
    }
    const newest = this.#known.get(name);
    if (newest !== undefined && isNewer(newest, version)) {
      return `${newest.sha256.slice(0, 12)} was pushed later`;
    }
    this.#trials.set(name, version);
    this.#lastTrial = version;
    this.#subscribers.wake(name);
    const signal = AbortSignal.any([stopSignal, this.closeSignal]);
    while (true) {
      const use = this.#subscribers.useOf(name, sha256);
      if (use.is === "refused") return use.problem;
      if (use.is !== "pending") return undefined;
      if (this.#trials.get(name) !== version) return "another push ended it";
      if (!await pause(OUTCOME_EVERY_MS, signal)) return "aborted";
    }
  }

  /**
   * Goes back to the version that all members have, unless this one was pushed.
   *
   * @returns whether it went back
   */
  endTrial(version: PushedVersion): boolean {
    const { name, sha256 } = version;
    if (this.#trials.get(name) !== version) return false;
    this.#trials.delete(name);
    const text = `agent: Config ${name} is no longer ${sha256.slice(0, 12)}`;
    this.#options.log("INFO", `${text}, which was not pushed to all members`);
    this.#subscribers.wake(name);
    return true;
  }

  hasPlugin(name: string): boolean {
    return this.#subscribers.has(name);
  }

  async read(name: string): Promise<PushedFile | undefined> {
    const version = this.#trials.get(name) ?? this.#stored.get(name);
    if (version === undefined) return undefined;
    const { sha256 } = version;
    const { store } = this.#options;
    const content = await store.read(sha256);
    if (content !== undefined) return { sha256, content };
    // If it is gone from the disk, the next comparison brings it again.
    if (!store.has(sha256)) this.#stored.remove(version);
    return undefined;
  }

  absenceText(name: string): string {
    if (this.#trials.has(name) || this.#stored.get(name) !== undefined) {
      return `Cannot read the agent's copy of '${name}'`;
    }
    const problem = this.#fetchErrors.get(name);
    if (problem !== undefined) return `Cannot fetch '${name}': ${problem}`;
    if (this.#known.get(name) !== undefined) {
      return `Waits for another member to send '${name}'`;
    }
    const displacer = this.#displacedBy.get(name);
    const names = this.#stored.all().map((each) => each.name);
    const awaited = displacer === undefined
      ? `Waits for a first version of '${name}'`
      : `Waits for a new push of '${name}', which was forgotten to make room for ` +
        `'${displacer}'. The file stays as it is`;
    return names.length === 0
      ? `${awaited}; no config is known here`
      : `${awaited}; known are: ${shortList(names)}`;
  }

  subscribe(name: string, listener: () => void): PushedSubscription {
    return this.#subscribers.add(name, listener);
  }

  /** As `statusOf`, after a look whether the file is still on the disk. */
  async statusOnDisk(name: string): Promise<PushedStatus> {
    const here = this.#stored.get(name);
    if (here !== undefined) {
      const { store } = this.#options;
      (await store.openFile(here.sha256))?.close();
      // The next comparison brings it again.
      if (!store.has(here.sha256)) this.#stored.remove(here);
    }
    return this.statusOf(name);
  }

  statusOf(name: string): PushedStatus {
    const known = this.#known.get(name);
    const trial = this.#trials.get(name);
    const here = trial ?? this.#stored.get(name);
    const version = {
      ...(here && { sha256: here.sha256, pushedMs: here.pushedMs }),
      isTrial: trial !== undefined,
    };
    const missing = this.#fetchErrors.get(name);
    const isBehind = known !== undefined && known.sha256 !== here?.sha256;
    if (trial === undefined && (isBehind || missing !== undefined)) {
      const problem = missing === undefined ? {} : { problem: missing };
      return { state: "fetching", ...version, ...problem };
    }
    if (here === undefined) return { state: "none", ...version };
    const use = this.#subscribers.useOf(name, here.sha256);
    switch (use.is) {
      case "used":
        return { state: "used", ...version };
      case "refused":
        return { state: "refused", ...version, problem: use.problem };
      case "pending":
      case "unwanted":
        return { state: "kept", ...version, hasPlugin: use.is === "pending" };
    }
  }

  #onDisplaced(name: string, by: string): void {
    const text = `Config ${name} is forgotten to make room for ${by}`;
    this.#options.log("WARN", `agent: ${text}`);
    if (this.hasPlugin(name)) this.#displacedBy.set(name, by);
    this.#subscribers.wake(name);
  }

  /** Forgets the version that we have, if it does not count. */
  #dropIfFromFuture(name: string): void {
    for (const table of [this.#known, this.#stored]) {
      const version = table.get(name);
      if (version !== undefined && isFromFuture(version)) table.remove(version);
    }
  }

  /** If it fails, the next comparison with another member tries again. */
  #save(): void {
    const { store, log } = this.#options;
    const save = async () => {
      this.#isSavePending = true;
      const table = encodeKeptTable(this.#stored.all(), FORMAT_FIELDS);
      await store.writePushedTable(table);
      this.#isSavePending = false;
    };
    this.#saved = this.#saved.then(save).catch(
      (error) =>
        log("WARN", `agent: Cannot save configs: ${systemErrorText(error)}`),
    );
  }

  /** @returns whether another member has answered */
  async #compare(): Promise<boolean> {
    if (this.#isSavePending) this.#save();
    const table = await this.#options.fetchPeerTable();
    for (const version of table?.versions ?? []) {
      const here = this.#stored.get(version.name);
      const isKept = here !== undefined && !isFromFuture(here);
      if (isKept && !isNewer(version, here)) {
        this.#fetchErrors.delete(version.name);
        // It may know earlier versions that we do not.
        this.#stored.put(version);
      } else {
        this.learn(version, [table?.from ?? ""]).catch((error) =>
          this.#options.log(
            "WARN",
            `agent: Cannot fetch config ${version.name}: ${
              errorDetails(error)
            }`,
          )
        );
      }
    }
    return table !== undefined;
  }
}
