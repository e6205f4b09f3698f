/** The rollout state machine of one member, in virtual time. */

import assert from "node:assert/strict";
import {
  LEASE_MS,
  type MemberRollout,
  NOTES_MAX,
  RECORDS_MAX,
  RolloutStateMachine,
} from "../../../lib/parts/rollout/state_machine.ts";
import type {
  RolloutAnswer,
  RolloutPlan,
} from "../../../lib/parts/rollout/messages.ts";

type Request = Parameters<RolloutStateMachine["handle"]>[0];

const PLAN: RolloutPlan = {
  name: "deploy",
  payload: "v2",
  where: {},
  batch: "1",
  canary: "",
  maxFailed: 0,
  settleMs: 0,
  timeoutMs: 60_000,
};
const SENDER = { id: "r1", by: "first command", name: "deploy" } as const;
const BEGIN = { ...SENDER, do: "begin", plan: PLAN } as const;
const BEGIN_WITH_DRAIN = { ...BEGIN, plan: { ...PLAN, drainMs: 1_000 } };
const RENEW = { ...SENDER, do: "hold" } as const;
const DRAIN = { ...SENDER, do: "drain" } as const;
const RUN = { ...SENDER, do: "run" } as const;
const END = { ...SENDER, do: "end" } as const;
const ABORT = { do: "abort", by: "second command", name: "deploy" } as const;

/** A member that records its tasks instead of performing them. */
class TestMember {
  readonly tasks: string[] = [];
  readonly machine = new RolloutStateMachine({
    inability: () => this.problem,
    isStagedPush: () => false,
  });
  nowMs = 0;
  /** Why the member cannot be deployed. */
  problem: string | undefined;
  #rollout: MemberRollout | undefined;

  constructor(...requests: Request[]) {
    for (const request of requests) this.send(request);
  }

  /** The rollout of the latest task. */
  get rollout(): MemberRollout {
    return this.#rollout ?? assert.fail("there was no task");
  }

  send(request: Request): RolloutAnswer {
    const { answer, task } = this.machine.handle(request, this.nowMs, 0);
    if (task !== undefined) {
      this.tasks.push(task.do);
      this.#rollout = task.rollout;
    }
    return answer;
  }
}

Deno.test("handlers run once, however often the requests are repeated", () => {
  const member = new TestMember(BEGIN, RUN, BEGIN);
  assert.equal(member.send(RUN).state, "running");
  member.rollout.ended(true, "done", 5);
  member.send({ ...BEGIN, retries: true });
  assert.deepEqual(member.send(RUN), {
    id: "r1",
    state: "ok",
    text: "done",
    ms: 5,
  });
  assert.deepEqual(member.tasks, ["run"]);
});

Deno.test("with a drain, handlers run only after the drain and a run request", () => {
  const member = new TestMember(BEGIN_WITH_DRAIN);
  assert.equal(member.send(RUN).state, "waiting");
  assert.equal(member.send(DRAIN).state, "draining");
  member.send(RENEW);
  assert.deepEqual(member.tasks, ["drain"]);
  for (const request of [DRAIN, RUN, RUN]) member.send(request);
  assert.deepEqual(member.tasks, ["drain", "run"]);
  assert.equal(member.rollout.drainTimeLeftMs(0), undefined);
});

Deno.test("a failed member runs again only in a retry", () => {
  const member = new TestMember(BEGIN, RUN);
  member.rollout.ended(false, "exit status 1", 5, { output: "a", stderr: "b" });
  member.send({ ...BEGIN, isResumed: true });
  const { state, hasOutput } = member.send(RUN);
  assert.deepEqual([state, hasOutput], ["failed", true]);
  member.send({ ...BEGIN, isResumed: true, retries: true });
  const again = member.send(RUN);
  assert.deepEqual([again.state, again.hasOutput], ["running", undefined]);
});

Deno.test("a member that missed the start of a rollout runs only in a retry", () => {
  const member = new TestMember({ ...BEGIN, isResumed: true });
  assert.equal(member.send(RUN).state, "unknown");
  assert.match(member.send(RUN).text ?? "", /was away/);
  member.send({ ...BEGIN, isResumed: true, retries: true });
  assert.equal(member.send(RUN).state, "running");
});

