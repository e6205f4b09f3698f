/**
 * Makes the C library return its free memory to the system.
 *
 * By itself, glibc returns only the free memory at the top of its heap, so a process stays large
 * after a burst of work. Source: malloc_trim(3).
 */

import { openLibc } from "../platform/libc.ts";

const SYMBOLS = {
  // It runs on another thread, because it takes a lock that other threads may hold.
  malloc_trim: { parameters: ["usize"], result: "i32", nonblocking: true },
} as const;

export interface MemoryFreer {
  /** Begins to give memory back, in the background. */
  free(): void;
  /** Closes the library as soon as the last call has returned. */
  close(): Promise<void>;
}

/** Returns `undefined` if the C library is not glibc, or cannot be called. */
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
