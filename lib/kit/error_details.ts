/** What people are told about an error that no code has expected. */

/** How the runtime ends the words of the system. */
const SYSTEM_NUMBER = /\(os error \d+\)/;

/**
 * The message, if the machine is at fault: it lacks something, or refuses. Any other error is
 * a bug of ours, and has its stack.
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
    // Codes of the system and of the runtime are in capitals; ours are not.
    if (typeof code === "string" && /^E[A-Z_\d]+$/.test(code)) return true;
    if (each.name === "NotCapable" || SYSTEM_NUMBER.test(each.message)) {
      return true;
    }
    causes.add(each.cause);
  }
  return false;
}
