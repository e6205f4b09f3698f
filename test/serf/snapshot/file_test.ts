/** Reading snapshots: the recorded files, and anything else that a disk may hold. */

import assert from "node:assert/strict";
import { concatBytes, utf8Bytes, utf8Text } from "../../../lib/kit/bytes.ts";
import {
  isForeign,
  LINE_BYTES_MAX,
  readSnapshot,
} from "../../../lib/serf/snapshot/file.ts";
import { FILES, logOf, readText, stateOf } from "../../tools/serf/snapshots.ts";

const PLAIN = { rejoinAfterLeave: false };

/** What the real library has after reading a file. */
interface Replay {
  readonly alive: Record<string, string>;
  readonly clock: number;
  readonly event_clock: number;
  readonly query_clock: number;
  readonly log: readonly string[];
}

/** Numbers of the recording; the one that JavaScript rounds is 2^64-1. */
function exactly(time: number): bigint {
  return Number.isSafeInteger(time) ? BigInt(time) : 0xffff_ffff_ffff_ffffn;
}

/** Serf also shows the lines, which may be keys. */
function withoutLines(log: readonly string[]): string[] {
  return log.map((line) =>
    line.replace(/(Unrecognized snapshot line).*/s, "$1")
  );
}

for (const entry of FILES) {
  Deno.test(`readSnapshot() reads ${entry.name} as Serf does, both ways`, () => {
    const bytes = Uint8Array.fromHex(entry.hex);
    const modes = [
      ["replay_default", false],
      ["replay_rejoin_after_leave", true],
    ] as const;
    for (const [key, rejoinAfterLeave] of modes) {
      const expected = entry.decoded[key] as Replay;
      const snapshot = readSnapshot(bytes, { rejoinAfterLeave });
      assert.deepEqual(stateOf(snapshot), {
        alive: Object.entries(expected.alive).sort(),
        clock: exactly(expected.clock),
        eventClock: exactly(expected.event_clock),
        queryClock: exactly(expected.query_clock),
      });
      const cut = logOf(snapshot).filter((line) => line.includes("damaged"));
      assert.deepEqual(
        withoutLines(logOf(snapshot).filter((line) => !cut.includes(line))),
        withoutLines(expected.log),
      );
      const isTorn = entry.hex !== "" && !entry.hex.endsWith("0a");
      assert.equal(snapshot.isDamaged, isTorn);
      assert.equal(cut.length, isTorn ? 1 : 0);
    }
  });
}

Deno.test("readSnapshot() keeps members in the order of their last lines", () => {
  const text = "alive: a 1.1.1.1:1\nalive: b 1.1.1.1:2\nalive: a 1.1.1.1:3\n";
  assert.deepEqual(
    [...readText(text).members],
    [["b", "1.1.1.1:2"], ["a", "1.1.1.1:3"]],
  );
});

Deno.test("readSnapshot() cuts NULs, and the torn line before them", () => {
  const snapshot = readText(
    "clock: 7\nalive: a 1.1\0\0\0event-clock: 3\n\0\nquery-clock: 4\n\0\0",
  );
  assert.deepEqual(stateOf(snapshot), {
    alive: [],
    clock: 7n,
    eventClock: 3n,
    queryClock: 4n,
  });
  // The second run had a line of its own, of which the end is left.
  assert.deepEqual(logOf(snapshot), [
    "[WARN] serf: Snapshot is damaged: cut 18 bytes in 3 places, the first at offset 9",
  ]);
  assert.equal(snapshot.bytes, 56);
});

Deno.test("readSnapshot() skips lines that are too long or not text", () => {
  const long = `alive: ${"x".repeat(LINE_BYTES_MAX)} 1.1.1.1:1\n`;
  const snapshot = readSnapshot(
    concatBytes([
      utf8Bytes(long),
      Uint8Array.of(...utf8Bytes("alive: "), 0xff, 0xfe),
      utf8Bytes(" 1.1.1.1:2\n\uFEFFclock: 1\nclock: 2\n"),
    ]),
    PLAIN,
  );
  assert.deepEqual(stateOf(snapshot), {
    alive: [],
    clock: 2n,
    eventClock: 0n,
    queryClock: 0n,
  });
  assert.deepEqual(logOf(snapshot), [
    `[WARN] serf: Snapshot line of ${LINE_BYTES_MAX + 17} bytes is too long`,
    "[WARN] serf: Unrecognized snapshot line 2",
    "[WARN] serf: Unrecognized snapshot line 3",
  ]);
  assert.equal(snapshot.isDamaged, false);
});

