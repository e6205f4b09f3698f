/**
 * One cycle of a plug-in: makes the other program use the current members.
 *
 *     render ──equal to the file?──▶ candidate ──check──▶ rename ──apply──▶ verify
 *        │            │ yes              │ refused          │ refused         │ different
 *        ▼            ▼                  ▼                  ▼                 ▼
 *      failed    verify, else apply   old file stays,   old file restored,  failed
 *                                         failed            failed
 *
 * The candidate is the new content in a temporary file. The old content stays in a backup
 * (`backup.ts`) until the other program has accepted the new file. If the backup cannot be
 * restored, the error says so, and each later cycle tries again. With a staged push, the backup
 * stays until the version is pushed, and is restored if that is withdrawn.
 *
 * `apply` may restart a service, so it runs only for a change, and a start of the agent is none. A
 * mark on disk tells the next agent that a reload is still owed, and refusals are stored too
 * (`side_files.ts`).
 *
 * If `apply` fails without saying whether the file or a stopped program is the cause, the old file
 * is tried. If that works, the new file is refused. Otherwise the new file is put back, and the
 * program reads it when it starts.
 *
 * In the `live` mode, the running program gets the members first, and its file is written in the
 * background (`live_file.ts`). If the check refuses that file, the cycle goes on, and reports
 * the refusal separately.
 *
 * After a failure, the other program keeps its last configuration. Each cycle starts from the file
 * on disk and the full member list, so it also completes what an earlier cycle, or an agent that
 * was killed, left half done.
 *
 * `running.ts` and `schedule.ts` decide when cycles run.
 */

import type { ViewMember } from "../../views/member.ts";
import { equalBytes } from "../../kit/bytes.ts";
import { monotonicMs } from "../../net/clock.ts";
import { Backup } from "./backup.ts";
import { AccessError, installFile } from "./install_file.ts";
import { lineDiff } from "./line_diff.ts";
import { LiveFile } from "./live_file.ts";
import {
  contentFor,
  type FilePlugin,
  type LivePlugin,
  type Plugin,
  PluginError,
  type VerifyResult,
} from "./plugin.ts";
import { backoffMs } from "./schedule.ts";
import { digestOf, PendingMark, Refusals } from "./side_files.ts";
import {
  bytesOf,
  type FileContent,
  readTarget,
  readTargetBytes,
  removeTarget,
  runExclusive,
  type TargetOptions,
} from "./target_file.ts";

export interface CycleOutcome {
  /** Whether the other program has all members. */
  isDone: boolean;
  /** Whether `apply` was called, even if it failed. */
  hasApplied: boolean;
  /** The last result of `verify`; absent if the cycle did not get that far. */
  verifyResult?: VerifyResult;
  /**
   * Why the cycle failed. It is absent after a success, and while a background write is running.
   */
  error?: unknown;
  /** Set if the cycle failed because the file may not be written. */
  lacksAccess?: true;
  /**
   * Why the file of a live plug-in was not written. The running program may have the members
   * anyway.
   */
  fileError?: Error | undefined;
  /** A summary of the change of the file; absent if the file is unchanged. */
  diff?: readonly string[] | undefined;
  /** Set if the cycle has overwritten a change that somebody else made to the file. */
  hasUndoneEdit?: boolean | undefined;
}

export interface CycleOptions {
  /** Requests a cycle, because a write in the background has ended. */
  readonly onWriteEnd?: () => void;
  /** A directory of the agent that survives a restart, for the backup and the side files. */
  readonly stateDirectory?: string | undefined;
  /** The plug-in's options. Content that was refused with other options is tried again. */
  readonly options?: object;
}

/** The content of the file after and before a cycle. `undefined` means that there is no file. */
interface FileVersions {
  readonly text?: FileContent | undefined;
  readonly before?: FileContent | undefined;
}

/**
 * Content that could not be written, usually because the check refused it. A check may read the
 * program's whole configuration, so the same content is retried with a backoff.
 */
interface WriteFailure {
  readonly text: FileContent;
  readonly error: Error;
  /** How often it has failed. */
  readonly count: number;
  /** The end of the backoff on the monotonic clock, ms. */
  readonly untilMs: number;
}

/**
 * How often the user's reload of a restored file is tried while it fails. The backoff spreads this
 * over 30 s, because systemd refuses to start a unit for 10 s after it has crashed repeatedly.
 */
const RELOADS_MAX = 6;

