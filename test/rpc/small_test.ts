/** The small parts of lib/rpc: one or two tests each. */

import { fc } from "../properties.ts";
import assert from "node:assert/strict";
import { defined } from "../../lib/kit/assert.ts";
import { concatBytes } from "../../lib/kit/bytes.ts";
import {
  isEventWanted,
  parseEventFilters,
} from "../../lib/rpc/event_filter.ts";
import {
  MsgpackFramer,
  REQUEST_LIMITS,
  WAITING_RECORDS_MAX,
} from "../../lib/rpc/protocol.ts";
import { REQUEST_HEADER } from "../../lib/rpc/records.ts";
import { decodeBody } from "../../lib/rpc/request.ts";
import { handshake } from "../../lib/rpc/requests.ts";
import { RecordStream, WRITE_BYTES } from "../../lib/rpc/record_streams.ts";
import { RpcWriter } from "../../lib/rpc/writer.ts";
import type { SerfEvent } from "../../lib/serf/event.ts";
import { queryEvent } from "../tools/fake_agent.ts";

Deno.test("parseEventFilters() knows the types, and names of user events and queries", () => {
  assert.deepEqual(parseEventFilters(""), [{ type: "*", name: "" }]);
  assert.deepEqual(parseEventFilters("member-join,user:a:b,query:,user"), [
    { type: "member-join", name: "" },
    { type: "user", name: "a:b" },
    { type: "query", name: "" },
    { type: "user", name: "" },
  ]);
  for (
    const bad of ["foo", "member-join,", ",", " user", "member-join:x", "USER"]
  ) {
    assert.equal(parseEventFilters(bad), undefined, bad);
  }
});

Deno.test("isEventWanted() compares types and names", () => {
  const user: SerfEvent = {
    type: "user",
    ltime: 1n,
    name: "deploy",
    payload: new Uint8Array(0),
    coalesce: false,
  };
  const join: SerfEvent = { type: "member-join", members: [] };
  const cases: [filter: string, wantsUser: boolean, wantsJoin: boolean][] = [
    ["*", true, true],
    ["user", true, false],
    ["user:deploy", true, false],
    ["user:other", false, false],
    ["member-leave,member-join", false, true],
    ["query", false, false],
  ];
  for (const [text, wantsUser, wantsJoin] of cases) {
    const filters = parseEventFilters(text) ?? [];
    assert.equal(isEventWanted(filters, user), wantsUser, text);
    assert.equal(isEventWanted(filters, join), wantsJoin, text);
  }
  const wantsQuery = ["*", "query", "query:load", "user,query:"];
  for (const text of [...wantsQuery, "user", "query:other", "user:load"]) {
    const filters = parseEventFilters(text) ?? [];
    const isWanted = isEventWanted(filters, queryEvent({ name: "load" }));
    assert.equal(isWanted, wantsQuery.includes(text), text);
  }
});

Deno.test("RecordStream keeps order and its limit; a drop is reported once per episode", async () => {
  // Against the obvious: an array, and a flag that falls at half the limit.
  const steps = fc.record({ isOffer: fc.boolean(), count: fc.nat(700) });
  await fc.assert(fc.property(fc.array(steps, { maxLength: 8 }), (steps) => {
    let drops = 0;
    const stream = new RecordStream<number>(1n, {
      name: "event",
      wordOf: () => "event",
      // One record fills a write.
      encode: (_seq, item) => new Uint8Array(WRITE_BYTES).fill(item),
    }, () => drops++);
    const model: number[] = [];
    let isDropping = false;
    let expectedDrops = 0;
    for (const { isOffer, count } of steps) {
      for (let i = 0; i < count; i++) {
        if (!isOffer) {
          assert.equal(stream.take()?.records[0]?.[0], model.shift());
          if (model.length <= WAITING_RECORDS_MAX / 2) isDropping = false;
          continue;
        }
        const hasRoom = model.length < WAITING_RECORDS_MAX;
        assert.equal(stream.offer(i % 256), hasRoom);
        if (hasRoom) model.push(i % 256);
        else {
          if (!isDropping) expectedDrops++;
          isDropping = true;
        }
        assert.equal(drops, expectedDrops);
      }
    }
  }));
});

Deno.test("MsgpackFramer returns whole values, however the bytes are split", async () => {
  const values = [
    "00",
    "81a16101",
    "c403010203",
    "93c0c3a3616263",
    "cb3ff8000000000000",
  ]
    .map(Uint8Array.fromHex);
  await fc.assert(fc.property(
    fc.array(fc.constantFrom(...values), { maxLength: 40 }),
    fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 10 }),
    (sent, sizes) => {
      const stream = concatBytes(sent);
      const cutter = new MsgpackFramer(REQUEST_LIMITS);
      const got: string[] = [];
      let at = 0;
      for (let i = 0; at < stream.length; i++) {
        const size = sizes[i % sizes.length] as number;
        cutter.push(stream.subarray(at, at + size));
        at += size;
        for (let value; (value = cutter.next()) !== undefined;) {
          got.push(value.toHex());
        }
      }
      assert.deepEqual(got, sent.map((bytes) => bytes.toHex()));
      assert.equal(cutter.heldBytes, 0);
    },
  ));
});

Deno.test("MsgpackFramer accepts values much larger than its buffer, in small pieces", () => {
  const value = new RpcWriter().bytes(new Uint8Array(900_000).fill(7)).finish();
  const cutter = new MsgpackFramer(REQUEST_LIMITS);
  for (let at = 0; at < value.length; at += 10_000) {
    assert.equal(cutter.next(), undefined);
    cutter.push(value.subarray(at, at + 10_000));
  }
  cutter.push(Uint8Array.of(0xc0));
  assert.deepEqual(cutter.next(), value);
  assert.deepEqual(cutter.next(), Uint8Array.of(0xc0));
});

Deno.test("the fields of a header may be missing", () => {
  const decoded = (hex: string) =>
    decodeBody(REQUEST_HEADER, Uint8Array.fromHex(hex));
  assert.deepEqual(decoded("80"), { command: undefined, seq: undefined });
  assert.deepEqual(decoded("81a353657105"), { command: undefined, seq: 5n });
  assert.deepEqual(decoded("92a473746f7002"), { command: "stop", seq: 2n });
  assert.throws(() => decoded("81a3536571ff"), /negative/);
  assert.throws(() => decoded("81a3536571ca3f800000"), /unsigned integer/);
  assert.throws(() => decoded("81a7436f6d6d616e6405"), /Command/);
});

Deno.test("a handshake with a version beyond 32 bits is refused", () => {
  const decoded = (version: bigint) =>
    decodeBody(
      defined(handshake.args, "body"),
      new RpcWriter().map(1).text("Version").int64(version).finish(),
    );
  assert.deepEqual(decoded(-1n), { version: -1 });
  assert.throws(() => decoded(0x8000_0000n), /int32/);
});
