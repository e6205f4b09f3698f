/**
 * The file of `serf query -file` reaches handlers and the programs that answer queries. All other
 * readers get its size and digest.
 *
 * @realtime the handler must end before its query does
 */

import assert from "node:assert/strict";
import { utf8Text } from "../../lib/kit/bytes.ts";
import type { RecordValue } from "../../lib/client.ts";
import { until } from "../tools/until.ts";
import { createHash } from "node:crypto";
import { HttpClient } from "../../lib/api/http_client.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";
import { servePort } from "../tools/http_port.ts";
import { TestAgent } from "./test_agent.ts";

const sha256 = (text: string) =>
  createHash("sha256").update(text).digest("hex");
const FILE = "password=plum-orchard\n";
const SUMMARY = { payload_bytes: FILE.length, payload_sha256: sha256(FILE) };
const SCOPES = { watcher: ["stream"], program: ["stream", "respond"] };

/** Returns a field of a stream's record as text; empty if there is none. */
function fieldOf(record: RecordValue | undefined, name: string): string {
  const value = record instanceof Map ? record.get(name) : undefined;
  return utf8Text(value?.bytes ?? value ?? new Uint8Array());
}

Deno.test("only handlers, and programs that answer queries, get the file of a query", async () => {
  using folder = tempFolder({
    file: FILE,
    tokens: JSON.stringify(
      Object.entries(SCOPES)
        .map(([name, allow]) => ({ name, allow, sha256: sha256(name) })),
    ),
  });
  await using a = await TestAgent.start("a", {
    rpcAuth: "owner",
    tokensFile: folder.at("tokens"),
    eventHandlers: ["query:install=tr a-z A-Z"],
  });
  await using stack = new AsyncDisposableStack();
  const http = stack.use(await servePort(a.agent)).url;
  const readers = [
    ["watcher", ["query:install"], false],
    ["program", [], false],
    ["program", ["query"], true],
    ["program", ["user", "query:install"], true],
  ] as const;
  const overRpc: RecordValue[][] = [];
  for (const [token, types] of readers) {
    const records: RecordValue[] = [];
    const client = stack.use(await a.connect(token));
    await client.stream(types.join() || "*", (record) => records.push(record));
    overRpc.push(records);
  }

  const { stdout } = await serf([
    ...["query", "-rpc-auth=owner", "-results"],
    ...[`-file=${folder.at("file")}`, "install"],
  ], { agent: a });
  assert.match(stdout, /PLUM-ORCHARD/);
  await serf(["query", "-rpc-auth=owner", "-timeout=1s", "install", "next"], {
    agent: a,
  });

  for (const [index, [token, types, getsFile]] of readers.entries()) {
    const what = `${token} with ${types}`;
    const first = () =>
      overRpc[index]?.find((each) =>
        fieldOf(each, "Event").startsWith("query")
      );
    await until(what, () => first() !== undefined);
    // No program may take a summary for the query, and install it.
    assert.deepEqual(
      ["Event", "Payload", "PayloadSha256"].map((name) =>
        fieldOf(first(), name)
      ),
      getsFile || types.length > 0
        ? ["query", getsFile ? FILE : "next", ""]
        : ["query-file", "", sha256(FILE)],
      what,
    );
    const events = new HttpClient({ address: http, token })
      .events({ types: types.join(), lastId: a.agent.journal.idOf(0) });
    for await (const { type, data } of events) {
      if (!type.startsWith("query")) continue;
      assert.equal(type, getsFile ? "query" : "query-file", what);
      assert.partialDeepStrictEqual(
        data,
        getsFile ? { payload: FILE } : SUMMARY,
        what,
      );
      assert.equal("payload" in data, getsFile, what);
      break;
    }
  }
  const request = { since: "", max: 100, waitMs: 0 };
  const log = (await a.agent.journal.read(request)).records.join();
  assert.doesNotMatch(log + a.lines.join(), /plum-orchard/);
});

Deno.test("a stream of all events is not waited for, because it lacks the file", async () => {
  using folder = tempFolder({ file: FILE });
  await using a = await TestAgent.start("a");
  await using client = await a.connect();
  await client.stream("*", () => {});
  const { stdout } = await serf(
    [
      "query",
      "-results",
      "-timeout=2s",
      `-file=${folder.at("file")}`,
      "install",
    ],
    { agent: a },
  );
  assert.match(stdout, /^a +no-handler/);
});
