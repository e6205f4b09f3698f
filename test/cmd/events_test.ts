import assert from "node:assert/strict";
import { Journal } from "../../lib/parts/journal/journal.ts";
import { serf } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";

/** Records in the log when the command begins. */
const RECORDS = 1_200;

/** An agent that sees another event whenever it has answered. */
function busyAgent(): FakeTarget {
  let count = RECORDS;
  return new FakeTarget({
    readEvents({ since, max }) {
      const last = count++;
      if (last > RECORDS + 10) throw new Error("The command does not end");
      const first = Number(/^0-(\d+)$/.exec(since)?.[1] ?? 0) + 1;
      const end = Math.min(last, first + max - 1);
      const at = "2026-12-20T12:00:00.000Z";
      const records = Array.from({ length: end - first + 1 }, (_, i) => {
        const id = first + i;
        return JSON.stringify({
          id: `0-${id}`,
          at,
          type: "user",
          name: `e${id}`,
        });
      });
      return Promise.resolve({
        records,
        next: `0-${end}`,
        lost: 0,
        hasMore: end < last,
      });
    },
  });
}

for (const command of ["events", "timeline"]) {
  Deno.test(`serf ${command} fails if the agent does not say whether it has more`, async () => {
    const page = { records: [], next: "0-0", lost: 0 };
    const agent = new FakeTarget({ readEvents: () => Promise.resolve(page) });
    const { code, stdout, stderr } = await serf([command], { agent });
    assert.equal(code, 1);
    assert.match(stdout + stderr, /too old.*upgrade it/);
  });

  Deno.test(`serf ${command} ends although new events keep coming`, async () => {
    const { stdout } = await serf([command], { agent: busyAgent() });
    const lines = stdout.trimEnd().split("\n");
    assert.ok(lines.length >= RECORDS, `${lines.length} lines`);
    assert.match(lines[RECORDS - 1] ?? "", /\be1200\b/);
  });

  Deno.test(`serf ${command} reads all that happened to thousands of members, and how far back the memory goes`, async () => {
    const agent = new FakeTarget({
      journal: new Journal({ now: () => 1_000 }),
    });
    const tags = { role: "x".repeat(1_000) };
    for (let n = 1; n <= 3; n++) {
      const members = Array.from(
        { length: 300 },
        (_, i) => member(`m${n}-${i}`, { tags }),
      );
      agent.journal.addEvent({ type: "member-join", members });
    }
    const { stdout, stderr } = await serf([command], { agent });
    for (const n of [1, 2, 3]) assert.match(stdout, new RegExp(`m${n}-0`));
    assert.match(stderr, /in memory, back to 1970-01-01 00:00:01Z/);
  });
}
