/** The system's C library, for the few calls that Deno does not offer. */

/** The paths of the C library on the supported systems. */
export const LIBC_PATHS: readonly string[] = [
  "/lib/x86_64-linux-gnu/libc.so.6",
  "/lib/aarch64-linux-gnu/libc.so.6",
  "/lib64/libc.so.6",
  "/usr/lib64/libc.so.6",
  "/usr/lib/libc.so.6",
  "/usr/lib/libSystem.B.dylib",
];

/**
 * Opens the library. Never asks for the permission at the terminal.
 *
 * No function may be `nonblocking`: Deno aborts if it cannot start a thread for a call, as at the
 * `TasksMax` of systemd.
 *
 * @throws {Error} the last reason when it cannot be opened
 */
export function openLibc<Symbols extends Deno.ForeignLibraryInterface>(
  symbols: Symbols,
): Deno.DynamicLibrary<Symbols> {
  let reason: unknown;
  for (const path of LIBC_PATHS) {
    if (path.endsWith(".dylib") !== (Deno.build.os === "darwin")) continue;
    try {
      if (
        Deno.permissions.querySync({ name: "ffi", path }).state !== "granted"
      ) {
        throw new Error(`No permission to use ${path}`);
      }
      return Deno.dlopen(path, symbols);
    } catch (error) {
      reason = error;
    }
  }
  throw reason;
}
