import assert from "node:assert/strict";
import { OwnPauses } from "../../../lib/swim/pauses/own_pauses.ts";
import { LoneEngine } from "../protocol/lone_engine.ts";

Deno.test("a short pause does not hide the backlog of a long one just before it", () => {
  const pauses = new OwnPauses();
  pauses.detect(60_000, 50_000);
  assert.equal(pauses.waitedMs(60_000), 50_000);
  pauses.detect(60_500, 1_500);
  assert.equal(pauses.waitedMs(60_500), 50_000);
  assert.equal(pauses.waitedMs(70_000), 0, "the backlog has been read");
  pauses.detect(70_000, 1_500);
  assert.equal(pauses.waitedMs(70_000), 1_500);
});

for (const isAckWaiting of [false, true]) {
  Deno.test(`a pause during a probe is one fact, ${isAckWaiting ? "with" : "without"} an ack in the backlog`, () => {
    const lone = new LoneEngine("b", { factsMax: 100 });
    lone.advance(30_000);
    const ping = lone.nextPing();
    lone.nowMs += 20_000;
    // The ack ends the round, and with it the only overdue timer.
    if (isAckWaiting) lone.ack(ping);
    lone.answersPings = true;
    lone.advance(5_000);
    assert.deepEqual(lone.facts(/^late/), ["late a 19500"]);
    const facts = [...lone.engine.facts?.newestFirst() ?? []];
    assert.equal(facts.find(({ value }) => value === 19_500)?.count, 1);
  });
}
