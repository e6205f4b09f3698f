/** What the clients of an agent learn of its checks. */

import {
  object,
  oneOf,
  optional,
  text,
  type ValueOf,
} from "../../kit/schema.ts";

/** How well a service is, from good to bad. */
export const LEVELS = ["passing", "warning", "critical"] as const;
export type Level = typeof LEVELS[number];

/** A check, as its own agent shows it. Times are as in RFC 3339. */
export const CHECK = object({
  name: text("Its name in the configuration"),
  service: optional(text("The service that it is about, if it has several")),
  kind: oneOf(["http", "tcp", "exec", "ttl"], "What it looks at"),
  // `pending`: without a result. `starting`: critical, but it may still need time.
  state: oneOf(
    ["pending", "starting", ...LEVELS],
    "What others are told, apart from pending",
  ),
  since: text("Since when"),
  held_until: optional(
    text("Until when others go by its failures, because it keeps failing"),
  ),
  checked: optional(text("When it had its last result")),
  level: optional(oneOf(LEVELS, "The last result")),
  output: text("What the service has said then"),
});

export type CheckReport = ValueOf<typeof CHECK>;
export type CheckState = CheckReport["state"];
