/**
 * Asks root to run a command, or to write a file, on behalf of an unprivileged agent.
 *
 * Some programs can only be checked or reloaded by root: HAProxy reads private keys, and nginx its
 * pid file. The agent sends the command to a Unix socket. The script behind the socket
 * (`packaging/root/serf-root`) runs it only if it equals a line in root's list of allowed commands.
 *
 *     agent ──"nginx -s reload"──▶ /run/serf-root.sock ──▶ in the list? run it
 *           ◀──output, "exit 0"───                          else "exit refused"
 *
 * An agent that could freely write a program's configuration would have all privileges of that
 * program. So the agent sends the new content, and root replaces the file only if two conditions
 * hold: nothing but server lines of a known form has changed, and the check command succeeds.
 */

import { readForeignFile } from "../../../disk/read_user_file.ts";
import { utf8Bytes } from "../../../kit/bytes.ts";
import { setPeerTimeout } from "../../../system/clock.ts";
import { closeQuietly, writeAll } from "../../../system/io.ts";
import { lineEditText } from "../../../kit/wording.ts";

/** The file that lists the allowed commands, one per line. */
export const ROOT_COMMANDS = "/etc/serf/root-commands";
/** The socket of root's script, and the allowlist that it reads. Only tests change the paths. */
export const ROOT_SOCKET = { path: "/run/serf-root.sock", list: ROOT_COMMANDS };
/** Starts that socket, now and at each boot. */
export const ENABLE_ROOT_SOCKET = "systemctl enable --now serf-root.socket";
/** In the allowlist, this prefix of a command allows any change, not only server lines. */
export const ANY_CONTENT = "any-content";
/**
 * In the allowlist, this prefix introduces further options that HAProxy's server lines may have.
 */
export const SERVER_ARGS = "server-args";

/** Matches an argument that needs no quoting. */
const PLAIN_WORD = /^[\w@%+=:,./-]+$/;
/** Matches the last line of a response, which is at most `END_CHARS_MAX` long. */
const END = /\nexit (\d+|refused)\n$/;
const END_CHARS_MAX = 16;
/** The exit status for a response that was cut off or timed out, as after SIGKILL. */
export const KILLED = 137;

/**
 * Returns the line that would allow a command in the root command allowlist. Returns `undefined` if
 * an argument would need quoting, and on Windows.
 */
export function rootLine(command: readonly string[]): string | undefined {
  return Deno.build.os !== "windows" &&
      command.every((word) => PLAIN_WORD.test(word))
    ? command.join(" ")
    : undefined;
}

/**
 * Says what the operator must still do before root accepts a line of its allowlist. It runs no
 * command.
 *
 * @param shownLine the line as the advice names it, if its arguments may be secret
 * @returns `undefined` if nothing is missing, as far as this user can see
 */
export async function missingRootSteps(
  line: string,
  shownLine: string = line,
): Promise<string | undefined> {
  const socket = await missingSocketStep();
  const steps = socket === undefined ? [] : [socket];
  if (await isListed(line) === false) steps.push(listingStep(shownLine));
  return steps.length === 0 ? undefined : steps.join(", and ");
}

/** Says what to do so that this user reaches root's socket; `undefined` if it does. */
export async function missingSocketStep(): Promise<string | undefined> {
  try {
    (await Deno.connect({ transport: "unix", path: ROOT_SOCKET.path })).close();
    return undefined;
  } catch (error) {
    return error instanceof Deno.errors.PermissionDenied
      ? `put the agent's user into the group of ${ROOT_SOCKET.path}`
      : `run '${ENABLE_ROOT_SOCKET}'`;
  }
}

/**
 * Whether the root command allowlist allows a line; `undefined` if this user cannot read the
 * allowlist.
 */
export async function isListed(line: string): Promise<boolean | undefined> {
  try {
    const lines = (await readForeignFile(ROOT_SOCKET.list)).split("\n")
      .map((each) => each.trimEnd());
    return lines.includes(line) || lines.includes(`${ANY_CONTENT} ${line}`);
  } catch (error) {
    const { cause } = error as Error;
    return cause instanceof Deno.errors.NotFound ? false : undefined;
  }
}

/** The advice to put a line into the root command allowlist. */
export function listingStep(line: string): string {
  return lineEditText("add to", ROOT_COMMANDS, line);
}

/** Describes a line of the allowlist without its arguments, which may be secret. */
export function hiddenLine(line: string): string {
  return `the plug-in's command for ${line.split(" ")[0]}`;
}

export interface RootResult {
  /** The exit status; `undefined` if root refused the command or could not be reached. */
  readonly code: number | undefined;
  /** The output of the command, or root's reason for a refusal. It may be empty. */
  readonly output: string;
  /** Set if the beginning of the output is missing. */
  readonly isCut?: true;
}

const ROOT_UNAVAILABLE: RootResult = { code: undefined, output: "" };

/** Whether root has neither accepted a request nor said why. */
export function isUnanswered({ code, output }: RootResult): boolean {
  return code === undefined && output === "";
}

/**
 * Asks root to replace a file. It never rejects.
 *
 * @param check the check command, which must name the path that `candidateOf` returns
 * @param newMode the permissions if the file does not exist yet
 */
export async function writeAsRoot(
  check: readonly string[],
  content: Uint8Array,
  newMode = 0o644,
): Promise<RootResult> {
  const mode = newMode.toString(8).padStart(3, "0");
  const request = ["write-file", `${content.length}`, mode, ...check];
  return await runAsRoot(request, { content });
}

/**
 * Sends one command to root's socket and waits for the result. It never rejects.
 *
 * @param options.content the new content of a file, for `writeAsRoot`
 */
export async function runAsRoot(
  command: readonly string[],
  { timeoutMs = 30_000, outputBytesMax = 4_096, content }: {
    readonly timeoutMs?: number;
    readonly outputBytesMax?: number;
    readonly content?: Uint8Array;
  } = {},
): Promise<RootResult> {
  const line = rootLine(command);
  if (line === undefined) return ROOT_UNAVAILABLE;
  let conn: Deno.UnixConn;
  try {
    conn = await Deno.connect({ transport: "unix", path: ROOT_SOCKET.path });
  } catch {
    // Most machines have no such socket.
    return ROOT_UNAVAILABLE;
  }
  const cancelLimit = setPeerTimeout(timeoutMs, () => closeQuietly(conn));
  let text = "";
  let isCut = false;
  try {
    await writeAll(conn, utf8Bytes(`${line}\n`));
    if (content !== undefined) await writeAll(conn, content);
    await conn.closeWrite();
  } catch {
    // Root may refuse, and close the socket, before we have sent everything.
  }
  try {
    const buffer = new Uint8Array(65_536);
    const decoder = new TextDecoder();
    // We stop at the last line, because a daemon that the command started may hold the socket open.
    while (!END.test(text.slice(-END_CHARS_MAX))) {
      const count = await conn.read(buffer);
      if (count === null) break;
      text += decoder.decode(buffer.subarray(0, count), { stream: true });
      isCut ||= text.length > outputBytesMax + END_CHARS_MAX;
      text = text.slice(-outputBytesMax - END_CHARS_MAX);
    }
  } catch {
    // Our timer or the other side closed the connection. What has arrived so far still counts.
  }
  cancelLimit();
  closeQuietly(conn);
  const [end = "", code = KILLED] = END.exec(text) ?? [];
  // The beginning may have been cut in the middle of a character.
  const output = text.slice(0, text.length - end.length).trim().toWellFormed();
  const result = {
    code: code === "refused" ? undefined : Number(code),
    output,
  };
  return isCut ? { ...result, isCut } : result;
}