export class Cycle {
  readonly #plugin: Plugin;
  /** The content of the file and the members after the last successful cycle. */
  #good:
    | { text: FileContent | undefined; members: readonly ViewMember[] }
    | undefined;
  /**
   * Whether the other program has read the current file. It is unknown after a start if the
   * previous agent had no place for a mark.
   */
  #phase: "unknown" | "changed" | "applied" = "unknown";
  #failure: WriteFailure | undefined;
  /** Absent unless the plug-in owns a whole file, and has a program that could refuse it. */
  readonly #backup: Backup | undefined;
  /** Present if there is a backup. */
  readonly #mark: PendingMark | undefined;
  /** Present if the plug-in limits its attempts. */
  readonly #refusals: Refusals | undefined;
  readonly #optionsText: string;
  /** Whether the side files of the previous agent have been read. */
  #hasRecovered = false;
  /** The attempts that remain for the reload of a restored file. */
  #reloadsLeft = 0;
  /** What the file contained when this plug-in last wrote it, or found it up to date. */
  #lastWritten: FileContent | undefined;
  /** The content that `apply` refused, for as long as it is in the file and must be rolled back. */
  #refused: FileVersions | undefined;
  /** Whether this plug-in wrote the file. If not, a copy is kept when it is first replaced. */
  #isOwnFile = false;
  /** The file of a live plug-in, from its first cycle on. */
  #liveFile: LiveFile | undefined;
  readonly #onWriteEnd: () => void;
  /** What a live plug-in has rendered last. */
  #rendered = "";
  /** The result of a background write that has ended since the last cycle. */
  #endedWrite: Pick<CycleOutcome, "diff" | "hasUndoneEdit"> | undefined;

  constructor(
    plugin: Plugin,
    { onWriteEnd = () => {}, stateDirectory, options = {} }: CycleOptions = {},
  ) {
    this.#plugin = plugin;
    this.#onWriteEnd = onWriteEnd;
    this.#optionsText = JSON.stringify(options);
    const ownsFile = plugin.mode === "ownFile" || plugin.mode === "pushedFile";
    if (!ownsFile || plugin.apply === undefined) return;
    const places = { file: plugin.file, stateDirectory };
    this.#backup = new Backup(places);
    this.#mark = new PendingMark(places);
    if (plugin.attemptsMax !== undefined) this.#refusals = new Refusals(places);
  }

  /** Whether the file has its last good content, and nothing that is staged or was refused. */
  get hasGoodFile(): boolean {
    return this.#backup?.isEmpty ?? false;
  }

  /** Waits for a write in the background. Never rejects. */
  async settled(): Promise<void> {
    await this.#liveFile?.settled();
  }

