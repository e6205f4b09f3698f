/**
 * The *clock event* spreads the event clock after two groups have met (see `push_pull.ts`).
 *
 * It is an ordinary user event on the wire, because no other gossip advances the event clock of
 * HashiCorp's agents. Our agents pass it on, but never deliver it.
 */

import { EMPTY_BYTES } from "../../kit/bytes.ts";

export const CLOCK_EVENT = {
  name: "_serf_clock",
  payload: EMPTY_BYTES,
  coalesce: false,
} as const;
