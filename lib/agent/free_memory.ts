/**
 * Has the C library return its free memory to the system.
 *
 * By itself it returns only what lies above all memory in use. Source: malloc_trim(3).
 */

import { openLibc } from "../platform/libc.ts";

const SYMBOLS = {
  // Takes a lock that other threads may hold.
  malloc_trim: { parameters: ["usize"], result: "i32", nonblocking: true },
} as const;

export interface MemoryFreer {
  /** Begins to give memory back, in the background. */
  free(): void;
  /** Closes the library as soon as the last call has returned. */
  close(): Promise<void>;
}

/** @returns `undefined` with other C libraries than glibc, or if it cannot be called */
export function openMemoryFreer(): MemoryFreer | undefined {
  let libc: Deno.DynamicLibrary<typeof SYMBOLS>;
  try {
    libc = openLibc(SYMBOLS);
  } catch {
    return undefined;
  }
  let lastCall: Promise<number> | undefined;
  return {
    free() {
      lastCall = libc.symbols.malloc_trim(0n);
    },
    async close() {
      await lastCall;
      libc.close();
    },
  };
}
