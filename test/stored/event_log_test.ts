/** The event log gives back what it was given, and damage costs only the damaged record. */

import assert from "node:assert/strict";
import { timelineLines } from "../../cmd/timeline.ts";
import { packFile, unpackPage } from "../../lib/rpc/packed_lines.ts";
import { TimelineFormatter } from "../../lib/parts/http/ui/event_text.js";
import { JournalDisk } from "../../lib/parts/journal/disk.ts";
import {
  Journal,
  parseRecordedEvent,
} from "../../lib/parts/journal/journal.ts";
import { ANY_BYTES, ANY_TEXT, fc } from "../properties.ts";
import { member, userEvent } from "../tools/fake_agent.ts";
import { tempFolder } from "../tools/folder.ts";

const SEGMENT = "000000000001.jsonl";
const RUN = "1a2b3c4d";
const LATER_RUN = "5e6f7a8b";
/** Each case opens files and waits for the disk. */
const FEW_RUNS = { numRuns: 25 };

async function openJournal(directory: string): Promise<Journal> {
  const options = { directory, bytesMax: 1_048_576, log: () => {} };
  return new Journal({ now: Date.now, disk: await JournalDisk.open(options) });
}

interface Reading {
  readonly records: readonly string[];
  readonly lost: number;
}

/** Reads in pages of `max` records, as the commands do. */
async function readAll(
  journal: Journal,
  { since = "", max = 1_000 } = {},
): Promise<Reading> {
  const records: string[] = [];
  let lost = 0;
  while (true) {
    const query = { since, max, bytesMax: 1e6, waitMs: 0, mayBePacked: true };
    const page = await unpackPage(await journal.read(query));
    assert.ok(page.lost >= 0, `${page.lost} records are lost`);
    records.push(...page.records);
    lost += page.lost;
    if (!page.hasMore) return { records, lost };
    since = page.next;
  }
}

/** Packs the first segment, as the agent does when it is full. */
async function pack(directory: string): Promise<void> {
  const path = `${directory}/${SEGMENT}`;
  const lines = Deno.readTextFileSync(path).split("\n").slice(0, -1);
  Deno.writeTextFileSync(path, await packFile(ReadableStream.from([lines])));
}

function lineOf(number: number, run = RUN): string {
  const at = new Date(number).toISOString();
  const fields = { id: `${run}-${number}`, at, type: "note", text: "text" };
  return `${number} ${number} ${JSON.stringify(fields)}`;
}

function logFiles(
  lines: readonly string[],
  runs = `${RUN} 1\n`,
): Record<string, string> {
  return { runs, [SEGMENT]: `${lines.join("\n")}\n` };
}

function idsOf({ records }: Reading): string[] {
  return records.map((json) => JSON.parse(json).id);
}

Deno.test("the event log gives back any event after a restart, also when it is packed", async () => {
  const given = fc.record({ text: ANY_TEXT, payload: ANY_BYTES });
  const property = fc.property(
    fc.array(given, { minLength: 1 }),
    fc.boolean(),
    async (cases, isPacked) => {
      using directory = tempFolder();
      const first = await openJournal(directory.path);
      const expected = cases.flatMap(({ text, payload }) => {
        const joined = member(text, { tags: { [text]: text } });
        const event = userEvent({ name: text, payload });
        first.addEvent({ type: "member-join", members: [joined] });
        first.addEvent(event);
        const { name, ip, tags } = joined;
        return [{ type: "member-join", members: [{ name, ip, tags }] }, event];
      });
      await first.close();
      if (isPacked) await pack(directory.path);
      const second = await openJournal(directory.path);
      const { records, lost } = await readAll(second);
      await second.close();
      assert.deepEqual(
        records.map((json) => parseRecordedEvent(json)?.event),
        expected,
      );
      assert.equal(lost, 0);
      assert.equal(second.newest, expected.length);
    },
  );
  await fc.assert(property, FEW_RUNS);
});

