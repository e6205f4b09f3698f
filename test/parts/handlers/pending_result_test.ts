/** Results of queries through each door: a node, both clients, and the command. */

import assert from "node:assert/strict";
import { renderResults } from "../../../cmd/query/results.ts";
import { DEFAULT_SETTINGS } from "../../../lib/agent/config/table.ts";
import { OpenParts } from "../../../lib/agent/open_parts.ts";
import { HttpClient, type MemberResult } from "../../../lib/mod.ts";
import { withInternal } from "../../../lib/kit/internal_options.ts";
import { Metrics } from "../../../lib/kit/metrics.ts";
import { EventHandlers } from "../../../lib/parts/handlers/event_handlers.ts";
import { WAITING_MAX } from "../../../lib/parts/handlers/handler_queue.ts";
import type { Progress } from "../../../lib/serf/engine.ts";
import { queryEvent } from "../../tools/fake_agent.ts";
import { Nodes, sees } from "../../api/serf_nodes.ts";
import { freeAddress } from "../../tools/e2e/ports.ts";
import { serf } from "../../tools/command.ts";
import { until } from "../../tools/until.ts";
import { TestAgent } from "../../agent/test_agent.ts";

const RELIABLE = { isReliable: true };

type Shown = Pick<MemberResult, "node" | "state" | "output" | "error">;

function rows(results: readonly Shown[]): string[] {
  return results.map(({ node, state, output, error }) =>
    `${node} ${state} ${output}${error}`.trim()
  );
}

Deno.test("a node, a client and the HTTP port get the same results", async (t) => {
  const address = freeAddress().text;
  await using agent = await TestAgent.start("agent", {
    httpTrustLocal: true,
    eventHandlers: [
      "query:job=echo 1",
      "query:two=echo first",
      "query:two=echo second; exit 3",
      "query:overlap,query:overlap=echo once",
      "query:held=echo early; (while echo late; do sleep 0.1; done) &",
      "query:bytes=printf '\\377'",
      { filter: "query:hang", script: "sleep 60", timeout: "50ms" },
    ],
  });
  await using ports = new AsyncDisposableStack();
  const settings = { ...DEFAULT_SETTINGS, httpAddr: address };
  await new OpenParts().open("ports", agent.agent, settings, ports);
  await using nodes = new Nodes();
  const node = await nodes.start("node", { onLog: () => {} });
  await node.join(agent.gossipAddress);
  await sees(node, "agent alive", "node alive");
  using client = await agent.connect();
  using http = new HttpClient({ address: `http://${address}` });
  node.respondTo("job", () => Promise.reject(new Error("disk full")));
  node.respondTo("two", () => undefined);

  await t.step("with the reasons of failures", async () => {
    for (const door of [node, client, http]) {
      assert.deepEqual(rows(await door.queryResults("job")), [
        "agent ok 1",
        "node failed disk full",
      ]);
      assert.deepEqual(
        await door.queryResults("job", { tags: { a: "^b" } }),
        [],
      );
      await assert.rejects(
        door.queryResults("job", { tags: { a: "(" } }),
        /regexp/,
      );
      await assert.rejects(door.queryResults("_serf_ping"), /cannot contain/);
    }
    assert.deepEqual(rows(await client.queryResults("two")), [
      "agent failed first\nsecond\nexit status 3: second",
      "node ok",
    ]);
    const hung = await client.queryResults("hang");
    assert.deepEqual(hung.map(({ state }) => state), ["timeout", "no-handler"]);
    const [bytes] = await http.queryResults("bytes", { nodes: ["agent"] });
    assert.equal(bytes?.output_base64, "/w==");
  });

  await t.step("with one run of a handler whose filters overlap", async () => {
    const results = await client.queryResults("overlap", { nodes: ["agent"] });
    assert.deepEqual(rows(results), ["agent ok once"]);
  });

  await t.step("truncated if a process still holds the output", async () => {
    const nodes = ["agent"];
    const [whole] = await http.queryResults("job", { nodes });
    const [held] = await http.queryResults("held", { nodes });
    assert.deepEqual([whole?.truncated, held?.truncated], [false, true]);
    assert.equal(held?.state, "ok");
    assert.match(held.output, /^early\n/);
    // A query without results still gets its response.
    const replies = await client.query(
      "held",
      withInternal({ nodes }, RELIABLE),
    );
    const { responses } = await replies.collect();
    assert.match(responses[0]?.text ?? "", /^early\n/);
  });

  await t.step("from programs that answer at a port", async () => {
    const long = "x".repeat(5_000);
    const options = { nodes: ["agent"], timeoutMs: 60_000 };
    await using queries = await client.events({ types: ["query:app"] });
    const asked = node.queryResults("app", options);
    const { value: query } = await queries.next();
    await query.respond(long);
    assert.deepEqual(rows(await asked), [`agent ok ${long}`]);

    const end = new AbortController();
    const events = http.events({ types: "query:web", signal: end.signal });
    const answered = events.next().then(({ value }) =>
      http.respond(value.id, "hi")
    );
    await until(
      "the stream answers",
      async () =>
        rows(await node.queryResults("web", options))[0] === "agent ok hi",
    );
    await answered;
    end.abort();
    await events.return(undefined);
  });

  await t.step(
    "as ordinary replies, for the requests of a rollout",
    async () => {
      const replies = await client.query("job", withInternal({}, RELIABLE));
      const { acks, responses } = await replies.collect();
      assert.deepEqual(acks.toSorted(), ["agent", "node"]);
      assert.deepEqual(responses.map(({ from, text }) => from + text), [
        "agent1\n",
      ]);
    },
  );

  await t.step("also if the wait is cut short", async () => {
    const arrived = Promise.withResolvers<void>();
    const release = Promise.withResolvers<undefined>();
    node.respondTo("wait", () => {
      arrived.resolve();
      return release.promise;
    });
    const stop = new AbortController();
    const results = await client.queryResults("wait", {
      signal: stop.signal,
      onProgress: (waiting) => {
        if (waiting.size !== 1 || !waiting.has("node")) return;
        // After an abort, the query might never reach the node.
        void arrived.promise.then(() => stop.abort());
      },
    });
    assert.deepEqual(results.map(({ state }) => state), [
      "no-handler",
      "unknown",
    ]);
    release.resolve(undefined);
  });
});