Deno.test("readSnapshot() never shows a line of another file", () => {
  const snapshot = readText('["cg8StVXbQJ0gPvMd9o7yrg=="]\nclock: 3\n');
  assert.equal(snapshot.clock, 3n);
  assert.deepEqual(logOf(snapshot), [
    "[WARN] serf: Unrecognized snapshot line 1",
  ]);
});

Deno.test("readSnapshot() takes a carriage return for a part of the name", () => {
  const odd = readText("alive: a\r 1.1.1.1:1\nnot-alive: a\r\n");
  assert.equal(odd.members.size, 0);
});

Deno.test("isForeign() recognizes files that were never a snapshot", () => {
  const utf16 = new Uint8Array(
    Uint16Array.from(
      [..."\uFEFFalive: a 1.1.1.1:1\n"].map((char) => char.charCodeAt(0)),
    ).buffer,
  );
  const foreign = [
    ...['["cg8StVXbQJ0gPvMd9o7yrg=="]', '["cg8StVXbQJ0gPvMd9o7yrg=="]\n'],
    ...["-----BEGIN PRIVATE KEY-----\r\nMC4C\r\n", "# settings\n", "left\n"],
    ...["\x7fELF\x02\x01\0\0\0", "\0\0\0x\0"],
  ].map((text) => utf8Bytes(text));
  for (const bytes of [...foreign, utf16]) {
    assert.equal(isForeign(bytes), true, utf8Text(bytes));
  }
  const own = [
    ...["", "\n", "\0\0\0", "ali", "alive: a 1.1", "clo\0\0\0\n", "leave\n"],
    ...["garbage\nclock: 3\n", "# failed: a 1.1.1.1:1\n"],
    "# left: a 1\n",
    ...["cl\0\0x\nnot-alive: a\n"],
  ];
  for (const text of own) {
    assert.equal(isForeign(utf8Bytes(text)), false, text);
  }
  for (const { name, hex } of FILES) {
    assert.equal(isForeign(Uint8Array.fromHex(hex)), false, name);
  }
});

Deno.test("readSnapshot() complains a limited number of times", () => {
  const snapshot = readText("x\n".repeat(1_000) + "clock: 3\ntorn");
  const log = logOf(snapshot);
  assert.equal(log.length, 66);
  assert.deepEqual(log.slice(-2), [
    "[WARN] serf: 936 more snapshot warnings were omitted",
    "[WARN] serf: Snapshot is damaged: cut 4 bytes at offset 2009",
  ]);
  assert.equal(snapshot.clock, 3n);
});

Deno.test("readSnapshot() notices an overflow before the text after it, as Go does", () => {
  const parse = (text: string) =>
    logOf(readText(`clock: ${text}\n`)).map((line) =>
      line.slice(line.lastIndexOf(": ") + 2)
    );
  assert.deepEqual(parse("99999999999999999999x"), ["value out of range"]);
  assert.deepEqual(parse("9x"), ["invalid syntax"]);
  assert.deepEqual(parse(""), ["invalid syntax"]);
  assert.deepEqual(parse("\u0661"), ["invalid syntax"]);
  assert.deepEqual(parse("0018446744073709551615"), []);
});

Deno.test("readSnapshot() forgets the members named longest ago when there are too many", () => {
  const lines = ["a", "b", "c", "a", "d"].map((name) =>
    `alive: ${name} 1.1.1.1:1\n`
  );
  const options = { ...PLAIN, membersMax: 3 };
  const { members } = readSnapshot(utf8Bytes(lines.join("")), options);
  assert.deepEqual([...members.keys()], ["c", "a", "d"]);
});
