/**
 * What do a thousand streams cost an agent, if a fifth of their readers never read?
 *
 *     deno run -A lab/bench/http_readers.ts [SECONDS]
 *
 * The agent sends 100 user events a second to 1,000 readers of `/v1/events`. 200 of them
 * accept nothing after the headers. Another 200 disconnect at random and continue where
 * they were. The output has the memory of the agent and of the system's socket buffers
 * (Linux only), what the readers got, and whether another member has suspected the agent.
 * Exits with 1 if a reader missed an event without being told, or if the agent was
 * suspected.
 */

import { SerfNode } from "../../lib/mod.ts";
import { Cluster } from "../../test/tools/e2e/harness.ts";
import { cpuSecondsOf, memoryOf, pause, print } from "./footprint.ts";

const READERS = 1_000;
const SILENT = 200;
const RESTLESS = 200;
/** A reader may be back before the agent knows that it was gone. */
const STREAMS_MAX = READERS + RESTLESS;
const EVENTS_PER_SECOND = 100;
/** Each restless reader disconnects every ten seconds on average. */
const BREAKS_PER_EVENT = 1 / (10 * EVENTS_PER_SECOND);
const SECONDS_DEFAULT = 60;
const REPORT_EVERY_MS = 10_000;
const PAGE_MB = 4_096 / 1_048_576;

/** One reader, which counts what it gets. */
class Reader {
  received = 0;
  breaks = 0;
  /** Missed events that the agent has announced as lost. */
  announced = 0;
  #id = "";
  #text = "";
  #conn: Deno.TcpConn | undefined;
  #isEnded = false;

  constructor(readonly at: Deno.ConnectOptions) {}

  async open(): Promise<Deno.TcpConn> {
    const conn = await Deno.connect(this.at);
    const since = this.#id === "" ? "" : `Last-Event-ID: ${this.#id}\r\n`;
    await conn.write(new TextEncoder().encode(
      `GET /v1/events?types=user HTTP/1.1\r\nHost: localhost\r\n${since}\r\n`,
    ));
    this.#conn = conn;
    return conn;
  }

  /** Reads until `end`, and connects again after each break. */
  async read(): Promise<void> {
    const buffer = new Uint8Array(65_536);
    const decoder = new TextDecoder();
    while (!this.#isEnded) {
      const conn = await this.open();
      this.#text = "";
      let count: number | null;
      while ((count = await conn.read(buffer).catch(() => null)) !== null) {
        this.#take(decoder.decode(buffer.subarray(0, count)));
      }
    }
  }

  disconnect(): void {
    if (this.#conn === undefined) return;
    this.breaks++;
    this.#conn.close();
    this.#conn = undefined;
  }

  end(): void {
    this.#isEnded = true;
    this.#conn?.close();
  }

  #take(text: string): void {
    const records = (this.#text + text).split("\n\n");
    this.#text = records.pop() ?? "";
    for (const record of records) {
      this.#id = /^id: (.*)$/m.exec(record)?.[1] ?? this.#id;
      if (record.includes('"name":"tick"')) this.received++;
      else this.announced += Number(/"lost":(\d+)/.exec(record)?.[1] ?? 0);
    }
  }
}

/** Memory of all TCP buffers of the system. */
function socketMb(): number {
  const text = Deno.readTextFileSync("/proc/net/sockstat");
  return Number(/^TCP:.* mem (\d+)/m.exec(text)?.[1] ?? 0) * PAGE_MB;
}

if (import.meta.main) {
  const seconds = Number(Deno.args[0] ?? SECONDS_DEFAULT);
  await using cluster = new Cluster();
  const http = cluster.takeAddress();
  const config = cluster.writeFile(
    "http.json",
    JSON.stringify({ http: { max_streams: STREAMS_MAX } }),
  );
  const agent = await cluster.start({
    kind: "ours",
    name: "agent",
    logLevel: "err",
    extraArgs: [`-http-addr=${http.text}`, `-config-file=${config}`],
  });
  const accusations: string[] = [];
  await using peer = await SerfNode.start({
    name: "peer",
    bind: "127.0.0.1:0",
    onLog: (_level, text) => {
      if (/[Ss]uspect agent|as failed/.test(text)) accusations.push(text);
    },
  });
  await peer.join([agent.gossip.text]);

  const { pid } = agent.process;
  const memory = [["Memory, MB", "resident", "private", "socket buffers"]];
  const report = (label: string) => {
    const { residentMb, privateMb } = memoryOf(pid);
    const values = [residentMb, privateMb, socketMb()];
    memory.push([label, ...values.map((mb) => mb.toFixed(0))]);
  };
  report("before");
  const at = { hostname: http.host, port: http.port };
  const readers = Array.from({ length: READERS }, () => new Reader(at));
  const silent = readers.slice(0, SILENT);
  const reading = readers.slice(SILENT);
  for (const reader of silent) await reader.open();
  const ends = reading.map((reader) => reader.read());
  await pause(3_000);
  report("connected");

  const cpuBefore = cpuSecondsOf(pid);
  const startMs = performance.now();
  let sent = 0;
  let reportMs = REPORT_EVERY_MS;
  for (let elapsedMs = 0; elapsedMs < seconds * 1_000;) {
    elapsedMs = performance.now() - startMs;
    while (sent < elapsedMs * EVENTS_PER_SECOND / 1_000) {
      sent++;
      peer.userEvent("tick", "", { coalesce: false });
      for (const reader of reading.slice(0, RESTLESS)) {
        if (Math.random() < BREAKS_PER_EVENT) reader.disconnect();
      }
    }
    if (elapsedMs >= reportMs) {
      report(`after ${Math.round(elapsedMs / 1_000)} s`);
      reportMs += REPORT_EVERY_MS;
    }
    await pause(5);
  }
  const cpuShare = (cpuSecondsOf(pid) - cpuBefore) / seconds;
  await pause(3_000);
  const total = (count: (reader: Reader) => number) =>
    reading.reduce((sum, reader) => sum + count(reader), 0);
  const unannounced = total(({ received, announced }) =>
    Math.abs(sent - received - announced)
  );
  const steady = reading.slice(RESTLESS).map((reader) => reader.received);
  print(memory);
  print([
    [`${seconds} s with ${READERS} streams`, ""],
    ["events sent", `${sent}`],
    [
      "events that readers without a break got",
      `${Math.min(...steady)} to ${Math.max(...steady)}`,
    ],
    ["breaks", `${total((reader) => reader.breaks)}`],
    ["events missed, with notice", `${total((reader) => reader.announced)}`],
    ["events missed without notice, or sent twice", `${unannounced}`],
    [
      "processor time of the agent",
      `${(100 * cpuShare).toFixed(0)} % of a core`,
    ],
    ["suspicions against it", `${accusations.length}`],
  ]);
  for (const reader of readers) reader.end();
  await Promise.all(ends);
  if (unannounced > 0 || accusations.length > 0) Deno.exitCode = 1;
}
