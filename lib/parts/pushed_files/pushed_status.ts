/**
 * What a member answers when `serf config status` asks it about a pushed file.
 *
 * The question is a query with the name of the file. Only members with the tag
 * `bodies` get it, so HashiCorp's agents and their scripts do not.
 */

import { isPushTime, isSha256 } from "./file_reference.ts";
import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import { parseJson } from "../../kit/schema.ts";
import { cutText } from "../../kit/short_text.ts";

/** The tag of members that take files: the number of their port. */
export const FILES_TAG = "bodies";

/** Longest answer, bytes. Answers to queries have at most 1 KiB with their heads. */
const ANSWER_BYTES_MAX = 800;

/**
 * | State    | The member                                             |
 * | -------- | ------------------------------------------------------ |
 * | none     | knows no version                                       |
 * | fetching | fetches a newer version than the one it answers with   |
 * | kept     | has it, and no plug-in, or one that has not answered   |
 * | used     | has it in use, say all plug-ins                        |
 * | refused  | has it, but a plug-in went back to the version before  |
 */
const STATES = ["none", "fetching", "kept", "used", "refused"] as const;

export interface PushedStatus {
  readonly state: typeof STATES[number];
  /** The newest version that is there; absent if `none`. */
  readonly sha256?: string;
  readonly pushedMs?: number;
  /** Why it was refused; if `fetching`, why the last try has failed. */
  readonly problem?: string;
  /**
   * Whether only this member has the version, before it is pushed to all. Absent if its
   * release cannot try one.
   */
  readonly isTrial?: boolean;
  /** If `kept`: whether a plug-in will use it. Absent with earlier releases. */
  readonly hasPlugin?: boolean;
}

/** Cuts the end of the problem off if the answer would be too long. */
export function encodePushedStatus(status: PushedStatus): Uint8Array {
  const { pushedMs, isTrial, hasPlugin, problem = "", ...fields } = status;
  const bytes = utf8Bytes(JSON.stringify({
    ...fields,
    at: pushedMs,
    problem: status.problem,
    trial: isTrial,
    plugin: hasPlugin,
  }));
  if (bytes.length <= ANSWER_BYTES_MAX) return bytes;
  const shorter = cutText(problem, Math.floor(problem.length * 0.8));
  return encodePushedStatus({ ...status, problem: shorter });
}

/** @returns `undefined` for any other text */
export function decodePushedStatus(
  payload: Uint8Array,
): PushedStatus | undefined {
  let fields: Record<string, unknown>;
  try {
    fields = Object(parseJson(utf8Text(payload)));
  } catch {
    return undefined;
  }
  const { sha256, at, problem, trial, plugin } = fields;
  const state = STATES.find((each) => each === fields.state);
  if (state === undefined) return undefined;
  return {
    state,
    ...(isSha256(sha256) && { sha256 }),
    ...(isPushTime(at) && { pushedMs: at }),
    ...(typeof problem === "string" && { problem }),
    ...(typeof trial === "boolean" && { isTrial: trial }),
    ...(typeof plugin === "boolean" && { hasPlugin: plugin }),
  };
}
