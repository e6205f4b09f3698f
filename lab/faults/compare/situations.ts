/** All situations, in the order of the table. */

import type { Situation } from "./situation.ts";
import { ADDRESSES } from "./situations/addresses.ts";
import { EVENTS } from "./situations/events.ts";
import { FIREWALLS } from "./situations/firewalls.ts";
import { MEMBERS } from "./situations/members.ts";
import { QUERIES } from "./situations/queries.ts";
import { FOREIGN_NODES } from "./situations/foreign_nodes.ts";

export const SITUATIONS: readonly Situation[] = [
  ...ADDRESSES,
  ...FOREIGN_NODES,
  ...FIREWALLS,
  ...MEMBERS,
  ...EVENTS,
  ...QUERIES,
];
