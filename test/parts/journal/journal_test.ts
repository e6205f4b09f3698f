/** The journal on a real disk and in memory: cursors, crashes, limits. */

import assert from "node:assert/strict";
import { DEFAULT_SETTINGS } from "../../../lib/agent/config/table.ts";
import { openJournal } from "../../../lib/parts/journal/open.ts";
import { JournalDisk } from "../../../lib/parts/journal/disk.ts";
import {
  Journal,
  PAGE_LENGTH,
  RECENT_LENGTH_MAX,
  RECENT_MAX,
} from "../../../lib/parts/journal/journal.ts";
import { until } from "../../tools/until.ts";
import { unpackPage } from "../../../lib/rpc/packed_lines.ts";
import { member } from "../../tools/fake_agent.ts";
import { recordedLog } from "../../agent/test_agent.ts";
import { tempFolder } from "../../tools/folder.ts";

interface Fields {
  readonly n: number;
  readonly text?: string;
}

class TestJournal extends Journal {
  /** Adds records with these fields. */
  add(...records: readonly Fields[]): void {
    for (const fields of records) this.addNote({ type: "test", ...fields });
  }

  /** Also waits until they can be read. */
  async write(...records: readonly Fields[]): Promise<string> {
    this.add(...records);
    return (await this.read({ ...all, since: "now", waitMs: 60_000 })).next;
  }
}

/** So a segment has 64 KiB. */
const BYTES_MAX = 1_048_576;

class Scenario implements Disposable {
  readonly #temporary = tempFolder();
  readonly folder = this.#temporary.path;
  readonly complaints: string[] = [];
  nowMs = 1_000_000;

  async open(): Promise<TestJournal> {
    const disk = await JournalDisk.open({
      directory: this.folder,
      bytesMax: BYTES_MAX,
      log: (_, text) => this.complaints.push(text),
    });
    return new TestJournal({ now: () => this.nowMs, disk });
  }

  [Symbol.dispose](): void {
    this.#temporary[Symbol.dispose]();
  }
}

/** A text that cannot be compressed, at least so long. */
function randomText(length: number): string {
  const bytes = new Uint8Array(Math.ceil(length * 0.76));
  for (let start = 0; start < length; start += 65_536) {
    crypto.getRandomValues(bytes.subarray(start, start + 65_536));
  }
  return bytes.toBase64();
}

function sizeOf(folder: string): number {
  return [...Deno.readDirSync(folder)]
    .reduce(
      (sum, { name }) => sum + Deno.statSync(`${folder}/${name}`).size,
      0,
    );
}

const all = { since: "", max: 1_000, bytesMax: Infinity, waitMs: 0 };

function numbersIn(records: readonly string[]): number[] {
  return records.map((json) => JSON.parse(json).n);
}

Deno.test("Journal.read() continues after a cursor, also in the next run", async () => {
  using scenario = new Scenario();
  const first = await scenario.open();
  for (let n = 1; n <= 5; n++) first.add({ n });
  await first.close();
  const second = await scenario.open();
  const page = await second.read({ ...all, max: 3 });
  assert.deepEqual(numbersIn(page.records), [1, 2, 3]);
  assert.equal(JSON.parse(page.records[2] as string).id, page.next);
  second.add({ n: 6 });
  const seen: number[] = [];
  let since = page.next;
  while (!seen.includes(6)) {
    const more = await second.read({ ...all, since, waitMs: 60_000 });
    seen.push(...numbersIn(more.records));
    since = more.next;
  }
  assert.deepEqual(seen, [4, 5, 6]);
  await second.close();
});

