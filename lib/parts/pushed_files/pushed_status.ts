/**
 * The answer of a member when `serf config status` asks it about a config.
 *
 * The request is a query whose payload is the name of the config. The query is filtered by the
 * `bodies` tag, so HashiCorp's agents and their handlers do not see it.
 */

import { isPushTime, isSha256 } from "./file_reference.ts";
import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import { parseJson } from "../../kit/schema.ts";
import { cutText } from "../../kit/short_text.ts";

/** The tag of members that exchange files. Its value is the number of their file port. */
export const FILES_TAG = "bodies";

/** The prefixes of the two push errors that can occur after the push event was sent. */
export const PUSH_NOT_ACCEPTED = "No other member takes it";
export const PUSH_NOT_SAVED = "It was sent, but this agent cannot save it";

/** The longest answer, bytes. A query response may have 1 KiB including its header. */
const ANSWER_BYTES_MAX = 800;

/**
 * | State    | The member                                                        |
 * | -------- | ----------------------------------------------------------------- |
 * | none     | knows no version                                                  |
 * | fetching | is fetching a version that is newer than the one in its answer    |
 * | kept     | has the file, but no plug-in for it, or a plug-in is still busy   |
 * | used     | has the file, and all its plug-ins use it                         |
 * | refused  | has the file, but a plug-in has gone back to the previous version |
 */
const STATES = ["none", "fetching", "kept", "used", "refused"] as const;

export interface PushedStatus {
  readonly state: typeof STATES[number];
  /** The digest of the version that the member has, if it has one. */
  readonly sha256?: string;
  readonly pushedMs?: number;
  /**
   * Why a plug-in refused the version. In the `fetching` state, why the last try failed. In the
   * `none` state, what went wrong when a staged version was reverted.
   */
  readonly problem?: string;
  /** In the `used` state, says that all users can read a file that should be private. */
  readonly warning?: string;
  /** What happens next after a refusal. */
  readonly next?: string;
  /** Set if the plug-in may not write its file. */
  readonly lacksAccess?: boolean;
  /** Set if the plug-ins' files have their last good content despite the problem. */
  readonly isRestored?: boolean;
  /** Whether the version is staged, and not yet pushed to all members. */
  readonly isTrial?: boolean;
  /**
   * In the `kept` state, whether a plug-in will use the version. In the `none` state, whether one is
   * still restoring its file.
   */
  readonly hasPlugin?: boolean;
  /** Whether the member has a plug-in for the config. */
  readonly isWanted?: boolean;
  /** In the `none` state, when the version was pushed that the member holds back (`held_files.ts`). */
  readonly heldMs?: number;
}

/** Encodes a status as JSON. It shortens `problem` or `warning` until the answer fits. */
export function encodePushedStatus(status: PushedStatus): Uint8Array {
  const { pushedMs, isTrial, hasPlugin, isWanted, isRestored, ...fields } =
    status;
  const bytes = utf8Bytes(JSON.stringify({
    ...fields,
    at: pushedMs,
    restored: isRestored,
    trial: isTrial,
    plugin: hasPlugin,
    wanted: isWanted,
  }));
  if (bytes.length <= ANSWER_BYTES_MAX) return bytes;
  const key = status.warning ? "warning" : "problem";
  const text = status[key] ?? "";
  const shorter = cutText(text, Math.floor(text.length * 0.8));
  return encodePushedStatus({ ...status, [key]: shorter });
}

/** Returns `undefined` if the payload is not a status. */
export function decodePushedStatus(
  payload: Uint8Array,
): PushedStatus | undefined {
  let fields: Record<string, unknown>;
  try {
    fields = Object(parseJson(utf8Text(payload)));
  } catch {
    return undefined;
  }
  const { sha256, at, problem, next, restored, trial, plugin, wanted } = fields;
  const state = STATES.find((each) => each === fields.state);
  if (state === undefined) return undefined;
  return {
    state,
    ...(isSha256(sha256) && { sha256 }),
    ...(isPushTime(at) && { pushedMs: at }),
    ...(isPushTime(fields.heldMs) && { heldMs: fields.heldMs }),
    ...(typeof problem === "string" && { problem }),
    ...(typeof fields.warning === "string" && { warning: fields.warning }),
    ...(typeof next === "string" && { next }),
    ...(fields.lacksAccess === true && { lacksAccess: true }),
    ...(restored === true && { isRestored: true }),
    ...(typeof trial === "boolean" && { isTrial: trial }),
    ...(typeof plugin === "boolean" && { hasPlugin: plugin }),
    ...(typeof wanted === "boolean" && { isWanted: wanted }),
  };
}
