/**
 * A drain takes a member out of the load balancers. It is the member's own tag `drain=yes`, which the
 * plug-ins of all agents follow. This directory sets that tag, keeps the last server, and confirms
 * the effect. `serf drain`, the HTTP port and rollouts use it. This is the way of `serf drain -wait`:
 *
 *     the command (client/)              the member               each load balancer's agent
 *     ─────────────────────              ──────────               ──────────────────────────
 *     1 who has server lists? ────────────── askProgress ───────▶ answers.ts
 *       balancers.ts: refreshDown
 *       silence.ts: who need not answer?
 *     2 is it the last server? ───────────── askNeeded ─────────▶ last_server.ts decides;
 *       group_in_need.ts                                          agreed_drains.ts reserves it
 *     3 drain ─── serf-drain ──────────▶ drained_member.ts
 *       drain_request.ts                 sets and stores the tag
 *                                        (lib/agent/tags/) ─ gossip ─▶ the plug-in changes HAProxy
 *     4 has it been applied? ─────────────── askProgress ───────▶ answers.ts asks each plug-in
 *       verdict.ts: pass, wait or fail ◀─────────────────────────  (plugins/kinds/…/drain_verdict.ts)
 *
 * `cmd/drain.ts` calls `drainAndWait` in `client/drain_wait.ts`, which takes these steps in order, and
 * repeats step 2 during step 4. In step 2, the command itself judges the member's role. A plain drain
 * takes step 3, and then only warns. A rollout drains by its own request in step 3
 * (`lib/parts/rollout/client/traffic.ts`). `questions.ts` defines the questions. They travel in the
 * query of rollouts, so `lib/parts/rollout/rollout.ts` passes them to `answers.ts`.
 */

import type { Part } from "../part.ts";
import { SETTINGS } from "./settings.ts";

export const drains = {
  stage: "agent",
  opens: "onDemand",
  settings: SETTINGS,
  queries: ["serf-drain", "serf-drain-note"],
  load: () => import("./drained_member.ts"),
} as const satisfies Part;
