/**
 * What a plug-in is: it keeps another program in step with a view of the cluster.
 *
 * "In step" is what the other program says when it is asked what it serves now, not what
 * we have written. The host calls the methods of all plug-ins in the same cycle (`cycle.ts`).
 * They always get all members, never a change of them, so a lost step does no lasting harm.
 */

import type { ViewMember } from "../../views/member.ts";
import type { OptionsOf, OptionTable, OptionValue } from "../../kit/options.ts";

export type PluginOptions = OptionsOf<OptionTable>;

/** A kind of plug-in. Its module is loaded when an entry uses it. @typeParam T its options */
export interface PluginKind<T extends OptionTable = OptionTable> {
  readonly name: string;
  /** For people, in one line: "Servers of an HAProxy backend, without reloads". */
  readonly about: string;
  readonly options: T;
  /** What to add to the configuration of the other program, once, for people. */
  instructions(options: OptionsOf<T>): string;
  /**
   * The commands that only root can run for an agent of another user (`as_root.ts`), with
   * those that check a file which root writes for it.
   */
  rootCommands?(options: OptionsOf<T>): readonly (readonly string[])[];
  /** Looks for the other program. @param options required ones may still be absent */
  inspect?(options: OptionsOf<T>): Promise<readonly Finding[]>;
  /**
   * Has no effect on the outside yet: `serf agent -check` calls it, too.
   *
   * @throws {SyntaxError} if the options do not fit together
   */
  open(options: OptionsOf<T>, tools: PluginTools): Plugin;
}

export interface Finding {
  readonly isGood: boolean;
  /** "HAProxy 2.6.12 answers at /run/haproxy/admin.sock". */
  readonly text: string;
  readonly advice?: string;
  /** Values for options that were not given. */
  readonly options?: Readonly<Record<string, OptionValue>>;
}

/** What the host gives to a plug-in. `command.ts` runs programs, with time limits. */
export interface PluginTools {
  log(level: "DEBUG" | "INFO" | "WARN", text: string): void;
  /** Runs a cycle soon, although no member has changed. */
  wake(): void;
  /** Absent if the agent takes no files from the cluster (`bodies_dir`). */
  readonly pushedFiles?: PushedFiles | undefined;
}

/** The files that `serf config push` has brought to this member. */
export interface PushedFiles {
  /** @returns the newest version that is here; `undefined` if there is none */
  read(name: string): Promise<PushedFile | undefined>;
  /** Why `read` has found nothing, for people. */
  absenceText(name: string): string;
  /** Calls the listener after each new version, and when the config has gone. */
  subscribe(name: string, listener: () => void): PushedSubscription;
}

export interface PushedSubscription {
  /**
   * Tells `serf config push` and `status` what this plug-in has made of a version.
   *
   * @param problem why it is not in use; absent if it is
   */
  report(sha256: string, problem?: string): void;
  close(): void;
}

export interface PushedFile {
  /** Digest of the content, 64 hexadecimal digits. */
  readonly sha256: string;
  readonly content: Uint8Array;
}

/** What the other program itself thinks of its servers, if it checks them and tells. */
export interface ServerHealth {
  /** Servers that get traffic, with those that people have listed by hand. */
  readonly up: number;
  /** By name, the members that should get traffic. Those that we took out are absent. */
  readonly members: ReadonlyMap<string, ServerVerdict>;
}

export interface ServerVerdict {
  readonly isUp: boolean;
  /** For people: "HAProxy has web3 DOWN: connection timed out". */
  readonly text: string;
}

/** What the other program serves now, compared with what the members call for. */
export type Verdict =
  | { readonly is: "same"; readonly servers?: ServerHealth }
  /** For people: "HAProxy has web3 with the weight 1, not 5". */
  | {
    readonly is: "different";
    readonly text: string;
    readonly servers?: ServerHealth;
  }
  /** The program cannot be asked. The text says why, and what would help. */
  | { readonly is: "unknown"; readonly text?: string };

/**
 * A running entry. Each promise settles within a minute, whatever the other program does:
 * the cycle waits for it.
 */