Deno.test("a query that loses its place among the waiting events is not-started", async () => {
  const reports: Progress[] = [];
  const release = Promise.withResolvers<void>();
  const handlers = new EventHandlers({
    handlers: [{
      script: "slow",
      filters: [{ type: "query", name: "" }],
      own: { concurrency: 1, onFull: "drop" },
    }],
    log: () => {},
    self: () => ({ name: "a", tags: new Map() }),
    respond: () => assert.fail("it wants a result"),
    report: (_query, progress) => reports.push(progress),
    metrics: new Metrics(),
    async run() {
      await release.promise;
      const end = { kind: "exited", code: 0 } as const;
      return { end, output: new Uint8Array(), isCut: false, isHeld: false };
    },
  });
  const states = () =>
    reports.flatMap((progress) =>
      progress === "running" || "cutShort" in progress ? [] : progress.state
    );
  for (let i = 0; i < WAITING_MAX + 2; i++) {
    handlers.handle(queryEvent({ wantsResult: true }));
  }
  assert.deepEqual(states(), ["not-started"]);
  // A reload drops those that wait, and the one that runs goes on.
  handlers.replace([]);
  release.resolve();
  await until("it has ended", () => states().includes("ok"));
  assert.deepEqual(states(), [
    ...Array(WAITING_MAX + 1).fill("not-started"),
    "ok",
  ]);
  await handlers.stop();
});

Deno.test("serf query -results refuses -no-ack", async () => {
  const { code, stdout } = await serf(["query", "-results", "-no-ack", "job"]);
  assert.deepEqual(
    [code, stdout],
    [1, "Error: -results needs the acks that -no-ack turns off\n"],
  );
});

Deno.test("no output of a member can control the terminal, or look like the row of another", () => {
  const result = (
    node: string,
    fields: Partial<MemberResult>,
  ): MemberResult => ({
    node,
    state: "ok",
    exitCode: 0,
    output: "",
    outputBytes: new Uint8Array(),
    stderr: "",
    isTruncated: false,
    error: "",
    ms: 12,
    failedSinceMs: undefined,
    ...fields,
  });
  const gone = { state: "no-answer", ms: undefined } as const;
  const text = renderResults([
    result("web1", {}),
    result("web2", {
      state: "failed",
      error: "exit status 5: not found",
      stderr: "not found\n",
      ms: 1_500,
    }),
    result("web3", { output: "\x1b]0;title\x07\rweb9  ok\n", stderr: "old\n" }),
    result("web4", { output: "a\nweb9  ok\n", isTruncated: true }),
    result("web5", {
      ...gone,
      failedSinceMs: new Date(2026, 0, 5, 14, 2).getTime(),
    }),
    result("web6", {
      ...gone,
      failedSinceMs: new Date(2026, 0, 3, 9, 30).getTime(),
    }),
  ], new Date(2026, 0, 5, 15));
  assert.deepEqual(text.split("\n"), [
    "web1  ok          12ms",
    "web2  failed      1.5s  exit status 5: not found",
    "web3  ok          12ms  \\x1b]0;title\\a\\rweb9  ok",
    "    stderr: old",
    "web4  ok          12ms",
    "    [output truncated]",
    "    a",
    "    web9  ok",
    "web5  no-answer         failed since 14:02",
    "web6  no-answer         failed since 2026-01-03 09:30",
    "3 of 6 succeeded",
    "",
  ]);
});
