/**
 * Handler scripts of real agents: bad ones do not disturb gossip, RPC or the
 * end.
 */

import assert from "node:assert/strict";
import type { Agent } from "../../../lib/agent/agent.ts";
import { utf8Bytes, utf8Text } from "../../../lib/kit/bytes.ts";
import { RpcProbe } from "../../tools/e2e/rpc_probe.ts";
import { until } from "../../tools/until.ts";
import { testVirtual } from "../../tools/virtual/cluster.ts";
import { PidFile } from "../../agent/processes.ts";
import { OPERATOR, sendQuery, TestAgent } from "../../agent/test_agent.ts";

const isWindows = Deno.build.os === "windows";

/** Sends user events of the name, with the numbers of 0 to 99 as payloads. */
function sendHundred(from: Agent, name: string): void {
  for (let number = 0; number < 100; number++) {
    from.userEvent(name, utf8Bytes(`${number}`), false);
  }
}

const HUNDRED = Array.from({ length: 100 }, (_, number) => `${number}`);

/** Collects the payloads of user events that the RPC port streams. */
async function streamPayloads(client: RpcProbe): Promise<string[]> {
  const payloads: string[] = [];
  await client.stream("user", ({ Payload }) => {
    payloads.push(utf8Text(Payload as Uint8Array));
  });
  return payloads;
}

const byNumber = (a: string, b: string) => Number(a) - Number(b);

Deno.test({
  name:
    "handlers that hang, flood or crash do not disturb others, with 100 events waiting",
  ignore: isWindows,
  async fn() {
    await using file = new PidFile();
    await using a = await TestAgent.start("a", {
      eventHandlers: [
        {
          filter: "user:n",
          script: `echo $$ >>${file.path}; exec sleep 1000`,
          concurrency: 1,
        },
        { filter: "user:n", script: "exec yes", on_full: "drop" },
        {
          filter: "user:n",
          script: "ulimit -c 0; kill -SEGV $$",
          concurrency: 2,
        },
        "user:n=cat",
        "query:alive=echo yes",
      ],
    });
    await using b = await TestAgent.start("b");
    const failures: string[] = [];
    for (const { agent } of [a, b]) {
      agent.subscribeEvents((event) => {
        if (event.type === "member-failed") failures.push(event.type);
      });
    }
    await b.agent.join([`127.0.0.1:${a.agent.bound.port}`], false);
    await using client = await RpcProbe.open(a.rpc);
    const streamed = await streamPayloads(client);
    // Over gossip, so that it must go on as well.
    sendHundred(b.agent, "n");
    await until("the stream of all", () => streamed.length === 100);
    assert.deepEqual(streamed.toSorted(byNumber), HUNDRED);
    const output = "[DEBUG] agent: Event 'user' script output: ";
    await until(
      "the good handler to have run for all",
      () => HUNDRED.every((number) => a.count(`${output}${number}`) === 1),
    );
    const crashed = "[ERR] agent: Error invoking script " +
      "'ulimit -c 0; kill -SEGV $$': signal: segmentation fault";
    await until("all crashes", () => a.count(crashed) === 100);
    assert.equal((await file.has(1)).length, 1, "the others wait behind it");
    // The flood goes on; 64 wait for it.
    await a.logged(
      "[WARN] agent: Too many events wait for script 'exec yes', " +
        "lost 1 of the newest",
    );
    const answers: string[] = [];
    await new Promise<void>((done) => {
      sendQuery(b.agent, {
        name: "alive",
        payload: new Uint8Array(0),
        filterNodes: ["a"],
        filterTags: new Map(),
        requestAck: true,
        relayFactor: 0,
        timeoutMs: 60_000,
      }, {
        onReply: (reply) =>
          answers.push(
            reply.kind === "ack" ? "ack" : utf8Text(reply.payload),
          ),
        onDone: done,
      });
    });
    assert.deepEqual(answers, ["ack", "yes\n"]);
    const statuses = b.agent.members().map(({ name, status }) =>
      `${name} ${status}`
    );
    assert.deepEqual(statuses, ["a alive", "b alive"]);
    assert.deepEqual(failures, []);
  },
});

Deno.test({
  name: "a leaving agent lets its handlers finish, and tells them of its leave",
  ignore: isWindows,
  async fn() {
    await using a = await TestAgent.start("a", {
      eventHandlers: ["user=cat", "member-leave=cut -f1", {
        filter: "member-leave",
        script: "echo own queue",
        concurrency: 2,
      }],
    });
    for (const payload of ["1", "2", "3"]) {
      a.agent.userEvent("n", utf8Bytes(payload), false);
    }
    await a.agent.rpcHandlers.leave(undefined, OPERATOR);
    assert.equal(await a.agent.down, "shutdown");
    const output = (type: string) => {
      const start = `[DEBUG] agent: Event '${type}' script output: `;
      return a.lines.filter((line) => line.startsWith(start))
        .map((line) => line.slice(start.length).trim());
    };
    assert.deepEqual(output("user"), ["1", "2", "3"]);
    assert.deepEqual(output("member-leave").sort(), ["a", "own queue"]);
  },
});

testVirtual(
  "a handler that resumes gets its event again after a crash or a shutdown",
  async (cluster) => {
    const runs: string[] = [];
    cluster.install("note", async ({ env, pause }) => {
      runs.push(`${env.SERF_USER_EVENT} ${env.SERF_EVENT_ID}`);
      await pause(1_000);
      return 0;
    });
    const [a] = await cluster.start(["a"], {
      event_log: "/tmp/events",
      event_handlers: [{ filter: "user", script: "note", resume: "note" }],
    });
    for (const name of ["x", "y", "z"]) await a.serf("event", name);
    await cluster.until("the second run", () => runs.length === 2);
    await a.restart();
    await cluster.until("the third run", () => runs.length === 3);
    await a.stop("SIGTERM");
    await a.restart();
    // A leave waits for them.
    await a.stop("SIGINT");
    assert.deepEqual(runs.map((run) => run[0]), ["x", "y", "y", "y", "z"]);
    assert.equal(new Set(runs.map((run) => run.slice(2))).size, 3);
  },
);
