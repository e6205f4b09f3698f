import assert from "node:assert/strict";
import {
  encodePushPull,
  type EventGroup,
  type SerfPushPull,
} from "../../lib/wire/serf_messages.ts";
import {
  comparable,
  serfEntries,
  withTrailing,
} from "../tools/wire/vectors.ts";
import { decodePushPull } from "../tools/wire/whole.ts";

const NAMES = /^(capture_)?pushpull_/;

function goEventGroup(group: EventGroup | undefined): unknown {
  if (group === undefined) return null;
  return {
    Events: group.events.map(({ name, payload }) => ({
      Name: name,
      Payload: payload,
    })),
    LTime: group.ltime,
  };
}

function goFields(
  state: SerfPushPull,
  isSparse: boolean,
): Record<string, unknown> {
  const groups = state.events.map(goEventGroup);
  const events = isSparse
    ? {
      Events_count: groups.length,
      Events_non_nil: Object.fromEntries(
        [...groups.entries()].filter(([, group]) => group !== null),
      ),
    }
    : { Events: groups };
  return {
    type: 2,
    EventLTime: state.eventLTime,
    ...events,
    LTime: state.ltime,
    LeftMembers: state.leftMembers,
    QueryLTime: state.queryLTime,
    StatusLTimes: state.statusLTimes,
  };
}

Deno.test("decodePushPull() decodes Serf's bytes", () => {
  for (const entry of serfEntries(NAMES, 8)) {
    const isSparse = "Events_count" in entry.decoded;
    const expected = entry.name === "pushpull_nil_containers"
      ? { ...entry.decoded, Events: [], LeftMembers: [], StatusLTimes: {} }
      : entry.decoded;
    for (
      const bytes of [
        Uint8Array.fromHex(entry.hex),
        withTrailing(Uint8Array.fromHex(entry.hex)),
      ]
    ) {
      const fields = goFields(decodePushPull(bytes), isSparse);
      assert.deepEqual(comparable(fields), comparable(expected), entry.name);
    }
  }
});

Deno.test("encodePushPull() produces Serf's bytes", () => {
  for (const entry of serfEntries(NAMES, 8)) {
    // Nil containers and payloads that are empty but not nil read the same.
    const isOneOfSeveral = /pushpull_(nil_containers|full)/.test(entry.name);
    const again = encodePushPull(decodePushPull(Uint8Array.fromHex(entry.hex)))
      .toHex();
    if (!isOneOfSeveral) assert.equal(again, entry.hex, entry.name);
  }
});

Deno.test("decodePushPull() has the error messages of Serf's log", () => {
  const cases: [hex: string, detail: string][] = [
    ["", "Remote state is zero bytes"],
    ["0380", "Remote state has bad type prefix: 3"],
    ["0281", "Failed to decode remote state: EOF"],
  ];
  for (const [hex, detail] of cases) {
    assert.throws(() => decodePushPull(Uint8Array.fromHex(hex)), {
      name: "WireError",
      detail,
    });
  }
});

Deno.test("decodePushPull() refuses too many values", () => {
  // An event ring of a million slots and one.
  const bytes = new Uint8Array(1_048_600).fill(0xc0);
  bytes.set(Uint8Array.fromHex("0281a64576656e7473dd00100001"));
  assert.throws(() => decodePushPull(bytes), { code: "oversized" });
});