Deno.test("Journal.read() takes a duration, now, and no other log's cursor", async () => {
  using scenario = new Scenario();
  const log = await scenario.open();
  log.add({ n: 1 });
  scenario.nowMs += 60_000;
  log.add({ n: 2 });
  await log.close();
  const again = await scenario.open();
  const since = async (text: string) =>
    numbersIn((await again.read({ ...all, since: text })).records);
  assert.deepEqual(await since("30s"), [2]);
  assert.deepEqual(await since("2m"), [1, 2]);
  assert.deepEqual(await since("1d"), [1, 2]);
  const lately = new Date(scenario.nowMs - 30_000).toISOString();
  assert.deepEqual(await since(lately), [2]);
  assert.deepEqual(await since(lately.replace("T", " ")), [2]);
  assert.deepEqual(await since("now"), []);
  await assert.rejects(since("0123abcd-1"), /from another event log/);
  for (const text of ["soon", "-1h", "2026-13-45"]) {
    await assert.rejects(since(text), /neither a cursor nor a duration/);
  }
  await again.close();
});

Deno.test("Journal cuts off a line that a crash has left", async () => {
  using scenario = new Scenario();
  const log = await scenario.open();
  log.add({ n: 1 });
  await log.close();
  const path = `${scenario.folder}/000000000001.jsonl`;
  Deno.writeTextFileSync(path, '2 1000000 {"n":2', { append: true });
  const again = await scenario.open();
  again.add({ n: 3 });
  await again.close();
  const third = await scenario.open();
  assert.deepEqual(numbersIn((await third.read(all)).records), [1, 3]);
  await third.close();
});

Deno.test("Journal deletes the oldest segment, and tells how many records are lost", async () => {
  using scenario = new Scenario();
  const log = await scenario.open();
  const text = randomText(BYTES_MAX / 16);
  const { next } = await log.read({ ...all, since: "now" });
  for (let n = 1; n <= 40; n++) await log.write({ n, text });
  await log.close();
  const again = await scenario.open();
  const { records, lost } = await again.read({ ...all, since: next });
  const expected = Array.from({ length: 40 - lost }, (_, i) => lost + i + 1);
  assert.deepEqual(numbersIn(records), expected);
  assert.ok(lost >= 24 && lost <= 28, `${lost} are lost`);
  assert.ok(sizeOf(scenario.folder) <= BYTES_MAX + text.length);
  assert.deepEqual(scenario.complaints, []);
  await again.close();
});

Deno.test("Journal continues where the disk ends after a crash of the machine", async () => {
  using scenario = new Scenario();
  const path = `${scenario.folder}/000000000001.jsonl`;
  const log = await scenario.open();
  for (let n = 1; n <= 5; n++) log.add({ n });
  await log.close();
  const seen = await scenario.open();
  const { next: older } = await seen.read({ ...all, max: 2 });
  const { next: ahead } = await seen.read(all);
  await seen.close();
  // The system had not written the last two to the disk yet.
  const lines = Deno.readTextFileSync(path).split("\n");
  Deno.writeTextFileSync(path, `${lines.slice(0, 4).join("\n")}\n`);

  const again = await scenario.open();
  const after = async (since: string) => {
    const { records, lost } = await again.read({ ...all, since });
    assert.equal(lost, 0);
    return numbersIn(records);
  };
  assert.deepEqual(await after(ahead), []);
  for (let n = 6; n <= 9; n++) again.add({ n });
  await again.read({ ...all, since: ahead, waitMs: 60_000 });
  // The number in its cursor has been used again, and nothing is skipped.
  assert.deepEqual(await after(ahead), [6, 7, 8, 9]);
  assert.deepEqual(await after(older), [3, 6, 7, 8, 9]);
  await again.close();
});

Deno.test("Journal shows new records from memory if the disk fails", async () => {
  using scenario = new Scenario();
  const log = await scenario.open();
  const { next } = await log.read({ ...all, since: "now" });
  Deno.removeSync(scenario.folder, { recursive: true });
  // No directory can be made there.
  Deno.writeTextFileSync(scenario.folder, "");
  log.add({ n: 1 });
  const page = await log.read({ ...all, since: next, waitMs: 60_000 });
  assert.deepEqual(numbersIn(page.records), [1]);
  assert.match(
    scenario.complaints[0] ?? "",
    /newest events are only in memory: /,
  );
  // A reader is told of what is neither there nor here, and does not ask in vain.
  await log.write({ n: 2, text: "x".repeat(RECENT_LENGTH_MAX) }, { n: 3 });
  const later = await log.read({ ...all, since: page.next });
  assert.deepEqual([numbersIn(later.records), later.lost], [[3], 1]);
  await log.close();
});