Deno.test("a lease locks other commands out until it expires", () => {
  const member = new TestMember(BEGIN);
  const takeOver = { ...BEGIN, by: "second command", isResumed: true };
  member.nowMs = 1_000;
  member.send(RENEW);
  member.nowMs += LEASE_MS - 1;
  assert.match(member.send(takeOver).refused ?? "", /^busy/);
  assert.match(member.send({ ...takeOver, id: "r2" }).refused ?? "", /^busy/);
  assert.ok(member.send({ ...BEGIN, id: "r2" }).refused);
  member.nowMs++;
  assert.equal(member.send(takeOver).refused, undefined);
  assert.match(member.send(RUN).refused ?? "", /taken over/);
  assert.deepEqual(member.tasks, []);
});

Deno.test("a drain that times out also revokes the lease", () => {
  const member = new TestMember(BEGIN_WITH_DRAIN, DRAIN);
  assert.equal(member.rollout.drainTimeLeftMs(LEASE_MS), LEASE_MS);
  member.nowMs = 2 * LEASE_MS;
  assert.equal(member.rollout.drainTimeLeftMs(member.nowMs), 0);
  member.rollout.giveUp();
  const { state, refused } = member.send(RUN);
  assert.deepEqual([state, refused], ["waiting", "this rollout has stopped"]);
});

Deno.test("ending a rollout undoes a drain, but after a run request only on demand", () => {
  const tasksAfter = (...requests: Request[]): string[] =>
    new TestMember(BEGIN_WITH_DRAIN, DRAIN, ...requests).tasks;
  assert.deepEqual(tasksAfter(END, DRAIN, RUN), ["drain", "endDrain"]);
  assert.deepEqual(tasksAfter(RUN, END), ["drain", "run"]);
  assert.deepEqual(tasksAfter(RUN, { ...END, givesBack: true }), [
    "drain",
    "run",
    "endDrain",
  ]);
  const deploying = new TestMember(BEGIN_WITH_DRAIN, DRAIN, RUN);
  deploying.rollout.started();
  assert.equal(deploying.send({ ...END, givesBack: true }).state, "running");
});

Deno.test("a drain starts no sooner than 5 s after the previous drain has ended", () => {
  const member = new TestMember(BEGIN_WITH_DRAIN);
  member.machine.drainEnded(0);
  const plain = new TestMember(BEGIN);
  plain.machine.drainEnded(0);
  assert.equal(plain.send(RUN).state, "running");
  member.nowMs = 4_999;
  assert.equal(member.send(DRAIN).state, "waiting");
  member.nowMs++;
  assert.equal(member.send(DRAIN).state, "draining");
});

Deno.test("an abort kills handlers or undoes the drain, for its rollout name only", () => {
  const running = new TestMember(BEGIN, RUN, { ...ABORT, name: "other" });
  assert.deepEqual(running.tasks, ["run"]);
  assert.equal(running.send(ABORT).state, "running");
  assert.deepEqual(running.tasks, ["run", "kill"]);
  const drained = new TestMember(BEGIN_WITH_DRAIN, DRAIN);
  assert.deepEqual(drained.send(ABORT), drained.send(ABORT));
  assert.equal(drained.send(RUN).code, "aborted");
  assert.deepEqual(drained.tasks, ["drain", "endDrain"]);
});

Deno.test("an abort reports the rollout whose handlers run, and none that has ended", () => {
  const [beginNext, abort] = [
    { ...BEGIN, id: "r2" },
    { ...ABORT, by: "other" },
  ];
  assert.equal(new TestMember(BEGIN, END).send(abort).id, "");
  assert.equal(new TestMember(BEGIN, RUN, END, beginNext).send(abort).id, "r1");
  const member = new TestMember(BEGIN, ABORT, beginNext, { ...RUN, id: "r2" });
  assert.equal(member.send(ABORT).id, "r2");
});

Deno.test("a member shows its newest rollout of a name, but none that was cancelled", () => {
  const other = { id: "r2", name: "other" };
  const member = new TestMember(BEGIN, END, {
    ...BEGIN,
    ...other,
    plan: { ...PLAN, name: "other" },
  });
  assert.equal(member.send({ do: "look", name: "deploy" }).id, "r1");
  assert.equal(member.send({ do: "look" }).id, "r2");
  member.send({ ...END, ...other, isCancelled: true });
  assert.equal(member.send({ do: "look" }).id, "r1");
});

