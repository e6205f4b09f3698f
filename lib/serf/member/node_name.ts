/**
 * Which node names are refused if `validateNodeNames` is set. The protocol allows any name, but
 * in host files, metrics and command lines, anything but letters, digits, dashes and dots needs
 * quoting.
 *
 * Source: serf `serf.go` (ValidateNodeName).
 */

import { utf8Bytes } from "../../kit/bytes.ts";

const NAME_BYTES_MAX = 128;

/**
 * Returns the validation error for a name, worded as in HashiCorp's Serf; `undefined` if it is
 * valid.
 */
export function nodeNameProblem(name: string): string | undefined {
  if (/[^A-Za-z0-9\-.]/.test(name)) {
    return `Node name contains invalid characters ${name} , Valid characters include all alpha-numerics and dashes and '.' `;
  }
  const { length } = utf8Bytes(name);
  if (length <= NAME_BYTES_MAX) return undefined;
  return `Node name is ${length} characters. Valid length is between 1 and ${NAME_BYTES_MAX} characters`;
}
