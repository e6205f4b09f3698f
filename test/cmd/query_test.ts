/** `serf query` beyond the captured calls, and when it is interrupted or loses the agent. */

import assert from "node:assert/strict";
import { ReplyPrinter } from "../../cmd/query.ts";
import { FakeRpcPort, serf } from "../tools/command.ts";
import { FakeTarget } from "../tools/fake_agent.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { until } from "../tools/until.ts";
import { callNamed } from "./captured_calls.ts";
import { repliesIn } from "./query_captures.ts";

Deno.test("serf help query says that -timeout replaces the minute for handlers", async () => {
  const { stdout } = await serf(["help", "query"]);
  assert.match(
    stdout.replaceAll(/\s+/g, " "),
    /and no -timeout, the command waits a minute/,
  );
});

Deno.test("serf query stops without totals at an interrupt, and has them when the agent goes away", async () => {
  for (const name of ["query-interrupt", "query-remote-dies"]) {
    const call = callNamed(name);
    const isInterrupted = name === "query-interrupt";
    const [before = ""] = isInterrupted
      ? [call.stdout]
      : call.stdout.split("Total Acks");
    const target = new FakeTarget({
      onQuery(_, listener) {
        for (const reply of repliesIn(before)) listener.onReply(reply);
      },
    });
    await using agent = new FakeRpcPort(target);
    const terminal = new FakeTerminal();
    const args = call.argv.slice(1).filter((arg) => !/rpc-addr/.test(arg));
    const ended = serf(args, { agent, terminal });
    await until("all is shown", () => terminal.stdout === before);
    if (isInterrupted) terminal.interrupt();
    else await agent[Symbol.asyncDispose]();
    const { code, stdout } = await ended;
    assert.deepEqual([code, stdout], [call.exit, call.stdout]);
    if (!isInterrupted) continue;
    await agent[Symbol.asyncDispose]();
    assert.match(target.calls[0] ?? "", /timeout=20000$/);
    assert.equal(target.givenUp, 1, "the agent does not go on collecting");
  }
});

Deno.test("serf query passes its flags to the agent", async () => {
  const agent = new FakeTarget();
  const run = async (...args: string[]) =>
    assert.equal((await serf(["query", ...args], { agent })).code, 0);
  await run("load");
  const all =
    "-node=a -node b -tag k=^v=$ -timeout=1.5s -no-ack -relay-factor=255 -- load x";
  await run(...all.split(" "));
  await run("-timeout=-1ns", "", "");
  assert.deepEqual(agent.calls, [
    "query load  filters= ack=true relay=0 timeout=0",
    "query load x filters=a,b,k=^v=$ ack=false relay=255 timeout=1500",
    "query   filters= ack=true relay=0 timeout=-0.000001",
  ]);
});
Deno.test("ReplyPrinter removes one newline from an answer, and nothing else", () => {
  let shown = "";
  const answers = new ReplyPrinter({
    isTerminal: false,
    out: (text) => shown += text,
    outBytes: (bytes) => shown += String.fromCharCode(...bytes),
  }, false);
  // What is no text goes out as it came, a byte order mark too.
  for (
    const text of ["", "\n", "a\n\n", " b ", "\0\xff\xfe\n", "\xef\xbb\xbfc"]
  ) {
    const payload = Uint8Array.from(text, (byte) => byte.charCodeAt(0));
    answers.add({ kind: "response", from: "n", payload });
  }
  answers.end(true);
  assert.equal(
    shown,
    "Response from 'n': \nResponse from 'n': \n" +
      "Response from 'n': a\n\nResponse from 'n':  b \n" +
      "Response from 'n': \0\xff\xfe\nResponse from 'n': \xef\xbb\xbfc\n" +
      "Total Acks: 0\nTotal Responses: 6\n",
  );
});

Deno.test("ReplyPrinter keeps the last one of a node for JSON, and replaces invalid UTF-8", () => {
  const terminal = new FakeTerminal();
  const answers = new ReplyPrinter(terminal, true);
  const answer = (from: string, ...bytes: number[]) =>
    answers.add({ kind: "response", from, payload: Uint8Array.from(bytes) });
  answer("b", 0x31);
  answer("a", 0x3c, 0xff);
  answer("b", 0x32);
  assert.equal(terminal.stdout, "");
  answers.end(true);
  assert.equal(
    terminal.stdout,
    '{\n  "Acks": null,\n  "Responses": {\n    "a": "\\u003c\ufffd",\n    "b": "2"\n  }\n}\n',
  );
});

Deno.test("a plain query without a response mentions -results to a person", async () => {
  const isHinted = async (
    {
      flags = [] as string[],
      isTerminal = true,
      responds = false,
      isAcked = true,
    },
  ): Promise<boolean> => {
    const agent = new FakeTarget({
      onQuery: (_, listener) => {
        if (isAcked) listener.onReply({ kind: "ack", from: "a" });
        if (responds) {
          listener.onReply({
            kind: "response",
            from: "a",
            payload: Uint8Array.of(65),
          });
        }
        listener.onDone();
      },
    });
    const terminal = new FakeTerminal();
    terminal.isTerminal = isTerminal;
    const seen = await serf(["query", ...flags, "big"], { agent, terminal });
    assert.equal(seen.code, 0);
    return seen.stderr.includes("-results");
  };
  assert.ok(await isHinted({}));
  assert.ok(!await isHinted({ responds: true }));
  assert.ok(!await isHinted({ isTerminal: false }));
  assert.ok(!await isHinted({ flags: ["-format=json"] }));
  assert.ok(await isHinted({ isAcked: false }));
  // Another message has given the reason.
  assert.ok(!await isHinted({ isAcked: false, flags: ["-where=role=wbe"] }));
});
