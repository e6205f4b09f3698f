/** The error with which a rollout or a drain ends. */

import { oneLine } from "../kit/visible.ts";

/**
 * An operation cannot begin, or has stopped. The message is for the user. Each argument becomes
 * exactly one line, because it may contain names and texts from other members.
 */
export class OperationError extends Error {
  constructor(...lines: readonly string[]) {
    super(lines.map(oneLine).join("\n"));
  }
}