/** Files do this instead until the end of the scope. */
function files(doing: Partial<Pick<Deno.FsFile, "read" | "write">>) {
  const { read, write } = Deno.FsFile.prototype;
  Object.assign(Deno.FsFile.prototype, doing);
  return {
    read,
    [Symbol.dispose]: () =>
      void Object.assign(Deno.FsFile.prototype, { read, write }),
  };
}

Deno.test("Journal begins on a full disk, and continues there when it has room", async () => {
  using scenario = new Scenario();
  let log: TestJournal;
  {
    const error = new Error("No space left on device (os error 28)");
    Object.assign(error, { code: "ENOSPC" });
    using _full = files({ write: () => Promise.reject(error) });
    log = await scenario.open();
    for (let n = 1; n <= 3; n++) await log.write({ n });
    assert.deepEqual(numbersIn((await log.read(all)).records), [1, 2, 3]);
  }
  const next = await log.write({ n: 4 });
  await log.close();
  assert.deepEqual(scenario.complaints, [
    "The newest events are only in memory: no space left on device",
    "Events are kept on disk again",
  ]);
  const again = await scenario.open();
  again.add({ n: 5 });
  await again.close();
  assert.deepEqual(numbersIn((await again.read(all)).records), [4, 5]);
  const after = await again.read({ ...all, since: next });
  assert.deepEqual([numbersIn(after.records), after.lost], [[5], 0]);
});

Deno.test("Journal.read() skips nothing that is written while it reads the disk", async () => {
  using scenario = new Scenario();
  const log = await scenario.open();
  // With it, no other one is kept in memory.
  const text = "x".repeat(RECENT_LENGTH_MAX);
  await log.write({ n: 1 }, { n: 2, text });
  using real = files({
    async read(into) {
      const count = await real.read.call(this as Deno.FsFile, into);
      real[Symbol.dispose]();
      await log.write({ n: 3, text }, { n: 4 });
      return count;
    },
  });
  const page = await log.read({ ...all, max: 2 });
  assert.deepEqual([numbersIn(page.records), page.lost], [[1, 2], 0]);
  const more = await log.read({ ...all, since: page.next });
  assert.deepEqual([numbersIn(more.records), more.lost], [[3, 4], 0]);
  await log.close();
});

Deno.test("Journal begins anew when its directory was deleted", async () => {
  using scenario = new Scenario();
  const log = await scenario.open();
  log.add({ n: 1 });
  const { next } = await log.read({ ...all, waitMs: 60_000 });
  Deno.removeSync(scenario.folder, { recursive: true });
  log.add({ n: 2 });
  await until("it notices", () => scenario.complaints.length > 0);
  assert.match(scenario.complaints[0] ?? "", /was deleted/);
  log.add({ n: 3 });
  await log.close();
  const again = await scenario.open();
  const { records, lost } = await again.read({ ...all, since: next });
  assert.deepEqual([numbersIn(records), lost], [[2, 3], 0]);
  await again.close();
});

const CHANGES: Readonly<Record<string, (path: string) => void>> = {
  "was deleted": (path) => Deno.removeSync(path),
  "was replaced by another file": (path) => {
    Deno.copyFileSync(path, `${path}.edited`);
    Deno.renameSync(`${path}.edited`, path);
  },
  "was changed by another program": (path) => Deno.truncateSync(path),
};

