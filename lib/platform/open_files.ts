/**
 * This process's open file limit, on Linux and macOS.
 *
 * `deno run` raises the soft limit to the hard one at its start. An executable of
 * `deno compile` does not, and so begins with 1,024 under systemd and 256 on macOS.
 *
 * Source: getrlimit(2); Deno, `cli/util/unix.rs` and `cli/rt/lib.rs`.
 */

import { openLibc } from "./libc.ts";

const SYMBOLS = {
  getrlimit: { parameters: ["i32", "buffer"], result: "i32" },
  setrlimit: { parameters: ["i32", "buffer"], result: "i32" },
} as const;

const RLIMIT_NOFILE = Deno.build.os === "darwin" ? 8 : 7;
/** Handlers inherit the limit, and some programs close every possible descriptor at their start. */
const RAISED_MAX = 1_048_576;

/**
 * Raises the soft limit as far as the system allows. Never lowers it.
 *
 * @returns the limit afterwards; `undefined` on Windows, or if the C library cannot be called
 */
export function raiseOpenFilesLimit(): number | undefined {
  return withLimits((soft, hard, set) => {
    // macOS reports no hard limit, but refuses more than `kern.maxfilesperproc`.
    for (let wanted = Math.min(hard, RAISED_MAX); wanted > soft; wanted >>= 1) {
      if (set(wanted)) return wanted;
    }
    return soft;
  });
}

/** Lowers the soft limit, unless it is lower already. The hard limit stays. */
export function lowerOpenFilesLimit(limit: number): void {
  withLimits((soft, _hard, set) => set(Math.min(soft, limit)));
}

function withLimits<T>(
  use: (soft: number, hard: number, setSoft: (soft: number) => boolean) => T,
): T | undefined {
  if (Deno.build.os === "windows") return undefined;
  let libc: Deno.DynamicLibrary<typeof SYMBOLS>;
  try {
    libc = openLibc(SYMBOLS);
  } catch {
    return undefined;
  }
  try {
    const { getrlimit, setrlimit } = libc.symbols;
    const limits = new BigUint64Array(2);
    if (getrlimit(RLIMIT_NOFILE, limits) !== 0) return undefined;
    return use(Number(limits[0]), Number(limits[1]), (soft) => {
      limits[0] = BigInt(soft);
      return setrlimit(RLIMIT_NOFILE, limits) === 0;
    });
  } finally {
    libc.close();
  }
}
