/**
 * Explains why a handler does not run for an event whose payload is a file, on an agent that takes
 * no files. The agent loads this module at the first such event.
 */

import { quoteText } from "../../kit/quote.ts";
import type { UserEvent } from "../../serf/event.ts";
import {
  decodeFileReference,
  pushedNameOf,
} from "../pushed_files/file_reference.ts";
import type { EventHandler } from "./spec.ts";

export interface MissingFile {
  /** A push is announced to all members, so it is a loss only for a handler that names it. */
  readonly isLoss: boolean;
  readonly text: string;
}

/** Returns `undefined` if the payload is no file reference, so that the handler can run. */
export function missingFileOf(
  { name, payload }: Pick<UserEvent, "name" | "payload">,
  { script, filters }: EventHandler,
): MissingFile | undefined {
  const reference = decodeFileReference(payload);
  if (reference === undefined) return undefined;
  const isPush = pushedNameOf(name) !== undefined &&
    reference.pushedMs !== undefined;
  const isLoss = !isPush || filters.some((filter) => filter.name === name);
  const event = quoteText(name);
  const text = isLoss
    ? `Not starting '${script}': the payload of the event ${event} is a file. ` +
      "To receive files, set 'bodies_dir' and restart the agent"
    : `Skipping '${script}' for the push ${event}: without 'bodies_dir', this member takes no files`;
  return { isLoss, text };
}
