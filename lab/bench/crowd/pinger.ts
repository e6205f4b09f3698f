/**
 * Pings an agent each 10 ms, as other members do, from a process with nothing else to do:
 *
 *     deno run -A lab/bench/crowd/pinger.ts AGENT
 *
 * For each line on standard input, it prints as JSON the agent's longest silence since the previous
 * line, and this process's own longest delay. After the line "rest", it sends no pings until the
 * next line. After the line "down", it reports the wait for the first answer apart from later pauses.
 */

import { EMPTY_BYTES } from "../../../lib/kit/bytes.ts";
import { pause } from "../../../lib/system/clock.ts";
import { decodeMessage, encodeMessage } from "../../../lib/wire/messages.ts";
import { PacketCodec } from "../../../lib/wire/packet.ts";
import { CONFIG } from "./members.ts";

const EVERY_MS = 10;
/** How long a report waits for a silent agent. */
const PAUSE_MS_MAX = 120_000;

export interface Pause {
  /** From a ping to the first answer to it or a later one. */
  readonly longestMs: number;
  /** From the last line "down" to the first answer after it. */
  readonly firstAnswerMs: number;
  readonly ownLatenessMs: number;
}

const [hostname = "", port] = (Deno.args[0] ?? "").split(":");
const agent = { transport: "udp", hostname, port: Number(port) } as const;
const socket = Deno.listenDatagram({
  transport: "udp",
  hostname: "127.0.0.1",
  port: 0,
});
const codec = new PacketCodec(CONFIG);
/** When the pings without an answer were sent, by number. */
const waiting = new Map<number, number>();
let longestMs = 0;
let latenessMs = 0;
let seqNo = 0;
let isResting = false;
/** When the agent was last said to be down, and when it has answered again. */
let downMs = 0;
let upMs = 0;

/** Earlier pings that have no answer were lost, as those to an agent that starts. */
function endPause(until: number): void {
  const nowMs = performance.now();
  for (const [seqNo, sentMs] of waiting) {
    if (seqNo > until) return;
    if (upMs < downMs) upMs = nowMs;
    longestMs = Math.max(longestMs, nowMs - Math.max(sentMs, upMs));
    waiting.delete(seqNo);
  }
}

async function listen(): Promise<void> {
  for await (const [packet] of socket) {
    for (const part of codec.open(packet).parts) {
      const ack = decodeMessage(part);
      if (ack.kind === "ack") endPause(ack.seqNo);
    }
  }
}

/** Waits for the end of a current pause, which would otherwise be reported only in part. */
async function answered(seqNo: number): Promise<void> {
  const endMs = performance.now() + PAUSE_MS_MAX;
  while (waiting.has(seqNo) && performance.now() < endMs) await pause(1);
}

let dueMs = performance.now();
function ping(): void {
  const nowMs = performance.now();
  latenessMs = Math.max(latenessMs, nowMs - dueMs);
  dueMs = nowMs + EVERY_MS;
  setTimeout(ping, EVERY_MS);
  if (isResting) return;
  waiting.set(++seqNo, nowMs);
  socket.send(
    encodeMessage({
      kind: "ping",
      seqNo,
      node: "",
      sourceAddr: EMPTY_BYTES,
      sourcePort: 0,
      sourceNode: "",
    }),
    agent,
  ).catch(() => {
    // The agent does not listen yet.
  });
}

listen();
ping();
console.log("ready");
for await (const line of Deno.stdin.readable) {
  const word = new TextDecoder().decode(line).trim();
  if (word !== "down") await answered(seqNo);
  isResting = word === "rest";
  // The last ones may have no answer yet.
  endPause(seqNo);
  const report: Pause = {
    longestMs,
    firstAnswerMs: upMs - downMs,
    ownLatenessMs: latenessMs,
  };
  console.log(JSON.stringify(report));
  longestMs = latenessMs = 0;
  if (word === "down") downMs = performance.now();
}
Deno.exit();
