/** Two minutes of `deno task lab operation`: fixed plans with what has caused outages. */

import assert from "node:assert/strict";
import { parsePlan } from "./plan.ts";
import { judge } from "./guarantees/mod.ts";
import { playInSandbox, whatIsMissing } from "./real_run.ts";
import { timelineOf } from "./timeline.ts";
import { tempFolder } from "../../test/tools/folder.ts";
import { SERF } from "../../test/tools/serf.ts";

const PLAN = parsePlan([
  // A drain outlasts an upgrade, which costs no request, and a rollout.
  "0s drain w3,w4 via mon for 20s",
  "6s upgrade w1,w2,w3,w4",
  // A wave of the two servers that are left would leave none, so it must be split.
  "10s rollout mon -drain -batch=2",
  // The balancer is away during a push and a rotation.
  "22s reboot lb for 14s",
  "24s push db",
  "24s rotate w1",
].join(";"));

const MISSING = whatIsMissing();
const NAME = "a site keeps the promises of an operation";

Deno.test({
  name: MISSING === undefined ? NAME : `${NAME} (ignored: ${MISSING})`,
  ignore: MISSING !== undefined,
  async fn() {
    using logs = tempFolder({});
    const setup = { serf: SERF, logFolder: logs.path };
    const history = await playInSandbox(PLAN, setup);
    const { violations } = judge(history);
    const timeline = timelineOf(history, violations);
    assert.equal(violations.length, 0, timeline);
    // On an overloaded machine, a command may run out of time and say so.
    if (history.stalls.length > 0) return;
    const done = history.commands.filter(({ code }) => code === 0);
    for (const kind of ["drain", "undo", "push", "rotate"]) {
      assert.ok(
        done.some((each) => each.kind === kind),
        `No ${kind}\n${timeline}`,
      );
    }
  },
});

/** HAProxy runs on while its agent is down. A drain must fail then, or move the requests. */
const WITHOUT_BALANCER = parsePlan(
  "0s crash lb for 30s; 1s drain w1 for 28s -wait",
);

Deno.test({
  name:
    "no request follows a successful drain while the balancer's agent is down",
  ignore: MISSING !== undefined,
  async fn() {
    using logs = tempFolder({});
    const setup = { serf: SERF, logFolder: logs.path };
    const history = await playInSandbox(WITHOUT_BALANCER, setup);
    const { violations } = judge(history);
    assert.equal(violations.length, 0, timelineOf(history, violations));
  },
});
