import assert from "node:assert/strict";
import { fc } from "../properties.ts";
import { Deadlines, type Timer } from "../../lib/kit/deadlines.ts";

Deno.test("Deadlines agrees with a sorted list under random operations", async () => {
  const operation = fc.oneof(
    fc.record({ op: fc.constant("add" as const), at: fc.nat(50) }),
    fc.record({ op: fc.constant("clear" as const), at: fc.nat(50) }),
    fc.record({ op: fc.constant("set" as const), at: fc.nat(50) }),
    fc.record({ op: fc.constant("take" as const), at: fc.nat(50) }),
  );
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 200 }), (operations) => {
      const table = new Deadlines<number>();
      const timers: Timer<number>[] = [];
      let model: { at: number; order: number; value: number }[] = [];
      let order = 0;
      for (const { op, at } of operations) {
        const chosen = at % Math.max(timers.length, 1);
        const timer = timers[chosen];
        if (op === "add") {
          model.push({ at, order: order++, value: timers.length });
          timers.push(table.add(at, timers.length));
        } else if (op === "clear" && timer !== undefined) {
          timer.clear();
          model = model.filter(({ value }) => value !== chosen);
        } else if (op === "set" && timer !== undefined) {
          timer.set(at);
          model = model.filter(({ value }) => value !== chosen);
          model.push({ at, order: order++, value: chosen });
        } else if (op === "take") {
          model.sort((a, b) => a.at - b.at || a.order - b.order);
          const first = model[0];
          const due = first !== undefined && first.at <= at ? first : undefined;
          if (due !== undefined) model.shift();
          assert.equal(table.takeDue(at), due?.value);
        }
        assert.equal(table.size, model.length);
        const earliest = Math.min(...model.map((held) => held.at));
        assert.equal(table.nextMs(), model.length === 0 ? undefined : earliest);
      }
    }),
  );
});

Deno.test("set() clears a timer for Infinity, and sets it again", () => {
  const table = new Deadlines<string>();
  const timer = table.add(Infinity, "a");
  assert.deepEqual([table.size, table.nextMs()], [0, undefined]);
  timer.set(7);
  assert.equal(table.takeDue(7), "a");
  assert.equal(timer.atMs, Infinity);
  timer.set(9);
  timer.set(Infinity);
  assert.equal(table.size, 0);
});

Deno.test("nothing revives a closed timer, or a timer of a closed table", () => {
  const table = new Deadlines<string>();
  const closed = table.add(1, "closed");
  const running = table.add(2, "running");
  const idle = table.add(Infinity, "idle");
  closed.close();
  closed.clear();
  closed.set(1);
  assert.deepEqual([closed.isSet, closed.isClosed], [false, true]);
  assert.equal(table.nextMs(), 2);
  table.close();
  for (const timer of [running, idle, table.add(3, "late")]) timer.set(4);
  assert.equal(table.size, 0);
});