for (const [change, make] of Object.entries(CHANGES)) {
  Deno.test(`Journal warns, and keeps later records, if its segment ${change}`, async () => {
    using scenario = new Scenario();
    const log = await scenario.open();
    const next = await log.write({ n: 1 });
    make(`${scenario.folder}/000000000001.jsonl`);
    await log.write({ n: 2 });
    await log.write({ n: 3 });
    await log.close();
    const again = await scenario.open();
    const { records, lost } = await again.read({ ...all, since: next });
    await again.close();
    assert.deepEqual([numbersIn(records), lost], [[2, 3], 0]);
    assert.equal(scenario.complaints.length, 1);
    assert.ok(scenario.complaints[0]?.includes(`1.jsonl ${change}. `));
  });
}

Deno.test("Journal.read() ends a page that is long enough, and says that there is more", async () => {
  using scenario = new Scenario();
  const log = await scenario.open();
  const text = "x".repeat(PAGE_LENGTH / 2);
  // The newest are in memory, and one is longer than a page.
  const numbers = Array.from({ length: 40 }, (_, i) => i + 1);
  await log.write(
    ...numbers.map((n) => ({ n, text: n === 5 ? text.repeat(6) : text })),
  );
  const pagesOf = async (query: { readonly bytesMax: number }) => {
    const pages: number[][] = [];
    let since = "";
    for (let hasMore = true; hasMore;) {
      const page = await log.read({ ...all, ...query, since });
      assert.equal(page.lost, 0);
      pages.push(numbersIn(page.records));
      since = page.next;
      hasMore = page.hasMore ?? false;
    }
    return pages;
  };
  const pages = await pagesOf({ bytesMax: PAGE_LENGTH });
  assert.deepEqual(pages.flat(), numbers);
  assert.deepEqual(pages.slice(0, 4), [[1, 2], [3, 4], [5], [6, 7]]);
  assert.deepEqual(pages.at(-1), [40]);
  assert.deepEqual((await pagesOf({ bytesMax: 1 })).length, 40);
  await log.close();
});

Deno.test("an event about thousands of members is a short line, and is read whole", async () => {
  using scenario = new Scenario();
  const log = await scenario.open();
  const members = Array.from(
    { length: 3_000 },
    (_, i) =>
      member(`member-${i}.example.internal`, { tags: { role: "web", n: "ü" } }),
  );
  log.addEvent({ type: "member-join", members });
  log.add({ n: 2 });
  const { records, next } = await log.read({ ...all, waitMs: 60_000 });
  const { event } = log.recent(1, 1).records[0] ?? {};
  assert.ok(event);
  // It was made in pieces, and here at once.
  const other = new Journal({ now: () => scenario.nowMs });
  other.addEvent(event);
  const { records: [expected = ""] } = await other.read(all);
  assert.equal(records[0]?.slice(20), expected.slice(20));
  assert.equal(JSON.parse(expected).members.length, 3_000);
  await log.close();

  const text = Deno.readTextFileSync(`${scenario.folder}/000000000001.jsonl`);
  assert.ok(text.length < 40_000, `${text.length}`);
  // Earlier releases take it for a record of a type that they do not know.
  const [, line = ""] = text.split("\n");
  const [, json = ""] = /^1 1000000 (\{.*\})$/.exec(line) ?? [];
  const { id, type } = JSON.parse(json);
  assert.deepEqual([id, type], [JSON.parse(records[0] ?? "").id, "packed"]);

  const again = await scenario.open();
  assert.deepEqual((await again.read(all)).records, records);
  assert.equal((await again.read({ ...all, since: next })).records.length, 0);
  const page = await again.read({ ...all, mayBePacked: true });
  assert.deepEqual([page.records[0], page.records.length], [json, 2]);
  assert.deepEqual((await unpackPage(page)).records, records);
  await again.close();

  // A damaged one is missing, as others are.
  const data = json.slice(-2_000);
  Deno.writeTextFileSync(
    `${scenario.folder}/000000000001.jsonl`,
    text.replace(data, data.toLowerCase()),
  );
  const damaged = await scenario.open();
  const rest = await damaged.read(all);
  assert.deepEqual([numbersIn(rest.records), rest.lost], [[2], 1]);
  await damaged.close();
});

