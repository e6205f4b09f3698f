/**
 * A consumer of the event log that is killed again and again.
 *
 * Goal: while an agent gets 50 events a second, curl follows its log and is killed at random
 * moments, and sees every event once, in order. The agent is killed once in between.
 *
 * curl appends what it gets to a file, so the last line has the cursor: a record and the
 * cursor behind it are stored in one step. What a killed curl has written of another line is
 * cut off before the next one starts.
 */

import assert from "node:assert/strict";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import { type Agent, testCluster } from "../tools/e2e/harness.ts";
import { until } from "../tools/until.ts";

const EVENT_EVERY_MS = 20;
const KILLS = 60;
/** Most lines that curl gets before it is killed, in addition to what has waited. */
const LINES_MAX = 6;
/** Longest life of a curl that may have got nothing, ms. */
const BLIND_LIFE_MAX_MS = 60;
const POLL_MS = 3;

/** Follows the log, and writes it to a file. */
class Consumer {
  readonly #path: string;
  readonly #url: string;

  constructor(path: string, url: string) {
    this.#path = path;
    this.#url = url;
  }

  get lines(): string[] {
    return Deno.readTextFileSync(this.#path).split("\n").slice(0, -1);
  }

  /** Starts curl. Kills it when `isOver` says so. */
  async live(isOver: () => boolean): Promise<void> {
    const bytes = Deno.readFileSync(this.#path);
    const end = bytes.lastIndexOf(0x0a) + 1;
    if (end < bytes.length) Deno.truncateSync(this.#path, end);
    const last = this.lines.findLast((line) => line.includes('"id":'));
    const since = last === undefined
      ? []
      : ["-H", `Last-Event-ID: ${JSON.parse(last).id}`];
    // curl replaces the shell, so it is the one that is killed.
    const process = new Deno.Command("/bin/sh", {
      args: [
        ...["-c", 'exec curl "$@" >>"$0"', this.#path, "-sSN", ...since],
        ...["-H", "Accept: application/x-ndjson", this.#url],
      ],
      stdout: "null",
    }).spawn();
    let hasEnded = false;
    const ended = process.status.finally(() => hasEnded = true);
    await until("curl has lived long enough", () => hasEnded || isOver(), {
      everyMs: POLL_MS,
    });
    assert.ok(!hasEnded, "curl has ended by itself");
    process.kill("SIGKILL");
    await ended;
  }

  /** Kills it after a random number of lines, or after a random time. */
  async liveShortly(): Promise<void> {
    const size = () => Deno.statSync(this.#path).size;
    const before = size();
    const lines = Math.floor(Math.random() * LINES_MAX);
    if (lines === 0) {
      const endMs = performance.now() + Math.random() * BLIND_LIFE_MAX_MS;
      return await this.live(() => performance.now() > endMs);
    }
    // Each line has at least this many bytes.
    await this.live(() => size() > before + lines * 100);
  }
}

/** Sends events all the time until the work is done, and notes their names. */
async function whileSending(
  agent: Agent,
  sent: string[],
  work: () => Promise<void>,
): Promise<void> {
  using sender = await RpcClient.connect({ address: agent.rpc.text });
  const pending: Promise<void>[] = [];
  const timer = setInterval(() => {
    const name = `event-${sent.length}`;
    sent.push(name);
    pending.push(sender.userEvent(name, name));
  }, EVENT_EVERY_MS);
  try {
    await work();
  } finally {
    clearInterval(timer);
    await Promise.all(pending);
  }
}

testCluster(
  `a consumer that is killed ${KILLS} times sees every event once`,
  async (cluster, step) => {
    const file = cluster.writeFile("curl.jsonl", "");
    const http = cluster.takeAddress().text;
    let agent = await cluster.start({
      kind: "ours",
      name: "n1",
      extraArgs: [`-event-log=${file}.events`, `-http-addr=${http}`],
    });
    const sent: string[] = [];
    const namesIn = (lines: readonly string[]) =>
      lines.map((line) => JSON.parse(line)).map((line) => line.data ?? line)
        .filter(({ type }) => type === "user").map(({ name }) => name);

    await step("curl", async () => {
      const consumer = new Consumer(file, `http://${http}/v1/event-log`);
      for (const isRestarted of [false, true]) {
        if (isRestarted) agent = await cluster.restart(agent);
        await whileSending(agent, sent, async () => {
          for (let i = 0; i < KILLS / 2; i++) await consumer.liveShortly();
        });
        const last = `"${sent.at(-1)}"`;
        // Some other records may follow it.
        await consumer.live(() =>
          consumer.lines.slice(-10).some((line) => line.includes(last))
        );
      }
      assert.deepEqual(namesIn(consumer.lines), sent);
    });
    await step("the commands show them, too", async () => {
      const lines = (await agent.succeed("ours", "events")).trimEnd().split(
        "\n",
      );
      assert.deepEqual(namesIn(lines), sent);
      const told = await agent.succeed("ours", "timeline", ["-since=1h"]);
      for (const text of ["this agent started", "event event-0 event-0"]) {
        assert.match(told, new RegExp(`^\\S+ \\S+Z {2}${text}$`, "m"));
      }
    });
  },
  { needs: ["curl"] },
);
