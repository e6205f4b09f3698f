/** The report of a check, as the RPC port and the HTTP API return it. */

import {
  flag,
  object,
  oneOf,
  optional,
  text,
  type ValueOf,
} from "../../kit/schema.ts";

/** The levels of health, from best to worst. */
export const LEVELS = ["passing", "warning", "critical"] as const;
export type HealthLevel = typeof LEVELS[number];

/** A check, as its own agent shows it. Times are as in RFC 3339. */
export const CHECK = object({
  name: text("Its name in the configuration"),
  service: optional(text("The service that it is about, if it has several")),
  kind: oneOf(["http", "tcp", "exec", "ttl"], "The kind of check"),
  // `pending` means no result yet. `starting` means critical, but within the start period.
  state: oneOf(
    ["pending", "starting", ...LEVELS],
    "Its state; pending means that it has no result yet",
  ),
  since: text("When it entered this state"),
  held_until: optional(
    text(
      "Until when other members still see it as failing, because it is flapping",
    ),
  ),
  checked: optional(text("When it had its last result")),
  level: optional(oneOf(LEVELS, "The last result")),
  output: text("The output of the last result"),
  shortage: optional(
    flag("Set if the agent has lacked processes, files or memory to run it"),
  ),
});

export type CheckReport = ValueOf<typeof CHECK>;
export type CheckState = CheckReport["state"];