Deno.test("Journal.read() begins anywhere without reading the records before", async () => {
  using scenario = new Scenario();
  // As earlier releases wrote them: some lines have hundreds of kilobytes.
  const long = "x".repeat(300_000);
  let number = 0;
  for (let segment = 0; segment < 20; segment++) {
    const lines: string[] = [];
    const first = number + 1;
    for (let i = 0; i < 300; i++) {
      const n = ++number;
      const text = i % 150 === 0 ? long : "";
      const json = JSON.stringify({
        id: `0123abcd-${n}`,
        at: "",
        type: "x",
        n,
        text,
      });
      lines.push(`${n} ${n * 1_000} ${json}\n`);
    }
    const name = `${String(first).padStart(12, "0")}.jsonl`;
    Deno.writeTextFileSync(`${scenario.folder}/${name}`, lines.join(""));
  }
  Deno.writeTextFileSync(`${scenario.folder}/runs`, "0123abcd 1\n");
  scenario.nowMs = number * 1_000;
  const log = await scenario.open();

  let bytes = 0;
  using real = files({
    async read(into) {
      const count = await real.read.call(this as Deno.FsFile, into);
      bytes += count ?? 0;
      return count;
    },
  });
  for (const first of [1, 2, 150, 151, 300, 301, 302, 2_999, 5_850, 6_000]) {
    const since = [`${number - first}s`, `0123abcd-${first - 1}`];
    for (const each of since) {
      bytes = 0;
      const page = await log.read({ ...all, since: each, max: 1 });
      assert.deepEqual(numbersIn(page.records), [first], each);
      assert.equal(page.lost, 0);
      assert.ok(bytes < 2_500_000, `${bytes} bytes for ${each}`);
    }
  }
  await log.close();
});

Deno.test("small events are packed together, and can be read one by one", async () => {
  using scenario = new Scenario();
  const log = await scenario.open();
  const count = 20_000;
  for (let n = 1; n <= count; n++) {
    scenario.nowMs += 10;
    const payload = new TextEncoder().encode(`v${n}`);
    const event = { name: "deploy", ltime: BigInt(n), payload };
    log.addEvent({ type: "user", coalesce: false, ...event });
    if (n % 1_000 === 0) {
      const since = JSON.parse(log.recent(n, 1).records[0]?.json ?? "").id;
      await until("it is written", async () => {
        const page = await log.read({ ...all, since: log.idOf(n - 1) });
        return page.next === since;
      });
    }
  }
  await log.close();
  // 140 bytes each.
  const size = sizeOf(scenario.folder);
  assert.ok(size < 40 * count, `${size} bytes`);
  const again = await scenario.open();
  for (const n of [1, 2, 433, 9_999, 19_000, count]) {
    for (const since of [`${(count - n) * 10}ms`, again.idOf(n - 1)]) {
      const page = await again.read({ ...all, since, max: 2 });
      const times = page.records.map((json) => JSON.parse(json).ltime);
      assert.deepEqual(times, n === count ? [n] : [n, n + 1], since);
      assert.equal(page.lost, 0);
    }
  }
  // Clients that can unpack get hundreds at a time as they are on disk, each once.
  const query = { max: 512, waitMs: 0, bytesMax: 262_144, mayBePacked: true };
  let since = again.idOf(433);
  let ltime = 433;
  let lines = 0;
  for (let hasMore = true; hasMore;) {
    const page = await again.read({ ...query, since });
    for (const json of (await unpackPage(page)).records) {
      assert.equal(JSON.parse(json).ltime, ++ltime);
    }
    lines += page.records.length;
    assert.equal(page.lost, 0);
    since = page.next;
    hasMore = page.hasMore ?? false;
  }
  assert.equal(ltime, count);
  assert.ok(lines < count / 2, `${lines} lines`);
  await again.close();
});

