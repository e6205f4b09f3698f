/**
 * Explains why a handler does not run for an event whose payload is a file: the agent takes no files,
 * or the file is a secret that the handler has not asked for. The agent loads this module at the first such event.
 */

import { quoteText } from "../../kit/quote.ts";
import { isEventWanted } from "../../rpc/event_filter.ts";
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

/** Returns `undefined` if the handler can run. */
export function missingFileOf(
  { name, payload }: Pick<UserEvent, "name" | "payload">,
  { script, filters }: EventHandler,
  takesFiles: boolean,
): MissingFile | undefined {
  const reference = decodeFileReference(payload);
  if (reference === undefined) return undefined;
  const event = quoteText(name);
  if (takesFiles) {
    const explicit = filters.filter(({ type }) => type !== "*");
    const isAsked = isEventWanted(explicit, { type: "user", name });
    if (isAsked || !reference.isSecret) return undefined;
    const text =
      `Skipping '${script}' for the push ${event}: only a handler with a filter gets a private file`;
    return { isLoss: false, text };
  }
  const isPush = pushedNameOf(name) !== undefined &&
    reference.pushedMs !== undefined;
  const isLoss = !isPush || filters.some((filter) => filter.name === name);
  const text = isLoss
    ? `Not starting '${script}': the payload of the event ${event} is a file. ` +
      "To receive files, set 'bodies_dir' and restart the agent"
    : `Skipping '${script}' for the push ${event}: without 'bodies_dir', this member takes no files`;
  return { isLoss, text };
}
