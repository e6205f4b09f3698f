/** The settings for the event log. */

import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  eventLog: {
    kind: "text",
    key: "event_log",
    flag: "event-log=DIR",
    takes: "a directory path",
    effect:
      "Directory that stores the events that this member sees, for `serf events` and `serf timeline`",
    needs: ["read", "write"],
    lock: { kind: "folder", name: "event-log" },
    appliedBy: "restart",
  },
  eventLogMib: {
    kind: "integer",
    default: 64,
    min: 1,
    key: "event_log_mib",
    takes: "a whole number, such as 256",
    effect:
      "Maximum size of the event log in MiB. When it is full, the oldest records are deleted. 64 MiB hold two million small events",
    appliedBy: "restart",
  },
} satisfies Part["settings"];

export type EventLogSettings = ValuesOf<typeof SETTINGS>;
