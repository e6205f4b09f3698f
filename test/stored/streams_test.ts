/** Each stream brings any text and any bytes to its readers, as one record. */

import assert from "node:assert/strict";
import { HttpClient, RpcClient } from "../../lib/mod.ts";
import { messagesOf } from "../../lib/parts/http/ui/stream.js";
import { payloadBytes } from "../../lib/parts/journal/journal.ts";
import { AgentLog } from "../../lib/log/log.ts";
import type { UserEvent } from "../../lib/serf/event.ts";
import { ANY_BYTES, ANY_TEXT, fc, VALID_TEXT } from "../properties.ts";
import { FakeRpcPort } from "../tools/command.ts";
import { FakeTarget, userEvent } from "../tools/fake_agent.ts";
import { servePort } from "../tools/http_port.ts";

/** Checks that events come out of a stream as they went in. */
async function checkStream(
  agent: FakeTarget,
  names: fc.Arbitrary<string>,
  next: () => Promise<Pick<UserEvent, "name" | "payload">>,
): Promise<void> {
  await fc.assert(fc.property(names, ANY_BYTES, async (name, payload) => {
    agent.emit(userEvent({ name, payload }));
    // A reader that drops the first event gets this one, and does not wait for ever.
    agent.emit(userEvent({ name: "last" }));
    const received = await next();
    if (received.name !== "last") await next();
    assert.deepEqual([received.name, received.payload], [name, payload]);
  }));
}

Deno.test("Server-Sent Events bring any event to the dashboard", async () => {
  const agent = new FakeTarget();
  await using port = await servePort(agent);
  const ending = new AbortController();
  const answer = await fetch(`${port.url}/v1/events`, {
    signal: ending.signal,
  });
  const messages = messagesOf(answer);
  try {
    await checkStream(agent, ANY_TEXT, async () => {
      while (true) {
        const { event, data } = (await messages.next()).value ?? assert.fail();
        if (event === "progress") continue;
        return { name: data.name, payload: payloadBytes(data) };
      }
    });
  } finally {
    ending.abort();
  }
});

Deno.test("lines of JSON bring any event to HttpClient", async () => {
  const agent = new FakeTarget();
  await using port = await servePort(agent);
  using client = new HttpClient({ address: port.url });
  const events = client.events({ lastId: agent.journal.newestId });
  try {
    await checkStream(agent, ANY_TEXT, async () => {
      const { data } = (await events.next()).value;
      return { name: data.name, payload: payloadBytes(data) };
    });
  } finally {
    await events.return(undefined);
  }
});

Deno.test("the RPC port brings any event to RpcClient", async () => {
  const agent = new FakeTarget();
  await using port = new FakeRpcPort(agent);
  using client = await RpcClient.connect({ address: port.rpcAddress });
  const events = (await client.events())[Symbol.asyncIterator]();
  await checkStream(agent, VALID_TEXT, async () => (await events.next()).value);
});

Deno.test("a JSON body brings any text to the agent, with U+FFFD for a lone surrogate", async () => {
  const agent = new FakeTarget();
  await using port = await servePort(agent);
  using client = new HttpClient({ address: port.url });
  const property = fc.property(ANY_TEXT, async (text) => {
    agent.calls.length = 0;
    await client.userEvent(`deploy ${text}`);
    await client.userEvent(`deploy ${text.toWellFormed()}`);
    const [first, second] = agent.calls;
    assert.ok(first?.includes("deploy"));
    assert.equal(first, second);
  });
  await fc.assert(property, { numRuns: 30, examples: [["\ud83d"]] });
});

/** What ends a line for some reader of logs. */
const LINE_END = /\r|\n|\v|\f|\x85|\u2028|\u2029/;

function logged(text: string, isJson: boolean): string {
  let output = "";
  const write = (lines: string) => output += lines;
  const log = new AgentLog({ level: "INFO", isJson, write, now: () => 0 });
  log.open();
  log.log("INFO", `agent: <${text}>`);
  return output;
}

Deno.test("the log has one line for any text, and its JSON gives the text back", async () => {
  await fc.assert(fc.property(ANY_TEXT, (text) => {
    assert.equal(logged(text, false).split(LINE_END).length, 2);
    const json = logged(text, true);
    assert.equal(json.split(LINE_END).length, 2);
    assert.equal(JSON.parse(json)["@message"], `<${text}>`);
  }));
});
