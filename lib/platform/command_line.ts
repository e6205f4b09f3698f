/**
 * Has `ps` show the command as it was typed: `/usr/local/bin/serf agent -node=web1`.
 *
 * A launcher (`launcher.ts`) starts the runtime with a kilobyte of flags, among
 * which `pgrep -f 'serf agent'` finds nothing. The system shows the memory where a process
 * has got its arguments, one after another, and then its environment:
 *
 *     before   /.../serf run FLAGS... /.../start.js agent -node=web1     SERF_PROGRAM=...
 *     after    /usr/local/bin/serf agent -node=web1 (zeros)              SERF_PROGRAM=...
 *
 * Deno has copied them by now. Other programs do the same (setproctitle).
 */

import { openLibc } from "./libc.ts";

/**
 * Addresses are numbers, because pointers need the permission for all libraries. Deno
 * compiles a fast call for each function that blocks, which takes longer than all the rest.
 */
const SYMBOLS = {
  program_invocation_name: { type: "usize" },
  strlen: { parameters: ["usize"], result: "usize" },
  getenv: { parameters: ["buffer"], result: "usize", nonblocking: true },
  memcpy: {
    parameters: ["usize", "buffer", "usize"],
    result: "usize",
    nonblocking: true,
  },
} as const;

/**
 * Changes nothing on systems whose C library does not tell where the arguments are.
 *
 * The environment must stay as it is meanwhile.
 *
 * @param program replaces the runtime, its flags and the script
 * @param variable the name of one that the process has had since its start
 */
export async function showCommandLine(
  program: string,
  variable: string,
): Promise<void> {
  const utf8Bytes = (text: string) => new TextEncoder().encode(text);
  const script = decodeURIComponent(new URL(Deno.mainModule).pathname);
  try {
    const { program_invocation_name, strlen, getenv, memcpy } = openLibc(
      SYMBOLS,
    ).symbols;
    const limit = await getenv(utf8Bytes(`${variable}\0`));
    // Where each argument begins, and then some variables.
    const places: bigint[] = [];
    let at = BigInt(program_invocation_name);
    for (; at < limit; at += strlen(at) + 1n) places.push(at);
    const lengths = [script, ...Deno.args]
      .map((text) => BigInt(utf8Bytes(text).length + 1));
    const placeOf = (i: number) => places[i] ?? 0n;
    const first = places.findIndex((_, i) =>
      lengths.every((length, j) =>
        placeOf(i + j + 1) - placeOf(i + j) === length
      )
    );
    if (first < 0) return;
    const begin = placeOf(0);
    const line = new Uint8Array(
      Number(placeOf(first + lengths.length) - begin),
    );
    const typed = utf8Bytes([program, ...Deno.args, ""].join("\0"));
    if (typed.length > line.length) return;
    line.set(typed);
    await memcpy(begin, line, BigInt(line.length));
  } catch {
    // The long line stays.
  }
}