export interface Plugin {
  /** The file that the host writes; absent for plug-ins that only apply. */
  readonly file?: string;
  /** What it writes of the file, if not all: "backend web". Others may write the rest. */
  readonly part?: string;
  /** Its first line. A file that begins otherwise belongs to somebody else, and stays. */
  readonly heading?: string;
  /** Permission bits of a new file; 0o644 if absent. An existing one keeps its own. */
  readonly fileMode?: number;
  /** Why `render` will fail, if that is known. The agent starts all the same. */
  readonly trouble?: string | undefined;
  /**
   * What is probably a mistake in its options or its template. An agent warns and runs the
   * plug-in; `serf plugin install` and `render` refuse it.
   */
  readonly doubts?: readonly string[];
  /**
   * The whole content. The same members give the same text. Strangers write names and tags,
   * and must not be able to write configuration.
   *
   * Each cycle begins with it, so `apply` and `verify` may use what it has kept.
   *
   * @param current the present content
   * @throws {PluginError} if no valid content is possible
   */
  render(members: readonly ViewMember[], current: string | undefined): string;
  /**
   * For a file that does not follow from the members: asked instead of `render`, at
   * the start and after each `wake`, even before any members are known.
   *
   * @throws {PluginError} if there is none; the file stays as it is
   */
  content?(): Promise<Uint8Array>;
  /**
   * Lets the other program check the new file, before it replaces the old one beside it.
   *
   * @throws {PluginError} with the words of the program
   */
  check?(candidate: string): Promise<unknown>;
  /** The same for a file that root writes, because the agent may not; `test -s` if absent. */
  readonly rootCheck?: readonly string[];
  /** Whether root need not allow any other lines in the file than those of servers. */
  readonly hasOnlyServers?: boolean;
  /** The reason in what that command has printed; all of it if absent. */
  reasonIn?(output: string): string;
  /**
   * Makes the other program use the members. Called after the file was replaced, and
   * again until it succeeds; it must do no harm when nothing is to be done.
   *
   * @throws {PluginError} if it could not; the host tries again later
   */
  apply?(members: readonly ViewMember[]): Promise<void>;
  /**
   * Whether `apply` gives the members to the running program, which needs the file for its
   * next start only. Then `apply` does not wait for the file, and `check` may run during it.
   */
  readonly isLive?: boolean;
  /**
   * For a live plug-in with a `part`: the last result of `render`, with the rest of the file as
   * it is now. It must not change what `apply` and `verify` use, since they may be running.
   */
  renderAgain?(current: string | undefined): string;
  /**
   * Asks the other program what it serves now, in each cycle and after each `apply`.
   *
   * If it is different, `apply` follows once, and another look. What is different then
   * stands in the status, and the host tries again later. Without this method the status
   * says "written, not verified".
   *
   * @throws {PluginError} if the program is away, so that `apply` would be in vain
   */
  verify?(members: readonly ViewMember[]): Promise<Verdict>;
  /** Time between two cycles if nothing changes, ms; a minute if absent. */
  readonly pollMs?: number;
  /** Shortest time between two calls of `apply`, ms, for programs that suffer by it. */
  readonly applyEveryMs?: number;
  /** What people should know although all is done, such as a member without a port. */
  readonly warnings?: readonly string[];
  /** Called after each cycle. @param problem absent if the other program has the file */
  onCycleEnd?(problem?: string): void;
  /** Ends processes and connections. The other program goes on with what it has. */
  close?(): Promise<void>;
}

/** The other program, its file or its socket refused; the plug-in is fine. */
export class PluginError extends Error {
  override name = "PluginError";
  /**
   * Thrown by `apply`: the other program refuses the content of the new file, so the
   * host restores the old one. Otherwise the new file stays, because the other program
   * is only away and will read it when it starts.
   */
  readonly isRefusal: boolean;

  constructor(
    message: string,
    options: ErrorOptions & { readonly isRefusal?: boolean } = {},
  ) {
    super(message, options);
    this.isRefusal = options.isRefusal ?? false;
  }
}

/** @throws {PluginError} as `render`, and if the file belongs to somebody else */
export function contentFor(
  plugin: Plugin,
  members: readonly ViewMember[],
  current: string | undefined,
): string {
  const { file, heading = "" } = plugin;
  if (!current?.trim() || current.startsWith(heading)) {
    return plugin.render(members, current);
  }
  throw new PluginError(
    `${file} belongs to somebody else: it does not begin with "${heading}". ` +
      "Move it away, or choose another file",
  );
}
