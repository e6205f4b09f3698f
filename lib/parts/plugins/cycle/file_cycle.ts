/**
 * The cycle of a plug-in whose program reads a file.
 *
 *     render ──equal to the file?──▶ candidate ──check──▶ rename ──apply──▶ verify
 *        │            │ yes              │ refused          │ refused         │ different
 *        ▼            ▼                  ▼                  ▼                 ▼
 *      failed    verify, else apply   old file stays,   old file restored   failed
 *                                         failed        and reloaded, failed
 *
 * The candidate is the new content in a temporary file. The old content stays in a backup
 * (`backup.ts`) until the other program has accepted the new file. If the backup cannot be
 * restored, the error says so, and each later cycle tries again. With a staged push, the backup
 * stays until the version is pushed, and is restored if that is withdrawn.
 *
 * `apply` may restart a service, so it runs only for a change, and a start of the agent is none. A
 * mark on disk tells the next agent that a reload is still owed (`side_files.ts`). After a rollback,
 * `retry_rule.ts` decides which file stays, and when the new one is tried again.
 */

import { monotonicMs } from "../../../system/clock.ts";
import type { ViewMember } from "../../../views/member.ts";
import type { Applier } from "./applier.ts";
import { Backup } from "../files/backup.ts";
import { isBareExit } from "../programs/command.ts";
import type { CycleOutcome, CycleRequest } from "./cycle_outcome.ts";
import { FileWriter, isSame } from "../files/file_writer.ts";
import { octalMode } from "../files/new_file_mode.ts";
import { lineDiff } from "../files/line_diff.ts";
import {
  contentFor,
  type FilePlugin,
  type LivePlugin,
  PluginError,
  type PluginOptions,
} from "../plugin.ts";
import { type ContentId, type Refusal, Refusals } from "./refusals.ts";
import {
  type ContentKind,
  type Failure,
  type Fallback,
  wasLoaded,
} from "./retry_rule.ts";
import { backoffMs } from "./schedule.ts";
import {
  digestOf,
  LastReload,
  moveSideFiles,
  PendingMark,
  type Places,
} from "../files/side_files.ts";
import {
  type FileContent,
  readTarget,
  readTargetBytes,
  removeCandidate,
  removeTarget,
  runExclusive,
} from "../files/target_file.ts";

export interface FileCycleOptions {
  /** A directory of the agent that survives a restart, for the backup and the side files. */
  readonly stateDirectory?: string | undefined;
  readonly snapshotPath?: string | undefined;
  /** The plug-in's options. Content that was refused with other options is tried again. */
  readonly options?: PluginOptions;
}

/** The content of the file after and before a change. `undefined` means that there is no file. */
interface FileVersions {
  readonly text: FileContent | undefined;
  readonly before?: FileContent | undefined;
}

/**
 * How often the reload of a restored pushed file is tried while it fails. The backoff spreads this
 * over 30 s, because systemd refuses to start a unit for 10 s after it has crashed repeatedly. A
 * list has no such limit, because it must follow the members soon after its program is back.
 * The count begins again after each attempt with the new file. Those attempts keep their own
 * schedule (`retry_rule.ts`) while the reload is repeated.
 */
const RELOADS_MAX = 6;