Deno.test("each recheck runs once, and can fail a member that had succeeded", () => {
  const member = new TestMember(BEGIN, RUN);
  member.rollout.passedChecks("all");
  assert.equal(member.send(RUN).verified, undefined);
  member.rollout.ended(true, "", 5);
  assert.equal(member.send({ ...RUN, recheck: "1" }).isChecking, true);
  member.rollout.rechecked(undefined);
  assert.equal(member.send({ ...RUN, recheck: "1" }).isChecking, undefined);
  member.send({ ...RUN, recheck: "2" });
  member.rollout.rechecked("its check fails");
  assert.equal(member.send({ ...RUN, recheck: "3" }).state, "failed");
  assert.deepEqual(member.tasks, ["run", "recheck", "recheck"]);
});

Deno.test("a resume repeats a staged config that was rolled back", () => {
  const member = new TestMember(BEGIN, RUN);
  member.rollout.ended(true, "", 5);
  member.rollout.rolledBack();
  assert.equal(member.send({ ...BEGIN, isResumed: true }).state, "waiting");
  member.rollout.ended(false, "rejected", 5);
  member.rollout.rolledBack();
  assert.equal(member.send(RENEW).text, "rejected");
});

Deno.test("a member that cannot be deployed fails without being drained", () => {
  const member = new TestMember(BEGIN_WITH_DRAIN);
  member.problem = "no handler";
  const { state, text } = member.send(DRAIN);
  assert.deepEqual([state, text, member.tasks], ["failed", "no handler", []]);
});

Deno.test("a second rollout does not run while handlers of the first still do", () => {
  const member = new TestMember(BEGIN, RUN, END, { ...BEGIN, id: "r2" });
  assert.match(member.send({ ...RUN, id: "r2" }).text ?? "", /still busy/);
  assert.deepEqual(member.tasks, ["run"]);
});

Deno.test("a request cannot use the id of a rollout with another name", () => {
  const member = new TestMember(BEGIN);
  assert.ok(member.send({ ...RUN, name: "other" }).refused);
  assert.deepEqual(member.tasks, []);
});

Deno.test("the oldest rollout is forgotten at the limit", () => {
  const member = new TestMember();
  for (let i = 0; i <= RECORDS_MAX; i++) {
    member.send({ ...BEGIN, id: `r${i}` });
    member.send({ ...END, id: `r${i}` });
  }
  assert.equal(member.send({ ...RENEW, id: "r0" }).state, "unknown");
  assert.equal(member.send({ ...RENEW, id: "r1" }).state, "waiting");
});

Deno.test("at the limit, states of further members are dropped, but updates are stored", () => {
  const notes = Object.fromEntries(
    Array.from({ length: NOTES_MAX }, (_, i) => [`n${i}`, "running"] as const),
  );
  const member = new TestMember(BEGIN, { ...SENDER, do: "note", notes });
  member.send({ ...SENDER, do: "note", notes: { n0: "ok", extra: "ok" } });
  const recall = { ...SENDER, do: "recall", nodes: ["n0", "extra"] } as const;
  assert.deepEqual(member.send(recall).notes, { n0: "ok" });
});

const LATER = { id: "r2", by: "later command", name: "deploy" } as const;
const OVERTAKEN = "this rollout was overtaken by rollout r2 of deploy";

Deno.test("an expired lease cannot be renewed after another rollout has run", () => {
  const member = new TestMember(BEGIN);
  member.nowMs = LEASE_MS;
  for (const request of [BEGIN, RENEW, END]) {
    assert.equal(member.send({ ...request, ...LATER }).refused, undefined);
  }
  for (const request of [RENEW, RUN]) {
    assert.equal(member.send(request).refused, OVERTAKEN);
  }
  assert.deepEqual(member.tasks, []);
  member.send({ ...BEGIN, by: "resuming command", isResumed: true });
  assert.equal(
    member.send({ ...RUN, by: "resuming command" }).state,
    "running",
  );
});

Deno.test("an expired lease cannot be renewed while another rollout begins", () => {
  const member = new TestMember(BEGIN);
  member.nowMs = LEASE_MS;
  member.send({ ...BEGIN, ...LATER });
  assert.equal(member.send(RUN).refused, OVERTAKEN);
  assert.deepEqual(member.tasks, []);
  member.send({ ...END, ...LATER, isCancelled: true });
  assert.equal(member.send(RUN).state, "running");
});