Deno.test("the cursor of any record leads to the next one, over any restarts", async () => {
  const runLengths = fc.array(fc.nat(3), { minLength: 1, maxLength: 4 });
  const property = fc.property(
    runLengths,
    ANY_TEXT,
    async (runs, text) => {
      using directory = tempFolder();
      const cursors: string[] = [];
      for (const length of runs) {
        const journal = await openJournal(directory.path);
        for (let i = 0; i < length; i++) {
          journal.addNote({ type: "note", text });
          cursors.push(journal.newestId);
        }
        await journal.close();
      }
      const journal = await openJournal(directory.path);
      for (const [i, since] of cursors.entries()) {
        const later = idsOf(await readAll(journal, { since }));
        assert.deepEqual(later, cursors.slice(i + 1));
      }
      await journal.close();
    },
  );
  await fc.assert(property, { numRuns: 10 });
});

/** What becomes of a line, and whether its record is lost. */
const DAMAGES: readonly (readonly [(line: string) => string[], boolean])[] = [
  [(line) => [line, line], false],
  [(line) => [line, line.replace(RUN, LATER_RUN)], false],
  [(line) => [line, lineOf(1)], false],
  [(line) => [line, "\0\0\0", "no record"], false],
  [(line) => [line.replace('"text":', '"text"?')], true],
  [(line) => [line.slice(0, -3)], true],
  [(line) => [`9${line}`], true],
];

Deno.test("a damaged line costs at most its own record", async () => {
  const lines = [1, 2, 3, 4, 5].map((number) => lineOf(number));
  for (const [damage, isLost] of DAMAGES) {
    for (const isPacked of [false, true]) {
      const damaged = lines.toSpliced(2, 1, ...damage(lineOf(3)));
      using directory = tempFolder(logFiles(damaged));
      if (isPacked) await pack(directory.path);
      const journal = await openJournal(directory.path);
      const numbers = isLost ? [1, 2, 4, 5] : [1, 2, 3, 4, 5];
      for (const max of [1, 2, 3, 1_000]) {
        const reading = await readAll(journal, { max });
        assert.deepEqual(
          [idsOf(reading), reading.lost],
          [numbers.map((number) => `${RUN}-${number}`), Number(isLost)],
          `${damage}, packed: ${isPacked}, pages of ${max}`,
        );
      }
      await journal.close();
    }
  }
});

Deno.test("any byte in the place of another costs only the record in its line", async () => {
  const line = new TextEncoder().encode(`${lineOf(2)}\n`);
  const place = fc.nat(line.length - 2);
  const property = fc.property(place, fc.nat(255), async (at, byte) => {
    using directory = tempFolder(logFiles([lineOf(1)]));
    const path = `${directory.path}/${SEGMENT}`;
    Deno.writeFileSync(path, line.with(at, byte), { append: true });
    Deno.writeTextFileSync(path, `${lineOf(3)}\n`, { append: true });
    const journal = await openJournal(directory.path);
    const reading = await readAll(journal);
    await journal.close();
    const ids = idsOf(reading);
    assert.deepEqual([ids[0], ids.at(-1)], [`${RUN}-1`, `${RUN}-3`]);
    assert.equal(ids.length + reading.lost, 3);
    const formatter = new TimelineFormatter();
    for (const json of reading.records) {
      timelineLines(JSON.parse(json), formatter);
    }
  });
  await fc.assert(property, FEW_RUNS);
});

Deno.test("the next run uses no number again, whatever the last line is", async () => {
  for (const last of [lineOf(1), lineOf(3).slice(0, -1)]) {
    using directory = tempFolder(
      logFiles([lineOf(1), lineOf(2), lineOf(3), last]),
    );
    const journal = await openJournal(directory.path);
    await journal.close();
    assert.equal(journal.newest, 3);
  }
});

Deno.test("a cursor does not go back to where a second agent once failed to start", async () => {
  const lines = [1, 2, 3, 4].map((number) => lineOf(number))
    .toSpliced(1, 0, lineOf(2, LATER_RUN));
  using directory = tempFolder(logFiles(lines, `${RUN} 1\n${LATER_RUN} 2\n`));
  const journal = await openJournal(directory.path);
  const reading = await readAll(journal, { since: `${RUN}-3` });
  await journal.close();
  assert.deepEqual(idsOf(reading), [`${RUN}-4`]);
});