export class FileCycle {
  readonly #plugin: Exclude<FilePlugin, LivePlugin>;
  readonly #applier: Applier;
  readonly #writer: FileWriter;
  readonly #options: PluginOptions;
  readonly #places: Places;
  /** Absent if the file is shared. */
  readonly #lastReload: LastReload | undefined;
  /** Absent unless the plug-in owns a whole file, and has a program that could refuse it. */
  readonly #backup: Backup | undefined;
  /** Present if there is a backup. */
  readonly #mark: PendingMark | undefined;
  /** Present if `apply` runs the user's commands. */
  readonly #refusals: Refusals | undefined;
  /** Whether the side files of the previous agent have been read. */
  #hasRecovered = false;
  /** The content of the file and the members after the last successful cycle. */
  #good:
    | { text: FileContent | undefined; members: readonly ViewMember[] }
    | undefined;
  /** The content that the current cycle wants; absent if it has none. */
  #wanted: FileContent | undefined;
  /** The content that is in the file and must be rolled back. */
  #unwanted: FileVersions | undefined;
  /** How often the reload of a restored file has failed; absent unless that reload is owed. */
  #failedReloads: number | undefined;
  /** Set if a cycle has failed since the last successful one. */
  #stuck: {
    /** What the file had at the first failure, until that content is replaced. */
    found?: FileContent | undefined;
  } | undefined;
  /**
   * An edit by hand that was made while the plug-in was stuck, and that the pending change has
   * replaced. It is probably a repair, so a rollback tries it first, and the backup has the content
   * that is known to work. Any other edit may be a draft, which the next cycle would undo anyway.
   */
  #edit: FileContent | undefined;

  constructor(
    plugin: Exclude<FilePlugin, LivePlugin>,
    applier: Applier,
    { stateDirectory, snapshotPath, options = {} }: FileCycleOptions,
  ) {
    const places = { file: plugin.file, stateDirectory, snapshotPath };
    this.#plugin = plugin;
    this.#applier = applier;
    this.#writer = new FileWriter(
      plugin,
      places,
      () => this.#mark?.set(),
    );
    this.#options = options;
    this.#places = places;
    if (plugin.mode === "sharedFile") return;
    this.#lastReload = new LastReload(places, options.reload);
    if (plugin.apply === undefined) return;
    this.#backup = new Backup(places);
    this.#mark = new PendingMark(places);
    if (plugin.mayRestart) this.#refusals = new Refusals(places);
  }

  get hasGoodFile(): boolean {
    return this.#backup?.isEmpty ?? false;
  }

  async run(
    members: readonly ViewMember[],
    outcome: CycleOutcome,
    request: CycleRequest,
  ): Promise<void> {
    if (request.isWoken || request.forcedKey) this.#writer.failure = undefined;
    this.#wanted = undefined;
    try {
      if (!this.#hasRecovered) await this.#recover();
      await this.#install(members, outcome, request);
    } catch (error) {
      this.#stuck ??= {
        found: await readTargetBytes(this.#plugin.file).catch(() => undefined),
      };
      const reason = await this.#afterFailure(error as Error, members, outcome);
      outcome.refusal = await this.#refusalOfWanted();
      throw reason;
    }
  }

  /** Finds out what the previous agent has left undone. */
  async #recover(): Promise<void> {
    const { file, mode } = this.#plugin;
    if (mode !== "sharedFile") {
      await runExclusive(file, async () => {
        await moveSideFiles(this.#places);
        await removeCandidate(file);
      });
    }
    const saved = await this.#backup?.read();
    // The file still equals its backup if the agent was killed during the check.
    const isReplaced = saved !== undefined &&
      !isSame(saved.content, await readTargetBytes(this.#plugin.file));
    if (!isReplaced) await this.#backup?.discard();
    const isMarked = await this.#mark?.load();
    if (isMarked) this.#failedReloads = 0;
    const hasNewCommand = await this.#lastReload?.hasChanged();
    if (isMarked || isReplaced || hasNewCommand) {
      this.#applier.phase = "changed";
    } else if (isMarked === false) this.#applier.phase = "applied";
    await this.#refusals?.load();
    this.#hasRecovered = true;
  }

  // --- The way forward ----------------------------------------------------------

  async #install(
    members: readonly ViewMember[],
    outcome: CycleOutcome,
    request: CycleRequest,
  ): Promise<void> {
    const plugin = this.#plugin;
    const versions = await runExclusive(
      plugin.file,
      () => this.#write(members, outcome, request),
    ).catch(async (error) => {
      // The file may have a staged version that was withdrawn.
      if (plugin.mode === "pushedFile") await this.#noteUnacceptedFile();
      throw error;
    });
    const { text, before } = versions;
    if (!isSame(text, before)) {
      outcome.diff = lineDiff(before, text);
      this.#applier.phase = "changed";
      this.#unwanted = undefined;
    }
    this.#failedReloads = undefined;
    try {
      await this.#applier.run(members, outcome);
    } catch (error) {
      if (failureOf(error) !== undefined) this.#unwanted ??= versions;
      throw error;
    }
    await this.#noteLoaded();
    this.#unwanted = undefined;
    outcome.isDone = true;
    outcome.syncedMembers = members;
    if (this.#kind === "staged") return;
    this.#good = { text, members };
    this.#stuck = undefined;
    this.#edit = undefined;
    await this.#backup?.discard();
    await this.#refusals?.clear();
  }

  /** Computes the content, and replaces the file if it differs. */
  async #write(
    members: readonly ViewMember[],
    outcome: CycleOutcome,
    { forcedKey }: CycleRequest,
  ): Promise<FileVersions> {
    const [plugin, writer] = [this.#plugin, this.#writer];
    let before: FileContent | undefined;
    let text: FileContent;
    if (plugin.mode === "pushedFile") {
      text = await plugin.content();
      before = await readTargetBytes(plugin.file, { known: text });
    } else {
      if (plugin.mode === "ownFile") await plugin.load?.();
      before = await readTarget(plugin.file);
      text = contentFor(plugin, members, before);
    }
    this.#wanted = text;
    // Refused content may be in use by now: it was restored, or installed by hand.
    const isInUse = isSame(text, before) && this.#applier.phase === "applied";
    const refusal = isInUse ? undefined : await this.#refusalOfWanted();
    if (refusal !== undefined && refusal.key !== forcedKey) {
      // The previous agent may have been killed during an attempt.
      await this.#noteUnacceptedFile();
      throw new PluginError(refusal.reason, {
        mayQuote: !isBareExit(refusal.reason),
      });
    }
    if (isSame(text, before)) {
      writer.isOwnFile = true;
      writer.lastWritten = text;
      return { text, before };
    }
    const failure = writer.failureOf(text);
    if (failure !== undefined && monotonicMs() < failure.untilMs) {
      throw failure.error;
    }
    // An existing backup stays, because the current file has not been accepted either.
    const backup = await this.#backup?.read() ? undefined : this.#backup;
    try {
      const good = this.#good?.text ?? before;
      // A cycle that only undoes an edit must not put it back. The edit is checked now, because
      // during a rollback the service may be down.
      const keepsEdit = backup !== undefined && before !== undefined &&
        this.#stuck !== undefined && !isSame(before, this.#stuck.found) &&
        !isSame(before, good) && !isSame(text, good) &&
        !await writer.isRefused(before);
      await backup?.save(good);
      outcome.hasUndoneEdit = await writer.replaceChecked(
        text,
        before,
        async (candidate) => await this.#backup?.reserveRoom(candidate, text),
      );
      this.#stuck &&= {};
      if (backup !== undefined) this.#edit = keepsEdit ? before : undefined;
      return { text, before };
    } catch (error) {
      if (this.#applier.phase !== "changed") await this.#mark?.clear();
      await backup?.discard();
      if (error instanceof PluginError) writer.recordFailure(text, error);
      throw error;
    }
  }

  /** Notes that the other program has read the file, so that the next agent owes it no reload. */
  async #noteLoaded(): Promise<void> {
    await this.#mark?.clear();
    await this.#lastReload?.save();
  }

  // --- The way back -------------------------------------------------------------

  /** If there is a backup, the file has content that was not accepted, and must not stay. */
  async #noteUnacceptedFile(): Promise<void> {
    if (!await this.#backup?.read()) return;
    this.#unwanted ??= { text: await readTargetBytes(this.#plugin.file) };
  }

  /**
   * Restores the file if it has unwanted content, and reloads the old one.
   *
   * @returns the error to report
   */
  async #afterFailure(
    error: Error,
    members: readonly ViewMember[],
    outcome: CycleOutcome,
  ): Promise<Error> {
    const unwanted = this.#unwanted;
    if (unwanted === undefined) {
      // The reload after a restore has failed, or the previous agent was killed before it.
      if (this.#failedReloads !== undefined && this.hasGoodFile) {
        await this.#reloadOld(members, outcome);
      }
      return error;
    }
    try {
      const reason = await runExclusive(
        this.#plugin.file,
        () => this.#rollBack(unwanted, error, members, outcome),
      );
      this.#unwanted = undefined;
      return reason;
    } catch (cause) {
      if (await this.#wantedStaysInPlace()) {
        this.#unwanted = undefined;
        return error;
      }
      return new PluginError(
        "The refused file is still in place, because the old one cannot be restored: " +
          `${(cause as Error).message}. Why it was refused: ${error.message}`,
        { cause, mayQuote: true },
      );
    }
  }

  /**
   * @param error has a `failure` if this cycle has tried the content
   * @returns the error to report
   * @throws {PluginError} if the file cannot be written
   */
  async #rollBack(
    { text, before }: FileVersions,
    error: Error,
    members: readonly ViewMember[],
    outcome: CycleOutcome,
  ): Promise<Error> {
    const failure = failureOf(error);
    const old = await this.#goodContent(before);
    if (isSame(old, text)) {
      // There is nothing to go back to. A reload that does not reach the program is simply repeated.
      if (wasLoaded(failure)) {
        await this.#noteAttempt(error);
        await this.#noteLoaded();
      }
      await this.#backup?.discard();
      return error;
    }
    await this.#noteAttempt(error);
    // A program that is being started must not miss its only file, so that is removed only once.
    const isKeptFirstFile = old === undefined && outcome.diff === undefined &&
      await this.#wantedStaysInPlace();
    if (isKeptFirstFile) return error;
    outcome.hasKeptEdit = await this.#worksWithEdit();
    if (!outcome.hasKeptEdit) {
      await this.#restore(old);
      await this.#reloadOld(members, outcome);
    }
    if (failure === undefined || !await this.#wantedStaysInPlace()) {
      outcome.diff = undefined;
      return error;
    }
    await this.#backup?.save(old);
    await this.#writer.replace(text ?? "");
    outcome.reloadAtMs = undefined;
    return new PluginError(
      `${error.message}. The new file stays, because that fails with the old one too`,
      { cause: error },
    );
  }

  /**
   * The last content that the other program has accepted; `undefined` if there was no file.
   *
   * @param before the content before the refused change
   */
  async #goodContent(
    before: FileContent | undefined,
  ): Promise<FileContent | undefined> {
    const plugin = this.#plugin;
    const saved = await this.#backup?.read();
    if (saved !== undefined) return saved.content;
    if (this.#good === undefined) return before;
    if (plugin.mode !== "sharedFile") return this.#good.text;
    // Only our block is restored, because others may have changed the remainder.
    return plugin.render(this.#good.members, await readTarget(plugin.file));
  }

  /** Puts back the edit by hand, if there is one. That ends the rollback if the program accepts it. */
  async #worksWithEdit(): Promise<boolean> {
    const [edit, good] = [this.#edit, this.#good];
    this.#edit = undefined;
    if (edit === undefined || good === undefined) return false;
    try {
      await this.#writer.replace(edit);
    } catch {
      // The disk may be full. The backup can still be restored.
      return false;
    }
    if (await this.#applyOld(good.members) !== "works") return false;
    // So the change that replaces the edit for good logs a warning.
    this.#writer.lastWritten = good.text;
    await this.#backup?.discard();
    await this.#refusals?.noteRollback("works", true);
    await this.#noteLoaded();
    return true;
  }

  async #restore(old: FileContent | undefined): Promise<void> {
    await this.#mark?.set();
    // The unwanted content is the agent's, also if the previous agent has written it.
    this.#writer.isOwnFile = true;
    if (old === undefined) await removeTarget(this.#plugin.file);
    else {
      await this.#writer.replace(old).catch(async (error) => {
        if (!await this.#backup?.moveBack()) throw error;
      });
    }
    this.#writer.lastWritten = old;
    this.#failedReloads = 0;
    this.#applier.phase = "changed";
    await this.#backup?.discard();
  }

  /** Calls `apply` for a restored file, because the refused content may have stopped the program. */
  async #reloadOld(
    current: readonly ViewMember[],
    outcome: CycleOutcome,
  ): Promise<void> {
    // The user's commands do not need the members of the old file.
    const { mayRestart = false, mode } = this.#plugin;
    const members = this.#good?.members ?? (mayRestart ? current : undefined);
    const fallback = members === undefined
      ? "stopped"
      : await this.#applyOld(members);
    const works = this.#applier.phase === "applied";
    await this.#refusals?.noteRollback(fallback, works);
    const failures = (this.#failedReloads ?? 0) + 1;
    const isRepeated = fallback === "stopped" && mayRestart &&
      (mode !== "pushedFile" || failures < RELOADS_MAX);
    this.#failedReloads = isRepeated ? failures : undefined;
    if (isRepeated) outcome.reloadAtMs = monotonicMs() + backoffMs(failures);
    else if (fallback === "stopped") await this.#mark?.clear();
    else await this.#noteLoaded();
  }

  async #applyOld(members: readonly ViewMember[]): Promise<Fallback> {
    try {
      await this.#applier.apply(members);
    } catch (error) {
      return wasLoaded(failureOf(error)) ? "loaded" : "stopped";
    }
    this.#applier.phase = "applied";
    const hasFile = await Deno.stat(this.#plugin.file)
      .then(() => true, () => false);
    return hasFile ? "works" : "loaded";
  }

  // --- The wanted content among the refusals ------------------------------------

  get #kind(): ContentKind {
    const plugin = this.#plugin;
    if (plugin.mode !== "pushedFile") return "list";
    return plugin.isStaged() ? "staged" : "pushed";
  }

  async #idOf(text: FileContent): Promise<ContentId> {
    const plugin = this.#plugin;
    const id = plugin.mode === "pushedFile"
      ? plugin.pushId()
      : await digestOf(text);
    // The keys are stored, so this text must stay the same: that of a pushed file has the mode in
    // effect as its third option.
    const { config, file, mode = octalMode(plugin.fileMode) } = this.#options;
    const options = plugin.mode === "pushedFile"
      ? { config, file, mode, ...this.#options }
      : this.#options;
    const key = await digestOf(`${id} ${JSON.stringify(options)}`);
    return { key, kind: this.#kind };
  }

  /** Notes the error if it is that of an attempt with the wanted content. */
  async #noteAttempt(error: Error): Promise<void> {
    const failure = failureOf(error);
    if (failure === undefined || this.#wanted === undefined) return;
    const id = await this.#idOf(this.#wanted);
    await this.#refusals?.noteAttempt(id, failure, error.message);
  }

  async #refusalOfWanted(): Promise<Refusal | undefined> {
    if (this.#wanted === undefined || this.#refusals?.isEmpty !== false) {
      return undefined;
    }
    return this.#refusals.waiting(await this.#idOf(this.#wanted));
  }

  async #wantedStaysInPlace(): Promise<boolean> {
    if (this.#wanted === undefined) return false;
    return this.#refusals?.staysInPlace(await this.#idOf(this.#wanted)) ??
      false;
  }
}

function failureOf(error: unknown): Failure | undefined {
  return error instanceof PluginError ? error.failure : undefined;
}
