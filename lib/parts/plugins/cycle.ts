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
import { isOnlyWritable } from "../../net/disk/atomic_file.ts";
import { ownWriteAdvice, writeAdvice } from "./access_advice.ts";
import { listingStep, runAsRoot } from "./as_root.ts";
import { Backup } from "./backup.ts";
import { defaultRootWrite, rootWriteLine } from "./check_and_reload.ts";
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
import {
  bytesOf,
  type FileContent,
  readTarget,
  readTargetBytes,
  removeTarget,
  runExclusive,
  type TargetOptions,
  writeTarget,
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

/** Neither the agent nor root may write the file. */
class AccessError extends PluginError {}

export class Cycle {
  readonly #plugin: Plugin;
  /** The content of the file and the members after the last successful cycle. */
  #good:
    | { text: FileContent | undefined; members: readonly ViewMember[] }
    | undefined;
  /**
   * Whether the other program has read the current file. After a start this is unknown:
   * the agent may have been killed between writing it and `apply`.
   */
  #phase: "unknown" | "changed" | "applied" = "unknown";
  #failure: WriteFailure | undefined;
  /** Absent unless the plug-in owns a whole file, and has a program that could refuse it. */
  readonly #backup: Backup | undefined;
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
  #endedWrite: Pick<CycleOutcome, "diff"> | undefined;

  /**
   * @param onWriteEnd requests a cycle, because a write in the background has ended
   * @param fallbackDirectory holds the backup if the agent may not write next to the file
   */
  constructor(
    plugin: Plugin,
    onWriteEnd: () => void = () => {},
    fallbackDirectory?: string,
  ) {
    this.#plugin = plugin;
    const ownsFile = plugin.mode === "ownFile" || plugin.mode === "pushedFile";
    this.#backup = ownsFile && plugin.apply !== undefined
      ? new Backup(plugin.file, fallbackDirectory)
      : undefined;
    this.#onWriteEnd = onWriteEnd;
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
   * @param isWoken whether the plug-in itself asked for this cycle. Content that was refused is
   * then retried without waiting for the backoff
   */
  async run(
    members: readonly ViewMember[],
    isWoken = false,
  ): Promise<CycleOutcome> {
    if (isWoken) this.#failure = undefined;
    const outcome: CycleOutcome = { isDone: false, hasApplied: false };
    const plugin = this.#plugin;
    try {
      if (plugin.mode === "live") await this.#runLive(plugin, members, outcome);
      else await this.#run(members, outcome);
    } catch (error) {
      outcome.error = error;
      if (error instanceof AccessError) outcome.lacksAccess = true;
      await this.#rollBack(outcome);
    }
    try {
      await plugin.afterCycle?.(members);
    } catch (error) {
      outcome.error ??= error;
      outcome.isDone = false;
    }
    return outcome;
  }

  /** Restores the file if it has refused content. Adds a failure of that to the outcome. */
  async #rollBack(outcome: CycleOutcome): Promise<void> {
    const plugin = this.#plugin;
    const versions = this.#refused;
    if (plugin.mode === "noFile" || versions === undefined) return;
    try {
      await runExclusive(plugin.file, () => this.#restore(plugin, versions));
      this.#refused = undefined;
      outcome.diff = undefined;
    } catch (cause) {
      outcome.error = new PluginError(
        "The refused file is still in place, because the old one cannot be restored: " +
          `${(cause as Error).message}. ` +
          `Why it was refused: ${(outcome.error as Error).message}`,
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
      : await runExclusive(plugin.file, () => this.#write(plugin, members))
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
    // A backup from an earlier run of the agent shows that the other program has not accepted the
    // file yet.
    if (this.#phase === "unknown" && await this.#backup?.read()) {
      this.#phase = "changed";
    }
    try {
      await this.#applyAndVerify(members, outcome);
    } catch (error) {
      if (isRefusal(error)) this.#refused ??= versions;
      throw error;
    }
    this.#refused = undefined;
    outcome.isDone = true;
    if (plugin.mode === "pushedFile" && plugin.isStaged()) return;
    this.#good = { text, members };
    await this.#backup?.discard();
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
    outcome.diff = ended?.diff;
    const text = plugin.render(members, before);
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
    file.startWrite(async (before) => {
      // While this write waited for its turn, the members or other blocks may have changed.
      text = plugin.renderAgain(before);
      if (text === before) return text;
      await this.#replaceChecked(plugin, text, before);
      diff = lineDiff(before, text);
      return text;
    }, (error) => {
      if (error !== undefined) this.#recordFailure(text, error as Error);
      this.#endedWrite = { diff };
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
    if (isSame(text, before)) {
      this.#isOwnFile = true;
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
      await this.#replaceChecked(plugin, text, before);
      return { text, before };
    } catch (error) {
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

  /** @param before the content from which `text` was rendered */
  async #replaceChecked(
    plugin: FilePlugin,
    text: FileContent,
    before: FileContent | undefined,
  ): Promise<void> {
    const { file, blockName } = plugin;
    await this.#replace(plugin, text, async (candidate) => {
      await plugin.check?.(candidate);
      // People edit shared files too. The next cycle renders the block into their version.
      if (blockName !== undefined && !isSame(await readTarget(file), before)) {
        throw new PluginError(`${file} was edited meanwhile; trying again`);
      }
    });
    this.#failure = undefined;
    this.#isOwnFile = true;
  }

  /**
   * Replaces the file. If the agent lacks the permission, it asks root to do it.
   *
   * @throws {PluginError} if that fails; the old file is then unchanged
   */
  async #replace(
    plugin: FilePlugin,
    content: FileContent,
    check?: TargetOptions["check"],
  ): Promise<void> {
    const { file } = plugin;
    try {
      await writeTarget(file, content, {
        mode: plugin.mode === "pushedFile" ? plugin.fileMode : undefined,
        keepsOld: plugin.blockName === undefined && !this.#isOwnFile,
        check,
      });
    } catch (error) {
      // Root is asked only if the file's permissions, or the systemd unit, forbid the write.
      if (!(error instanceof PluginError && isOnlyWritable(error.cause))) {
        throw error;
      }
      const root = plugin.rootWrite ?? defaultRootWrite(file);
      const { code, output } = await runAsRoot(["write", ...root.check], {
        content: bytesOf(content),
      });
      if (code === 0) return;
      if (code === undefined && output === "") {
        throw new AccessError(
          `${error.message}. ${await adviceAfterRefusal(plugin, error.cause)}`,
          { cause: error },
        );
      }
      const text = root.reasonIn?.(output) ??
        `${output || root.check.join(" ")}: exit status ${code}`;
      throw new PluginError(text, { cause: error });
    }
  }

  /** Puts the last good content back, so that the other program can restart. */
  async #restore(
    plugin: FilePlugin,
    { text: refused, before }: FileVersions,
  ): Promise<void> {
    const { file } = plugin;
    const good = this.#good;
    const saved = await this.#backup?.read();
    const text = saved !== undefined
      ? saved.content
      : good === undefined
      ? before
      : plugin.mode === "ownFile" || plugin.mode === "pushedFile"
      ? good.text
      // Only our block is restored, because others may have changed the remainder.
      : plugin.render(good.members, await readTarget(file));
    if (isSame(text, refused)) return;
    if (text === undefined) await removeTarget(file);
    else if (!await this.#backup?.moveBack()) await this.#replace(plugin, text);
    await this.#backup?.discard();
    // The refused content may have stopped the program. If it did not, `apply` does no harm.
    const isPushed = plugin.mode === "pushedFile";
    const members = good?.members ?? (isPushed ? [] : undefined);
    if (members !== undefined) await plugin.apply?.(members).catch(() => {});
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof PluginError && error.isRefusal;
}

function isSame(
  a: FileContent | undefined,
  b: FileContent | undefined,
): boolean {
  return a instanceof Uint8Array && b instanceof Uint8Array
    ? equalBytes(a, b)
    : a === b;
}

/** The advice after root has not written a file, and has given no reason. */
async function adviceAfterRefusal(
  plugin: FilePlugin,
  error: unknown,
): Promise<string> {
  const advice = await writeAdvice(plugin, error);
  if (advice !== undefined) return advice;
  // Nothing seems to be missing, so the agent cannot read the root command allowlist.
  const line = rootWriteLine(plugin);
  return line !== undefined && plugin.rootWrite?.hasOnlyServers
    ? `To let root write it, ${listingStep(line)}`
    : await ownWriteAdvice(plugin, error);
}
