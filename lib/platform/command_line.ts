/**
 * Makes `ps` show the command as it was typed: `/usr/local/bin/serf agent -node=web1`.
 *
 * A launcher (`launcher.ts`) starts the runtime with a kilobyte of flags, among which
 * `pgrep -f 'serf agent'` finds nothing. `ps` reads the memory in which the process received
 * its arguments, so we overwrite that memory. The environment follows it:
 *
 *     before   /.../serf run FLAGS... /.../start.js agent -node=web1     SERF_PROGRAM=...
 *     after    /usr/local/bin/serf agent -node=web1 (zeros)              SERF_PROGRAM=...
 *
 * This is safe, because Deno has copied the arguments by now. Other programs do the same
 * (setproctitle).
 */

import { openLibc } from "./libc.ts";

/** Addresses are numbers, because pointers need the permission for all libraries. */
const SYMBOLS = {
  program_invocation_name: { type: "usize" },
  strlen: { parameters: ["usize"], result: "usize" },
  getenv: { parameters: ["buffer"], result: "usize" },
  memcpy: { parameters: ["usize", "buffer", "usize"], result: "usize" },
} as const;

/**
 * Overwrites the command line. Changes nothing on systems whose C library does not tell where
 * the arguments are.
 *
 * @param program replaces the runtime, its flags and the script
 * @param variable an environment variable that the process has had since its start; its address
 * ends the search for the arguments
 */
export function showCommandLine(program: string, variable: string): void {
  const utf8Bytes = (text: string) => new TextEncoder().encode(text);
  const script = decodeURIComponent(new URL(Deno.mainModule).pathname);
  try {
    const { program_invocation_name, strlen, getenv, memcpy } = openLibc(
      SYMBOLS,
    ).symbols;
    const limit = getenv(utf8Bytes(`${variable}\0`));
    // The address of each argument, followed by those of some environment variables.
    const starts: bigint[] = [];
    let at = BigInt(program_invocation_name);
    for (; at < limit; at += strlen(at) + 1n) starts.push(at);
    const lengths = [script, ...Deno.args]
      .map((text) => BigInt(utf8Bytes(text).length + 1));
    const startOf = (i: number) => starts[i] ?? 0n;
    // Find the script and its arguments by their lengths, since we cannot read the memory.
    const first = starts.findIndex((_, i) =>
      lengths.every((length, j) =>
        startOf(i + j + 1) - startOf(i + j) === length
      )
    );
    if (first < 0) return;
    const begin = startOf(0);
    const line = new Uint8Array(
      Number(startOf(first + lengths.length) - begin),
    );
    const typed = utf8Bytes([program, ...Deno.args, ""].join("\0"));
    if (typed.length > line.length) return;
    line.set(typed);
    memcpy(begin, line, BigInt(line.length));
  } catch {
    // `ps` keeps showing the original command line.
  }
}
