/** Recording a snapshot: which lines are written, when, and what they mean. */

import assert from "node:assert/strict";
import { fc } from "../../properties.ts";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import {
  LEFT_MEMBERS_MAX,
  LINE_BYTES_MAX,
} from "../../../lib/serf/snapshot/file.ts";
import {
  FILES,
  Life,
  readText,
  recordedText,
  stateOf,
} from "../../tools/serf/snapshots.ts";

/** Makes a life do what a real node must have done to write such a line. */
function play(life: Life, line: string): void {
  const [, word = "", rest = ""] = /^([a-z-]+):? ?(.*)$/.exec(line) ?? [];
  const [name = "", address] = rest.split(" ");
  switch (word) {
    case "alive":
      return life.member("member-join", name, address);
    case "not-alive":
      return life.member("member-failed", name);
    case "clock":
      return life.clock(BigInt(rest));
    case "event-clock":
      return life.userEvent(BigInt(rest));
    case "query-clock":
      return life.query(BigInt(rest));
    case "leave":
      return life.leave();
    default:
      throw new Error(`No node writes ${JSON.stringify(line)}`);
  }
}

const REAL = FILES.map(({ name }) => name).filter((name) =>
  name.startsWith("snapshot_real_")
);

Deno.test("Snapshot writes the same lines as a real agent", () => {
  assert.equal(REAL.length, 14);
  for (const name of REAL) {
    const text = recordedText(name);
    // A line that follows a leave and its clock was written by the next life.
    const lives = text.split(/(?<=^leave\nclock: \d+\n)/m);
    let life = new Life("");
    lives.forEach((lines, i) => {
      if (i > 0) life = new Life(life.text);
      for (const line of lines.trimEnd().split("\n")) play(life, line);
    });
    // Ours notes beside it, in a comment, where a failed member was.
    const common = life.text.replaceAll(/^# failed: .*\n/gm, "");
    assert.equal(common, text, name);
  }
});

Deno.test("Snapshot compacts as the real library does (`snapshot_compaction_256`)", () => {
  const life = new Life("", { compactBytesMin: 256 });
  life.parts.core.clock.witness(99n);
  life.member("member-join", "n1", "127.0.0.1:7001");
  for (let ltime = 1n; ltime <= 40n; ltime++) life.userEvent(ltime);
  assert.equal(life.text, recordedText("snapshot_compaction_256"));
  assert.ok(life.writes.includes("replace sync"));
});

Deno.test("Snapshot sets a timer for a clock that moved, until its line is written", () => {
  const life = new Life("");
  const { core } = life.parts;
  life.snapshot.watchClock();
  assert.equal(core.deadlines.nextMs(), undefined);
  core.clock.witness(4n);
  core.moment.nowMs = 10;
  life.snapshot.watchClock();
  core.moment.nowMs = 400;
  life.snapshot.watchClock();
  assert.equal(core.deadlines.nextMs(), 510);
  life.member("member-update", "a");
  assert.equal(core.deadlines.nextMs(), undefined);
  core.moment.nowMs = 450;
  life.snapshot.watchClock();
  assert.equal(core.deadlines.nextMs(), undefined);
});

Deno.test("Snapshot keeps the address of a failed member until it is forgotten", () => {
  const life = new Life("");
  life.member("member-join", "a", "1.1.1.1:1");
  life.member("member-failed", "a", "1.1.1.1:1");
  assert.equal(
    life.text,
    "alive: a 1.1.1.1:1\nnot-alive: a\n# failed: a 1.1.1.1:1\n",
  );
  const failed = () => [...readText(life.text).failed];
  assert.deepEqual(failed(), [["a", "1.1.1.1:1"]]);
  for (const end of ["member-join", "member-leave", "member-reap"] as const) {
    life.member("member-failed", "a", "1.1.1.1:1");
    life.snapshot.rewrite();
    life.take();
    assert.deepEqual(failed(), [["a", "1.1.1.1:1"]]);
    life.member(end, "a", "1.1.1.1:1");
    assert.deepEqual(failed(), [], end);
    assert.equal(
      readText(life.text).members.size,
      end === "member-join" ? 1 : 0,
    );
  }
  life.member("member-failed", "a", "1.1.1.1:1");
  life.leave();
  assert.deepEqual(failed(), []);
  const again = readText(life.text, { rejoinAfterLeave: true });
  assert.deepEqual([...again.failed], [["a", "1.1.1.1:1"]]);
});

Deno.test("Snapshot keeps 1,024 failed members, the newest, and reads as many", () => {
  const life = new Life("");
  for (let i = 0; i < 1_030; i++) life.member("member-failed", `n${i}`);
  assert.equal(readText(life.text).failed.size, 1_024);
  life.snapshot.rewrite();
  life.take();
  const { failed, complaints } = readText(life.text);
  assert.equal(failed.size, 1_024);
  assert.equal([...failed.keys()][0], "n6");
  assert.deepEqual(complaints, []);
  assert.equal(readText("# failed: \n# failed: x\n# y\n").failed.size, 0);
});

Deno.test("Snapshot never moves a clock back, or past the last time", () => {
  const life = new Life("clock: 9\nevent-clock: 8\nquery-clock: 7\n");
  life.clock(3n);
  life.userEvent(8n);
  life.query(6n);
  assert.deepEqual(life.writes, []);
  assert.equal(life.parts.core.clock.time, 10n);
  assert.equal(life.parts.core.eventClock.time, 9n);
  assert.equal(life.parts.core.queryClock.time, 8n);
  // The clock wraps to zero, of which there is no time before.
  life.clock(0xffff_ffff_ffff_ffffn);
  assert.equal(life.parts.core.clock.time, 0n);
  assert.deepEqual(life.writes, []);
});

Deno.test("Snapshot does not let a member write lines of its own", () => {
  const life = new Life("");
  const names = [
    "evil\nleave",
    "evil 1.1.1.1:1\nclock: 18446744073709551615",
    "x\0leave",
    "x".repeat(LINE_BYTES_MAX),
    "\u00e9".repeat(LINE_BYTES_MAX / 2),
  ];
  for (const name of names) {
    life.member("member-join", name);
    life.member("member-failed", name);
  }
  assert.equal(life.text, "");
  assert.deepEqual(life.parts.takeLog(), [
    '[WARN] serf: Cannot record members with a name like "evil\\nleave" in the snapshot',
  ]);
  // Longest name that the SWIM layer lets in.
  life.member("member-join", "\u4e16".repeat(512));
  life.snapshot.rewrite();
  life.take();
  assert.equal(readText(life.text).members.size, 1);
});

for (const rejoinAfterLeave of [false, true]) {
  Deno.test(`Snapshot means the same after a leave and a compaction (rejoinAfterLeave ${rejoinAfterLeave})`, () => {
    const life = new Life("", { rejoinAfterLeave });
    life.member("member-join", "a");
    life.member("member-join", "b");
    life.userEvent(3n);
    life.query(4n);
    life.clock(5n);
    life.leave();
    life.clock(6n);
    const long = life.text;
    life.snapshot.rewrite();
    life.take();
    for (const mode of [false, true]) {
      const options = { rejoinAfterLeave: mode };
      assert.deepEqual(
        stateOf(readText(life.text, options)),
        stateOf(readText(long, options)),
      );
    }
    assert.equal(readText(life.text).members.size, 0);
    const again = readText(life.text, { rejoinAfterLeave: true });
    assert.equal(again.members.size, 2);
  });
}

Deno.test("Snapshot replaces a damaged file before it adds to it", () => {
  const life = new Life("alive: a 1.1.1.1:1\nclock: 3\0\0clock: 2\nalive: b");
  const repaired =
    "alive: a 1.1.1.1:1\nclock: 2\nevent-clock: 0\nquery-clock: 0\n";
  assert.equal(life.text, repaired);
  assert.deepEqual(life.writes, ["replace sync"]);
  assert.match(life.parts.takeLog().join(), /damaged: cut 18 bytes/);
  life.member("member-join", "c", "1.1.1.1:3");
  assert.equal(life.text, `${repaired}alive: c 1.1.1.1:3\n`);
});

/** Anything that is recorded, as a line that `play` understands. */
const happenings = fc.array(
  fc.oneof(
    fc.record({
      word: fc.constantFrom("alive", "not-alive"),
      // The line break is what a hostile name would hold.
      name: fc.string({
        unit: fc.constantFrom("a", "b", "\n", "\u00e9", "#"),
        minLength: 1,
        maxLength: 3,
      }),
    }),
    fc.record({
      word: fc.constantFrom("clock", "event-clock", "query-clock"),
      ltime: fc.bigInt(0n, 100n),
    }),
  ),
  { maxLength: 60 },
);

Deno.test("Snapshot writes files that readSnapshot() understands", async () => {
  await fc.assert(
    fc.property(
      happenings,
      fc.integer({ min: 20, max: 400 }),
      fc.boolean(),
      (history, compactBytesMin, hasLeft) => {
        const life = new Life("", { compactBytesMin });
        const alive = new Map<string, string>();
        const failed = new Set<string>();
        const clocks = { clock: 0n, "event-clock": 0n, "query-clock": 0n };
        for (const happening of history) {
          const { word } = happening;
          if ("name" in happening) {
            const { name } = happening;
            const isAlive = word === "alive";
            life.member(isAlive ? "member-join" : "member-failed", name);
            if (!name.includes("\n") && isAlive) {
              alive.set(name, "10.0.0.1:7946");
              failed.delete(name);
            } else if (!isAlive) {
              alive.delete(name);
              if (!name.includes("\n")) failed.add(name);
            }
          } else {
            const { ltime } = happening;
            play(life, `${word}: ${ltime}`);
            const key = word as keyof typeof clocks;
            if (ltime > clocks[key]) clocks[key] = ltime;
          }
        }
        const expected = {
          alive: [...alive].sort(),
          clock: clocks.clock,
          eventClock: clocks["event-clock"],
          queryClock: clocks["query-clock"],
        };
        if (hasLeft) life.leave();
        const snapshot = readText(life.text, { rejoinAfterLeave: true });
        assert.deepEqual(stateOf(snapshot), expected);
        assert.deepEqual(
          [...snapshot.failed.keys()].sort(),
          [...failed].sort(),
        );
        assert.equal(snapshot.isDamaged, false);
        if (hasLeft) assert.equal(readText(life.text).members.size, 0);
        // The length by which it compacts is that of the file.
        life.snapshot.rewrite();
        life.take();
        assert.ok(
          utf8Bytes(life.text).length <=
            27 * alive.size + 30 * failed.size + 4 * 30,
          life.text,
        );
      },
    ),
    { numRuns: 300 },
  );
});

Deno.test("Snapshot holds no tags of reaped members, however many had left", async () => {
  const url = (path: string) => JSON.stringify(import.meta.resolve(path));
  const program = `
    import { Life } from ${url("../../tools/serf/snapshots.ts")};
    const life = new Life("");
    life.parts.core.dependencies.wallMs = () => 1;
    const record = (type, name, tags) => {
      const member = { name, ip: "10.0.0.1", port: 1, tags };
      life.snapshot.record({ type, members: [member] });
      return new WeakRef(tags);
    };
    const names = Array.from({ length: ${
      2 * LEFT_MEMBERS_MAX
    } }, (_, i) => "m" + i);
    const tags = names.map((name) => record("member-leave", name, new Map()));
    for (const name of names) record("member-reap", name, new Map());
    await new Promise((done) => setTimeout(done));
    gc();
    console.log(tags.filter((each) => each.deref()).length, life.snapshot.names().length);
  `;
  const { stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--v8-flags=--expose-gc", program],
    env: { NO_COLOR: "1" },
    stderr: "inherit",
  }).output();
  assert.equal(new TextDecoder().decode(stdout), "0 0\n");
});
