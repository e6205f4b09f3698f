import assert from "node:assert/strict";
import {
  byStateAndName,
  severityOf,
  STATES,
} from "../../../../lib/parts/http/ui/states.js";
import type { MemberStatus } from "../../../../lib/serf/member/member.ts";
import { isBroken, type ServerRemark } from "../../../../lib/views/summary.ts";

/** The type check fails if these two lack a state of the agent, or have another. */
const STATUSES: Record<MemberStatus, true> = {
  none: true,
  alive: true,
  leaving: true,
  left: true,
  failed: true,
};
const REMARKS: Record<ServerRemark["state"], true> = {
  "failed": true,
  "unreachable": true,
  "critical": true,
  "deploy-failed": true,
  "damped": true,
  "down": true,
  "flapping": true,
  "no-port": true,
  "warning": true,
  "recovered": true,
  "drained": true,
  "weight-0": true,
  "left": true,
  "standby": true,
};

Deno.test("the table has exactly the states that the agent reports, each once", () => {
  assert.deepEqual(
    STATES.map(({ word }) => word).sort(),
    Object.keys({ ...STATUSES, ...REMARKS }).sort(),
  );
});

Deno.test("the table and the summaries agree on which states are broken", () => {
  for (const state of Object.keys(REMARKS) as ServerRemark["state"][]) {
    assert.equal(
      severityOf(state) === "broken",
      isBroken({ name: "a", state, gets_traffic: false }),
      state,
    );
  }
});

Deno.test("members are sorted by state, then by name", () => {
  const sorted = [
    { state: "of a newer agent", name: "z" },
    { state: "failed", name: "web9" },
    { state: "drained", name: "web3" },
    { state: "alive", name: "web02" },
    { state: "alive", name: "web2" },
    { state: "alive", name: "web10" },
    { state: "left", name: "a" },
  ];
  assert.deepEqual(sorted.toReversed().sort(byStateAndName), sorted);
});