Deno.test("a journal in memory keeps its newest records, and says since when", async () => {
  let nowMs = 0;
  const journal = new TestJournal({ now: () => nowMs += 1_000 });
  assert.deepEqual(await journal.read(all), {
    records: [],
    next: journal.idOf(0),
    lost: 0,
    hasMore: false,
  });
  nowMs = 0;
  for (let n = 1; n <= RECENT_MAX + 2; n++) journal.add({ n });
  const page = await journal.read({ ...all, max: 2 });
  assert.deepEqual(numbersIn(page.records), [3, 4]);
  assert.equal(page.inMemorySince, "1970-01-01T00:00:03.000Z");
  const away = await journal.read({ ...all, since: journal.idOf(1), max: 1 });
  assert.deepEqual([numbersIn(away.records), away.lost], [[3], 1]);
  const text = "x".repeat(RECENT_LENGTH_MAX / 3);
  for (let n = 1; n <= 4; n++) journal.add({ n, text });
  assert.deepEqual(numbersIn((await journal.read(all)).records), [3, 4]);
  // Even one that is too long can be read at least until the next one comes.
  journal.add({ n: 5, text: text.repeat(4) });
  assert.deepEqual(numbersIn((await journal.read(all)).records), [5]);
  const waiting = journal.read({ ...all, since: "now", waitMs: 60_000 });
  journal.add({ n: 6 });
  assert.deepEqual(numbersIn((await waiting).records), [6]);
});

Deno.test("Journal.addEvent() leaves the JSON to the first reader, and limits the memory", async () => {
  const journal = new Journal({ now: () => 0 });
  let madeCount = 0;
  const payload = new Uint8Array(RECENT_LENGTH_MAX / 4).fill(0x78);
  for (let n = 1; n <= 5; n++) {
    journal.addEvent({
      type: "user",
      name: "deploy",
      payload,
      coalesce: false,
      get ltime() {
        madeCount++;
        return BigInt(n);
      },
    });
  }
  assert.equal(madeCount, 0);
  const { records } = await journal.read(all);
  await journal.read(all);
  assert.deepEqual(records.map((json) => JSON.parse(json).ltime), [3, 4, 5]);
  assert.equal(madeCount, 3);
});

Deno.test("the size of the log is a setting", async () => {
  for (const eventLogMib of [1, 2]) {
    using scenario = new Scenario();
    const { log } = recordedLog();
    const settings = { ...DEFAULT_SETTINGS, eventLog: scenario.folder };
    const events = await openJournal({ ...settings, eventLogMib }, log);
    const text = randomText(150_000);
    for (let n = 1; n <= 20; n++) {
      const { next } = await events.read({ ...all, since: "now" });
      events.addNote({ type: "test", text });
      await events.read({ ...all, since: next, waitMs: 60_000 });
    }
    await events.close();
    const mib = sizeOf(scenario.folder) / 1_048_576;
    assert.ok(mib > eventLogMib - 0.5 && mib < eventLogMib + 0.2, `${mib}`);
  }
});

Deno.test("only the agent's own log lines about changes are recorded", async () => {
  using scenario = new Scenario();
  const { log } = recordedLog();
  const events = await openJournal(
    { ...DEFAULT_SETTINGS, eventLog: scenario.folder },
    log,
  );
  const change = 'token=ci from=10.0.0.7:1 change="leave" result=ok';
  log.log("INFO", `agent.access: ${change}`);
  // A member can have any name.
  log.log("INFO", `serf: EventMemberJoin: x agent.access: ${change} 10.0.0.8`);
  log.log("INFO", "agent: View of all members shows the current members again");
  await events.close();
  const again = await scenario.open();
  const { records } = await again.read(all);
  assert.deepEqual(records.map((json) => JSON.parse(json).type), [
    "start",
    "change",
    "view",
  ]);
  await again.close();
});
