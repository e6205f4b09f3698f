/** The settings for catching up. */

import { RECORD_PREFIX } from "../../kit/file_payload.ts";
import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  catchUp: {
    kind: "list",
    key: "catch_up",
    flag: "catch-up=NAME",
    takes: 'names of rollouts, such as ["deploy"]',
    effect:
      "Rollouts that this member runs by itself if it has missed them, before it gets traffic. Needs `bodies_dir` and `snapshot_path`",
    help:
      "Rollout that this member runs by itself if it has missed it, before it gets traffic. Needs -bodies-dir and -snapshot. May be given several times",
    appliedBy: "reload",
  },
} satisfies Part["settings"];

export type CatchUpSettings = ValuesOf<typeof SETTINGS> & {
  readonly bodiesDir: string;
  readonly snapshotPath: string;
};

/** The name of its record must be that of a pushed file, which has at most 64 characters. */
export const NAME_LENGTH_MAX = 64 - RECORD_PREFIX.length;

export function isRecordable(name: string): boolean {
  return /^[\w.-]+$/.test(name) && name.length <= NAME_LENGTH_MAX;
}
