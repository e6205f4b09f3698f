/** `/v1/event-log`: a stream that continues after a record, also after the agent's restart. */

import assert from "node:assert/strict";
import { httpRecords } from "../../../../lib/api/http_records.ts";
import { JournalDisk } from "../../../../lib/parts/journal/disk.ts";
import { Journal, RECENT_MAX } from "../../../../lib/parts/journal/journal.ts";
import type { SerfEvent } from "../../../../lib/serf/event.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { until } from "../../../tools/until.ts";
import { FakeTarget } from "../../../tools/fake_agent.ts";
import { servePort, type TestPort } from "../../../tools/http_port.ts";

/**
 * Reads `count` records, then disconnects.
 *
 * @returns their names, and the last id
 */
async function take(
  port: TestPort,
  count: number,
  lastId?: string,
): Promise<{ names: string[]; id: string | undefined }> {
  const records = httpRecords(
    (init) => fetch(`${port.url}/v1/event-log`, init),
    { ...(lastId !== undefined && { lastId }) },
  );
  const names: string[] = [];
  let id: string | undefined;
  for await (const record of records) {
    if (record.event === "progress") continue;
    names.push((record.data as { name: string }).name);
    id = record.id;
    if (names.length === count) break;
  }
  return { names, id };
}

function user(name: string): SerfEvent {
  const payload = new Uint8Array();
  return { type: "user", ltime: 1n, name, payload, coalesce: true };
}

Deno.test("GET /v1/event-log continues after the last id, in the next run too", async () => {
  using folder = tempFolder();
  let last: string | undefined;
  const seen: string[] = [];
  for (let run = 0; run < 2; run++) {
    const disk = await JournalDisk.open({
      directory: folder.path,
      bytesMax: 1_048_576,
      log() {},
    });
    const journal = new Journal({ now: Date.now, disk });
    await using port = await servePort(new FakeTarget({ journal }));
    // More than the memory keeps.
    for (let n = 1; n <= 1_500; n++) {
      journal.addEvent(user(`${run * 1_500 + n}`));
    }
    for (const count of [1, 199]) {
      const { names, id } = await take(port, count, last);
      seen.push(...names);
      last = id;
    }
    await until("their ends", () => port.metrics.streams.value === 0);
    const later = take(port, 1_301, last);
    await until("the stream", () => port.metrics.streams.value === 1);
    journal.addEvent(user("late"));
    const { names, id } = await later;
    seen.push(...names.slice(0, -1));
    assert.equal(names.at(-1), "late");
    last = id;
    await journal.close();
  }
  assert.deepEqual(seen, Array.from({ length: 3_000 }, (_, i) => `${i + 1}`));
});

Deno.test("GET /v1/event-log begins with what is in memory, and says what is missing", async () => {
  const target = new FakeTarget();
  await using port = await servePort(target);
  target.emit(user("a"));
  const { id } = await take(port, 1);
  for (let n = 1; n <= RECENT_MAX + 1; n++) target.emit(user(`${n}`));
  assert.deepEqual((await take(port, 1)).names, ["2"]);
  const stream = await fetch(`${port.url}/v1/event-log`, {
    headers: { "Last-Event-ID": id ?? "" },
  });
  const reader = stream.body?.pipeThrough(new TextDecoderStream()).getReader();
  assert.match(
    (await reader?.read())?.value ?? "",
    /^event: gap\ndata: {"lost":1}\n\n/,
  );
  await reader?.cancel();
});
