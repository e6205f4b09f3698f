/** The files of `serf query -file` stay out of the journal, but reach the programs that answer. */

import assert from "node:assert/strict";
import { ALL_PERMISSIONS } from "../../../lib/access/permissions.ts";
import { createHash } from "node:crypto";
import type { HttpPortAgent } from "../../../lib/parts/http/endpoint.ts";
import { readEvents } from "../../../lib/parts/http/journal_reader.ts";
import { Journal } from "../../../lib/parts/journal/journal.ts";
import { QUERY_FILE_BYTES_MAX } from "../../../lib/wire/query_results.ts";

const FILE = "x".repeat(QUERY_FILE_BYTES_MAX);

function journalOf(
  payloads: readonly string[],
  isFile = true,
): Journal {
  const journal = new Journal({ now: () => 0 });
  for (const [id, payload] of payloads.entries()) {
    journal.addEvent({
      type: "query",
      ltime: BigInt(id),
      id,
      name: "job",
      payload: new TextEncoder().encode(payload),
      sourceNode: "a",
      sourceAddr: Uint8Array.of(127, 0, 0, 1),
      sourcePort: 7946,
      relayFactor: 0,
      deadlineMs: Infinity,
      ...(isFile && { isFile }),
    });
  }
  return journal;
}

async function recordsOf(journal: Journal): Promise<Record<string, unknown>[]> {
  const { records } = await journal.read({ since: "", max: 1_000, waitMs: 0 });
  return records.map((json) => JSON.parse(json));
}

Deno.test("the journal has the size and digest of a file, so files push no record out", async () => {
  const records = await recordsOf(journalOf(["v1", ...Array(100).fill(FILE)]));
  assert.equal(records.length, 101);
  assert.partialDeepStrictEqual(records[0], { payload_bytes: 2 });
  assert.equal(records[0]?.payload, undefined);
  const { payload, payload_bytes, payload_sha256 } = records[100] ?? {};
  assert.deepEqual(
    [payload, payload_bytes, payload_sha256],
    [undefined, FILE.length, createHash("sha256").update(FILE).digest("hex")],
  );
});

Deno.test("the journal keeps any payload of an ordinary query", async () => {
  const [record] = await recordsOf(journalOf([FILE], false));
  assert.equal(record?.payload, FILE);
});

Deno.test("a program that answers over HTTP gets a query with its file, or not at all", async () => {
  const payloads = async (
    file: string,
    needsPayload: boolean,
  ): Promise<unknown[]> => {
    const journal = journalOf(Array(20).fill(file));
    const agent = { journal } as unknown as HttpPortAgent;
    const records = await readEvents(agent, {
      filters: [{ type: "query", name: "" }],
      lastId: journal.idOf(0),
      answersWith: ALL_PERMISSIONS,
      needsPayload,
    }).take();
    return (records ?? []).map(({ event, json }) =>
      event === "query" ? JSON.parse(json as string).payload : event
    );
  };
  const newest = Array(16).fill(FILE);
  assert.deepEqual(await payloads(FILE, true), newest);
  assert.deepEqual(await payloads(FILE, false), [
    ...Array(4).fill("query-file"),
    ...newest,
  ]);
  assert.deepEqual(await payloads("v1", true), Array(20).fill("v1"));
});

Deno.test("a client that asks for recent events gets no query without its file", async () => {
  const agent = { journal: journalOf([FILE]) } as unknown as HttpPortAgent;
  const records = await readEvents(agent, {
    filters: [{ type: "query", name: "" }],
    lastId: undefined,
    recent: 10,
    answersWith: undefined,
  }).take();
  assert.deepEqual(records?.map(({ event }) => event), ["query-file"]);
});