  /**
   * Runs one cycle. It never rejects; a failure is in the outcome. Calls must not overlap.
   *
   * @param options.isWoken whether the plug-in itself asked for this cycle. Content that the check refused
   * is then retried without waiting for the backoff
   * @param options.forgetsRefusals whether content that was rolled back gets new attempts
   */
  async run(
    members: readonly ViewMember[],
    { isWoken = false, forgetsRefusals = false } = {},
  ): Promise<CycleOutcome> {
    if (isWoken) this.#failure = undefined;
    const outcome: CycleOutcome = { isDone: false, hasApplied: false };
    const plugin = this.#plugin;
    try {
      if (!this.#hasRecovered) await this.#recover();
      if (forgetsRefusals) await this.#refusals?.clear();
      if (plugin.mode === "live") await this.#runLive(plugin, members, outcome);
      else await this.#run(members, outcome);
    } catch (error) {
      outcome.error = error;
      if (error instanceof AccessError) outcome.lacksAccess = true;
      await this.#rollBack(members, outcome);
    }
    try {
      await plugin.afterCycle?.(members);
    } catch (error) {
      outcome.error ??= error;
      outcome.isDone = false;
    }
    return outcome;
  }

  /** Finds out what the previous agent has left undone. */
  async #recover(): Promise<void> {
    const { file } = this.#plugin;
    if (file === undefined || this.#mark === undefined) return;
    const saved = await this.#backup?.read();
    // The file still equals its backup if the agent was killed during the check.
    const isReplaced = saved !== undefined &&
      !isSame(saved.content, await readTargetBytes(file));
    if (!isReplaced) await this.#backup?.discard();
    const isMarked = await this.#mark.load();
    if (isMarked) this.#reloadsLeft = RELOADS_MAX;
    if (isMarked || isReplaced) this.#phase = "changed";
    else if (isMarked === false) this.#phase = "applied";
    await this.#refusals?.load();
    this.#hasRecovered = true;
  }

  /**
   * After a failure, restores the file if it has refused content, and reloads the old one. Adds a
   * failure of the restore to the outcome.
   */
  async #rollBack(
    members: readonly ViewMember[],
    outcome: CycleOutcome,
  ): Promise<void> {
    const plugin = this.#plugin;
    if (plugin.mode === "noFile") return;
    const versions = this.#refused;
    if (versions === undefined) {
      // The reload after a restore has failed, or the previous agent was killed before it.
      if (this.#reloadsLeft > 0 && this.hasGoodFile) {
        await this.#reloadOld(members);
      }
      return;
    }
    const error = outcome.error as Error;
    const isDoubtful = mayBeRefusal(error);
    const isPushed = plugin.mode === "pushedFile";
    const isFirstAttempt = outcome.diff !== undefined;
    const recordRefusal = async () =>
      await this.#refusals?.add(
        await this.#keyOf(versions.text),
        error.message,
      );
    if (isDoubtful) this.#refused = undefined;
    // The user who pushed a file sees the refusal, and can push it again.
    const isFinal = isPushed && outcome.hasApplied && !isDoubtful;
    try {
      await runExclusive(plugin.file, async () => {
        const old = await this.#goodContent(plugin, versions.before);
        const isGood = isSame(old, versions.text);
        // The reload of a good file is retried, unless each retry would restart a running program.
        if (isFinal && (!isGood || hasLoaded(error))) await recordRefusal();
        if (isGood) return await this.#backup?.discard();
        // A program that is being started must not miss its only file.
        if (isDoubtful && old === undefined && !isFirstAttempt) return;
        await this.#restore(plugin, old);
        const worksWithOld = await this.#reloadOld(members);
        if (isDoubtful && !worksWithOld) {
          await this.#backup?.save(old);
          await this.#replace(plugin, versions.text ?? "");
          outcome.error = new PluginError(
            `${error.message}. The new file stays, because that fails with the old one too`,
            { cause: error },
          );
          return;
        }
        outcome.diff = undefined;
        // On a retry, the program may just have been started between the two reloads.
        if (worksWithOld && isFirstAttempt && !isFinal) await recordRefusal();
      });
      this.#refused = undefined;
    } catch (cause) {
      if (isDoubtful) return;
      outcome.error = new PluginError(
        "The refused file is still in place, because the old one cannot be restored: " +
          `${(cause as Error).message}. Why it was refused: ${error.message}`,
        { cause },
      );
    }
  }

  async #run(
    members: readonly ViewMember[],
    outcome: CycleOutcome,
  ): Promise<void> {
    const plugin = this.#plugin;
    const versions: FileVersions = plugin.mode === "noFile"
      ? {}
      : await runExclusive(plugin.file, () =>
        this.#write(plugin, members, outcome))
        .catch(async (error) => {
          await this.#noteWithdrawnFile();
          throw error;
        });
    const { text, before } = versions;
    if (!isSame(text, before)) {
      outcome.diff = lineDiff(before, text);
      this.#phase = "changed";
      this.#refused = undefined;
    }
    this.#reloadsLeft = 0;
    try {
      await this.#applyAndVerify(members, outcome);
    } catch (error) {
      if (isRefusal(error) || mayBeRefusal(error)) this.#refused ??= versions;
      throw error;
    }
    await this.#mark?.clear();
    this.#refused = undefined;
    outcome.isDone = true;
    if (plugin.mode === "pushedFile" && plugin.isStaged()) return;
    this.#good = { text, members };
    await this.#backup?.discard();
    await this.#refusals?.clear();
  }

  /**
   * Gives the members to the running program, and starts a background write if the file differs.
   * The outcome is done only when both have the members, or when the file has been refused.
   */
  async #runLive(
    plugin: LivePlugin,
    members: readonly ViewMember[],
    outcome: CycleOutcome,
  ): Promise<void> {
    const file = this.#liveFile ??= new LiveFile(plugin.file);
    await plugin.prepare?.(await file.read());
    // A background write may have ended meanwhile, so the file is read again.
    const before = await file.read();
    const ended = this.#endedWrite;
    this.#endedWrite = undefined;
    Object.assign(outcome, ended);
    const text = plugin.render(members, before);
    if (text === before) this.#lastWritten = text;
    if (text !== this.#rendered) this.#phase = "changed";
    this.#rendered = text;
    const failure = this.#failureOf(text);
    if (text !== before) outcome.fileError = this.#failure?.error;
    const isDue = text !== before && monotonicMs() >= (failure?.untilMs ?? 0);
    if (isDue && !file.isWriting) this.#startWrite(plugin, file);
    // Refused content is retried, but the outcome does not wait for the retry.
    const waitsForFile = file.isWriting && failure === undefined;
    try {
      await this.#applyAndVerify(members, outcome);
    } catch (error) {
      // The error may advise a reload of the program, which is useless before the file is written.
      // So it is suppressed, for at most one write.
      if (!waitsForFile || ended !== undefined) throw error;
    }
    outcome.isDone = !waitsForFile;
  }

  #startWrite(plugin: LivePlugin, file: LiveFile): void {
    let text = this.#rendered;
    let diff: readonly string[] | undefined;
    let hasUndoneEdit: boolean | undefined;
    file.startWrite(async (before) => {
      // While this write waited for its turn, the members or other blocks may have changed.
      text = plugin.renderAgain(before);
      if (text === before) return text;
      hasUndoneEdit = await this.#replaceChecked(plugin, text, before);
      diff = lineDiff(before, text);
      return text;
    }, (error) => {
      if (error !== undefined) this.#recordFailure(text, error as Error);
      this.#endedWrite = { diff, hasUndoneEdit };
      this.#onWriteEnd();
    });
  }

  /** Calls `apply` unless the other program already has the members, and verifies the result. */
  async #applyAndVerify(
    members: readonly ViewMember[],
    outcome: CycleOutcome,
  ): Promise<void> {
    const ask = async (): Promise<VerifyResult> =>
      outcome.verifyResult = await this.#plugin.verify?.(members) ??
        { is: "unknown" };
    if (this.#phase !== "changed") {
      const { is } = await ask();
      const isApplied = is === "unknown" && this.#phase === "applied";
      if (is !== "same" && !isApplied) this.#phase = "changed";
    }
    if (this.#phase === "changed") {
      outcome.hasApplied = true;
      await this.#plugin.apply?.(members);
      const verifyResult = await ask();
      if (verifyResult.is === "different") {
        throw new PluginError(verifyResult.text);
      }
    }
    this.#phase = "applied";
  }

  /** Computes the content, and replaces the file if it differs. */
  async #write(
    plugin: FilePlugin,
    members: readonly ViewMember[],
    outcome: CycleOutcome,
  ): Promise<FileVersions> {
    const { file } = plugin;
    let before: FileContent | undefined;
    let text: FileContent | undefined;
    if (plugin.mode === "pushedFile") {
      text = await plugin.content();
      before = await readTargetBytes(file);
    } else {
      before = await readTarget(file);
      text = contentFor(plugin, members, before);
    }
    // Refused content may be in use by now: it was restored, or installed by hand.
    const isInUse = isSame(text, before) && this.#phase === "applied";
    if (!isInUse) await this.#throwIfRefused(text);
    if (isSame(text, before)) {
      this.#isOwnFile = true;
      this.#lastWritten = text;
      return { text, before };
    }
    const failure = this.#failureOf(text);
    if (failure !== undefined && monotonicMs() < failure.untilMs) {
      throw failure.error;
    }
    // An existing backup stays, because the current file has not been accepted either.
    const backup = await this.#backup?.read() ? undefined : this.#backup;
    try {
      await backup?.save(this.#good?.text ?? before);
      outcome.hasUndoneEdit = await this.#replaceChecked(plugin, text, before);
      return { text, before };
    } catch (error) {
      if (this.#phase !== "changed") await this.#mark?.clear();
      await backup?.discard();
      if (error instanceof PluginError) this.#recordFailure(text, error);
      throw error;
    }
  }

  /**
   * Is called if there is no version that can be written. A backup then shows that the file has a
   * staged version, which must not stay.
   */
  async #noteWithdrawnFile(): Promise<void> {
    const plugin = this.#plugin;
    if (plugin.mode !== "pushedFile" || !await this.#backup?.read()) return;
    this.#refused ??= { text: await readTargetBytes(plugin.file) };
  }

  /** @throws {PluginError} with the last reason, if this content has used up its attempts */
  async #throwIfRefused(text: FileContent): Promise<void> {
    if (this.#refusals === undefined || this.#refusals.isEmpty) return;
    const reasons = this.#refusals.reasonsFor(await this.#keyOf(text));
    const { attemptsMax = Infinity } = this.#plugin as FilePlugin;
    if (reasons.length >= attemptsMax) {
      throw new PluginError(`${reasons.at(-1)}`);
    }
  }

  /** Identifies the content of this cycle among the refusals. */
  async #keyOf(text: FileContent = ""): Promise<string> {
    const plugin = this.#plugin;
    const id = plugin.mode === "pushedFile"
      ? plugin.pushId()
      : await digestOf(text);
    return await digestOf(`${id} ${this.#optionsText}`);
  }

  /** The earlier failure to write exactly this content, if there was one. */
  #failureOf(text: FileContent): WriteFailure | undefined {
    return isSame(this.#failure?.text, text) ? this.#failure : undefined;
  }

  #recordFailure(text: FileContent, error: Error): void {
    const count = (this.#failureOf(text)?.count ?? 0) + 1;
    const waitMs = backoffMs(count, error instanceof AccessError);
    const untilMs = monotonicMs() + waitMs;
    this.#failure = { text, error, count, untilMs };
  }

  /**
   * @param before the content from which `text` was rendered
   * @returns whether it has overwritten somebody's change
   */
  async #replaceChecked(
    plugin: FilePlugin,
    text: FileContent,
    before: FileContent | undefined,
  ): Promise<boolean> {
    const { file, blockName } = plugin;
    const last = this.#lastWritten;
    // Others may edit a shared file outside of the block, and such an edit is part of `text`.
    const undoesEdit = last !== undefined && !isSame(before, last) &&
      (blockName === undefined || isSame(text, last));
    await this.#replace(plugin, text, async (candidate) => {
      await plugin.check?.(candidate);
      // People edit shared files too. The next cycle renders the block into their version.
      if (blockName !== undefined && !isSame(await readTarget(file), before)) {
        throw new PluginError(`${file} was edited meanwhile; trying again`);
      }
    });
    this.#failure = undefined;
    this.#isOwnFile = true;
    return undoesEdit;
  }

  /** @throws {PluginError} if it fails; the old file is then unchanged */
  async #replace(
    plugin: FilePlugin,
    content: FileContent,
    check?: TargetOptions["check"],
  ): Promise<void> {
    await installFile(plugin, content, {
      check,
      keepsOld: plugin.blockName === undefined && !this.#isOwnFile,
      beforeChange: () => this.#mark?.set(),
    });
    this.#lastWritten = content;
  }

  /**
   * The last content that the other program has accepted; `undefined` if there was no file.
   *
   * @param before the content before the refused change
   */
  async #goodContent(
    plugin: FilePlugin,
    before: FileContent | undefined,
  ): Promise<FileContent | undefined> {
    const saved = await this.#backup?.read();
    if (saved !== undefined) return saved.content;
    if (this.#good === undefined) return before;
    return plugin.mode === "ownFile" || plugin.mode === "pushedFile"
      ? this.#good.text
      // Only our block is restored, because others may have changed the remainder.
      : plugin.render(this.#good.members, await readTarget(plugin.file));
  }

  async #restore(
    plugin: FilePlugin,
    old: FileContent | undefined,
  ): Promise<void> {
    await this.#mark?.set();
    if (old === undefined) await removeTarget(plugin.file);
    else if (!await this.#backup?.moveBack()) await this.#replace(plugin, old);
    this.#lastWritten = old;
    this.#reloadsLeft = RELOADS_MAX;
    this.#phase = "changed";
    await this.#backup?.discard();
  }

  /**
   * Calls `apply` for a restored file, because the refused content may have stopped the program.
   *
   * @returns whether the program has loaded it
   */
  async #reloadOld(current: readonly ViewMember[]): Promise<boolean> {
    // A plug-in that only runs the user's commands does not need the members of the old file.
    const runsCommands = this.#refusals !== undefined;
    const members = this.#good?.members ?? (runsCommands ? current : undefined);
    let isLoaded = false;
    try {
      if (members !== undefined) {
        await this.#plugin.apply?.(members);
        this.#phase = "applied";
        isLoaded = true;
      }
    } catch (error) {
      isLoaded = hasLoaded(error);
    }
    this.#reloadsLeft = isLoaded || !runsCommands ? 0 : this.#reloadsLeft - 1;
    if (this.#reloadsLeft === 0) await this.#mark?.clear();
    return isLoaded;
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof PluginError && error.isRefusal;
}

function mayBeRefusal(error: unknown): boolean {
  return error instanceof PluginError && error.mayBeRefusal;
}

function hasLoaded(error: unknown): boolean {
  return error instanceof PluginError && error.hasLoaded;
}

function isSame(
  a: FileContent | undefined,
  b: FileContent | undefined,
): boolean {
  if (a === undefined || b === undefined) return a === b;
  return typeof a === "string" && typeof b === "string"
    ? a === b
    : equalBytes(bytesOf(a), bytesOf(b));
}
