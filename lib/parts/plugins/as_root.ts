/**
 * Has root run a command, or write a file, for an agent that is not root.
 *
 * Some programs can only be checked or reloaded by root: HAProxy reads private keys, nginx
 * its process file. A socket takes the command, and a small program behind it runs those
 * that root has allowed, word by word (`packaging/root/serf-root`).
 *
 *     agent ──"nginx -s reload"──▶ /run/serf-root.sock ──▶ in the list? run it
 *           ◀──output, "exit 0"───                          else "exit refused"
 *
 * A program does what its files say, so an agent that could write them would have all
 * rights of that program. Therefore root takes the new content, and replaces the file if
 * only lines of servers differ, each in a form that root knows, and the command, which checks
 * it, succeeds.
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import { closeQuietly, writeAll } from "../../net/conn.ts";

/** Where the other side listens. Only tests change it. */
export const ROOT_SOCKET = { path: "/run/serf-root.sock" };
/** The file with the allowed commands, a line each. */
export const ROOT_COMMANDS = "/etc/serf/root-commands";
/** Before a command in that file: not only servers may change. */
export const ANY_CONTENT = "any-content";
/** Before the options of HAProxy's servers in that file: root may write these, too. */
export const SERVER_ARGS = "server-args";

/** A word that no program could take for anything else. */
const PLAIN_WORD = /^[\w@%+=:,./-]+$/;
/** The end of an answer, and its length at most. */
const END = /\nexit (\d+|refused)\n$/;
const END_CHARS_MAX = 16;
/** As if a SIGKILL had ended it. */
const KILLED = 137;

/** The line that allows a command; `undefined` if it cannot have one, and on Windows. */
export function rootLine(command: readonly string[]): string | undefined {
  return Deno.build.os !== "windows" &&
      command.every((word) => PLAIN_WORD.test(word))
    ? command.join(" ")
    : undefined;
}

export interface RootEnd {
  /** The exit status; `undefined` if root does not run this command for us. */
  readonly code: number | undefined;
  /** Without a status, the reason, or nothing if root has not heard of the command. */
  readonly output: string;
}

const ROOT_UNAVAILABLE: RootEnd = { code: undefined, output: "" };

/**
 * @param command or `write`, and the command that checks a file. It names the path that
 * `candidateOf` gives
 * @param options.content the new content of that file
 */
export async function runAsRoot(
  command: readonly string[],
  { timeoutMs = 30_000, outputBytesMax = 4_096, content }: {
    readonly timeoutMs?: number;
    readonly outputBytesMax?: number;
    readonly content?: Uint8Array;
  } = {},
): Promise<RootEnd> {
  const line = rootLine(command);
  if (line === undefined) return ROOT_UNAVAILABLE;
  let conn: Deno.UnixConn;
  try {
    conn = await Deno.connect({ transport: "unix", path: ROOT_SOCKET.path });
  } catch {
    // Most machines have no such socket.
    return ROOT_UNAVAILABLE;
  }
  const timer = setTimeout(() => closeQuietly(conn), timeoutMs);
  let text = "";
  try {
    await writeAll(conn, utf8Bytes(`${line}\n`));
    if (content !== undefined) await writeAll(conn, content);
    await conn.closeWrite();
  } catch {
    // It may have refused the command before it had all.
  }
  try {
    const buffer = new Uint8Array(65_536);
    const decoder = new TextDecoder();
    // A daemon of the command may hold the connection open after the end.
    while (!END.test(text.slice(-END_CHARS_MAX))) {
      const count = await conn.read(buffer);
      if (count === null) break;
      text += decoder.decode(buffer.subarray(0, count), { stream: true });
      text = text.slice(-outputBytesMax - END_CHARS_MAX);
    }
  } catch {
    // It was closed, here or there.
  }
  clearTimeout(timer);
  closeQuietly(conn);
  const [end = "", code = KILLED] = END.exec(text) ?? [];
  // The beginning may have been cut in the middle of a character.
  const output = text.slice(0, text.length - end.length).trim().toWellFormed();
  return { code: code === "refused" ? undefined : Number(code), output };
}
