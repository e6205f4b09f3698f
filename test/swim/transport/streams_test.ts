/** How long and how many streams may stay open. */

import assert from "node:assert/strict";
import {
  FIRST_BYTE_MS,
  SILENT_STREAMS_MAX,
} from "../../../lib/swim/transport/inbound_streams.ts";
import { decodeMessage, encodeMessage } from "../../../lib/wire/messages.ts";
import { encodeStreamMessage } from "../../../lib/wire/stream_frame.ts";
import { Arena } from "../arena.ts";
import { Driver, ping } from "./driver.ts";
import { codecConfig } from "../../tools/wire/vectors.ts";
import { sealStream } from "../../tools/wire/whole.ts";

Deno.test("streams that never end are cut by time, and there is a most of them", () => {
  const arena = new Arena();
  const a = arena.add("a");
  for (let i = 0; i < SILENT_STREAMS_MAX + 5; i++) {
    a.engine.handleStreamOpened(`10.9.9.9:${i}`);
  }
  const closes = () =>
    a.engine.drain().filter((output) => output.kind === "close").length;
  assert.equal(closes(), 5);
  arena.nowMs += FIRST_BYTE_MS;
  a.engine.handleTimeout();
  assert.equal(closes(), SILENT_STREAMS_MAX);
});

Deno.test("a stream that goes on arriving has the whole stream timeout", () => {
  const arena = new Arena();
  const a = arena.add("a");
  const id = a.engine.handleStreamOpened("10.9.9.9:1");
  // The beginning of a push/pull of many members, and names without an end.
  const beginning = Uint8Array.of(6, 0x81, 0xdb, 0, 0, 0xff, 0xff);
  a.engine.handleStreamData(id, beginning);
  const closes = () =>
    a.engine.drain().filter((output) => output.kind === "close").length;
  const startMs = arena.nowMs;
  while (arena.nowMs < startMs + 9_500) {
    arena.nowMs += 500;
    a.engine.handleTimeout();
    a.engine.handleStreamData(id, new Uint8Array(500));
  }
  assert.equal(closes(), 0);
  arena.nowMs = startMs + 10_000;
  a.engine.handleTimeout();
  assert.equal(closes(), 1);
});

/** The state of so many members, as a stream carries it. */
function stateOf(members: number, isCompressed: boolean): Uint8Array {
  const states = Array.from({ length: members }, (_, i) => ({
    node: {
      name: `member-${i}`,
      addr: Uint8Array.of(10, 1, i >> 8, i & 255),
      port: 7_946,
      meta: new Uint8Array(30),
      vsn: Uint8Array.of(1, 5, 2, 0, 0, 0),
    },
    incarnation: 1,
    state: "alive" as const,
  }));
  const userState = new Uint8Array(0);
  return sealStream(
    encodeStreamMessage({ kind: "pushPull", join: false, states, userState }),
    codecConfig({ compression: isCompressed }),
    "dialing",
  );
}

for (const isCompressed of [true, false]) {
  const how = isCompressed ? "compressed" : "plain";
  Deno.test(`a node answers others while it reads a large ${how} state`, () => {
    const arena = new Arena();
    const { engine } = arena.add("a");
    const id = engine.handleStreamOpened("10.9.9.9:1");
    engine.handleStreamData(id, stateOf(5_000, isCompressed));
    // What follows a message does not matter. The peer may end its side before it has our state.
    engine.handleStreamData(id, Uint8Array.of(0));
    engine.handleStreamClosed(id);
    const said: string[] = [];
    const drain = () => {
      for (const output of engine.drain()) {
        if (output.kind === "write" || output.kind === "close") {
          said.push(output.kind);
        } else if (output.kind === "packet" && output.to === "10.9.9.9:2") {
          said.push(decodeMessage(output.bytes).kind);
        }
      }
    };
    const counts: number[] = [];
    while (++arena.nowMs < 500) {
      engine.handlePacket(
        "10.9.9.9:2",
        encodeMessage({
          kind: "ping",
          seqNo: arena.nowMs,
          node: "a",
          sourceAddr: new Uint8Array(0),
          sourcePort: 0,
          sourceNode: "",
        }),
      );
      engine.handleTimeout();
      drain();
      counts.push(engine.liveCount);
    }
    assert.equal(engine.liveCount, 5_001);
    const acks = said.filter((kind) => kind === "ack").length;
    assert.equal(acks, counts.length);
    assert.deepEqual(said.filter((kind) => kind !== "ack"), ["write", "close"]);
    assert(said.indexOf("write") > 0, "reading and encoding pauses, too");
    const steps = counts.map((count, i) => count - (counts[i - 1] ?? 1));
    assert(Math.max(...steps) <= 128);
  });
}

Deno.test("a ping over a stream does not wait for a large state", () => {
  const a = new Driver();
  a.connect().send(stateOf(1_000, false));
  assert.equal(a.engine.hasChores, true);
  assert.deepEqual(a.connect().send(ping()).kinds, ["ack"]);
});
