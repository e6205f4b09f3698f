/** Formats an unexpected error for the log or the terminal. */

/** The suffix with which Deno marks an error of the operating system. */
const SYSTEM_NUMBER = /\(os error \d+\)/;

/**
 * Returns only the message if the system has caused the error, as with a missing file or a refused
 * permission. Any other error is a bug in this program, so its stack is included.
 */
export function errorDetails(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return isSystemError(error) ? error.message : error.stack ?? error.message;
}

function isSystemError(error: Error): boolean {
  const causes = new Set<unknown>([error]);
  for (const each of causes) {
    if (!(each instanceof Error)) break;
    const { code } = each as { readonly code?: unknown };
    // System and runtime error codes are upper case; this project's codes are not.
    if (typeof code === "string" && /^E[A-Z_\d]+$/.test(code)) return true;
    if (each.name === "NotCapable" || SYSTEM_NUMBER.test(each.message)) {
      return true;
    }
    causes.add(each.cause);
  }
  return false;
}
