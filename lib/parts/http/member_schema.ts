/** The OpenAPI schemas of members. `lib/views/member_json.ts` makes the JSON itself. */

import {
  flag,
  integer,
  list,
  nullable,
  number,
  object,
  oneOf,
  optional,
  record,
  text,
} from "../../kit/schema.ts";

const STATUSES = ["none", "alive", "leaving", "left", "failed"] as const;

export const MEMBER = object({
  name: text("Unique in the cluster"),
  addr: text("IP address for gossip"),
  port: integer("Port for gossip"),
  status: oneOf(STATUSES, "As this agent sees it"),
  tags: record(text("The value"), "The member's tags"),
  protocol: integer("Version of the Serf protocol"),
  since: text("When it got this status, as far as this agent knows"),
  rtt_ms: optional(
    number("Estimated round trip time from this agent; absent if unknown"),
  ),
  service: object({
    addr: text("The `addr` tag, or else the gossip address"),
    port: optional(integer("The `port` tag")),
    ports: record(integer("The port"), "The `port.NAME` tags, by name"),
    weight: number("The `weight` tag, or else 1"),
    slot: optional(text("The `slot` tag")),
    backup: flag("Whether it has the tag `backup=yes`"),
    drain: flag("Whether it has the tag `drain=yes`"),
    health: optional(oneOf(
      ["warning", "critical"],
      "The worst state of its checks; absent if all pass",
    )),
    checks: optional(list(text("The name"), "The checks in that state")),
    port_health: optional(record(
      oneOf(
        ["warning", "critical"],
        "The worst state of that service's checks",
      ),
      "By the NAME of a tag `port.NAME`; only where it differs",
    )),
  }, "What the tags say about the member's service"),
  gets_work: optional(flag(
    "Whether programs that follow the list send it traffic",
  )),
  unreachable: optional(flag(
    "Present if it is alive, but no member can reach its machine; it then has the critical check `unreachable`",
  )),
  flapping: optional(
    text(
      "Present if it is flapping: why it keeps the state in which it failed, although it may be back",
    ),
  ),
});

export const HELD = nullable(object({
  by: oneOf(
    ["shrink", "alone", "cold"],
    "Why the list retains servers, or is still empty",
  ),
  since: text("Since when the list retains servers, or is empty"),
  until: optional(
    text("When it stops retaining them, unless the members recover earlier"),
  ),
  text: text("The human-readable reason"),
}, "Why `members` is an older list; null if it is current"));
