import assert from "node:assert/strict";
import { Deadlines } from "../../lib/kit/deadlines.ts";
import {
  type IncrementalTask,
  NEW_MEMBER_COST,
  TaskRunner,
} from "../../lib/kit/incremental_tasks.ts";

/** Deals with so many members, one by one. */
function* taskOf(members: number, onEnd: () => void): IncrementalTask {
  for (let i = 0; i < members; i++) yield NEW_MEMBER_COST;
  onEnd();
}

Deno.test("a short incremental task is done at once, a long one in steps, in their order", () => {
  const deadlines = new Deadlines();
  const moment = { nowMs: 0 };
  const tasks = new TaskRunner(deadlines, moment);
  const ended: [string, number][] = [];
  const start = (name: string, members: number) =>
    tasks.start(taskOf(members, () => ended.push([name, moment.nowMs])));
  start("short", 10);
  assert.deepEqual(ended, [["short", 0]]);
  start("long", 300);
  start("second", 1);
  assert.equal(ended.length, 1);
  for (let nowMs; (nowMs = deadlines.nextMs()) !== undefined;) {
    moment.nowMs = nowMs;
    deadlines.takeDue(nowMs)?.(nowMs);
  }
  assert.deepEqual(ended.slice(1), [["long", 10], ["second", 10]]);
});

Deno.test("an incremental task may start any number of others", () => {
  const tasks = new TaskRunner(new Deadlines(), { nowMs: 0 });
  let count = 0;
  const startMany = () => {
    for (let i = 0; i < 100; i++) {
      tasks.start(taskOf(200, () => count++));
    }
  };
  tasks.start(taskOf(1, startMany));
  // The last ones may take their time.
  assert.equal(count, 84);
});

Deno.test("an incremental task that throws is over, and the others go on", () => {
  const deadlines = new Deadlines();
  const tasks = new TaskRunner(deadlines, { nowMs: 0 });
  const ended: string[] = [];
  const fail = () => {
    throw new Error("a bug");
  };
  const workThrough = () => {
    for (let nowMs; (nowMs = deadlines.nextMs()) !== undefined;) {
      deadlines.takeDue(nowMs)?.(nowMs);
    }
  };
  assert.throws(() => tasks.start(taskOf(1, fail)), /a bug/);
  tasks.start(taskOf(1, () => ended.push("first")));
  assert.deepEqual(ended, ["first"]);

  tasks.start(taskOf(200, fail));
  tasks.start(taskOf(1, () => ended.push("second")));
  assert.throws(workThrough, /a bug/);
  workThrough();
  assert.deepEqual(ended, ["first", "second"]);
  assert.equal(deadlines.size, 0);
});
