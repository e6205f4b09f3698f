import assert from "node:assert/strict";
import {
  decodeSerfMessage,
  encodeSerfMessage,
  type SerfMessage,
  SerfMessageType,
} from "../../lib/wire/serf_messages.ts";
import {
  comparable,
  serfEntries,
  type SerfEntry,
  withTrailing,
} from "../tools/wire/vectors.ts";

const NAMES = /^(capture_)?(leave|join|userevent|query|response|relay)_/;
const COUNT = 97;

/** What tells nil from empty is lost in decoding; we always write nil. */
const EMPTY_NOT_NIL = [
  "userevent_empty_payload",
  "query_addr16",
  "response_empty",
];

function goSerfFields(message: SerfMessage): Record<string, unknown> {
  switch (message.kind) {
    case "leave":
      return {
        type: SerfMessageType.leave,
        LTime: message.ltime,
        Node: message.node,
        Prune: message.prune,
      };
    case "join":
      return {
        type: SerfMessageType.join,
        LTime: message.ltime,
        Node: message.node,
      };
    case "userEvent":
      return {
        type: SerfMessageType.userEvent,
        CC: message.coalesce,
        LTime: message.ltime,
        Name: message.name,
        Payload: message.payload,
      };
    case "query":
      return {
        type: SerfMessageType.query,
        Addr: message.addr,
        Filters: message.filters.length === 0 ? null : message.filters,
        Flags: message.flags,
        ID: message.id,
        LTime: message.ltime,
        Name: message.name,
        Payload: message.payload,
        Port: message.port,
        RelayFactor: message.relayFactor,
        SourceNode: message.sourceNode,
        Timeout: message.timeoutNs,
      };
    case "queryResponse":
      return {
        type: SerfMessageType.queryResponse,
        Flags: message.flags,
        From: message.from,
        ID: message.id,
        LTime: message.ltime,
        Payload: message.payload,
      };
    case "relay":
      return {
        type: SerfMessageType.relay,
        header: {
          DestAddr: {
            IP: message.dest.addr,
            Port: message.dest.port,
            Zone: message.dest.zone,
          },
          DestName: message.destName,
        },
        inner: goSerfFields(decodeSerfMessage(message.body)),
      };
  }
}

/** Both generations' bytes, alone and with others behind; a relay owns what follows. */
function variantsOf(entry: SerfEntry): Uint8Array[] {
  const forms = [entry.hex, entry.hex_v2 ?? entry.hex].map(Uint8Array.fromHex);
  return entry.name.includes("relay_")
    ? forms
    : [...forms, ...forms.map(withTrailing)];
}

Deno.test("decodeSerfMessage() decodes the bytes of old and new Serf versions", () => {
  for (const entry of serfEntries(NAMES, COUNT)) {
    const { Payload_decoded: _, ...decoded } = entry.decoded;
    for (const bytes of variantsOf(entry)) {
      const fields = goSerfFields(decodeSerfMessage(bytes));
      assert.deepEqual(comparable(fields), comparable(decoded), entry.name);
    }
  }
});

Deno.test("encodeSerfMessage() produces Serf's bytes", () => {
  let different = 0;
  for (const entry of serfEntries(NAMES, COUNT)) {
    const hex = encodeSerfMessage(
      decodeSerfMessage(Uint8Array.fromHex(entry.hex)),
    ).toHex();
    if (EMPTY_NOT_NIL.includes(entry.name)) different++;
    else assert.equal(hex, entry.hex, entry.name);
  }
  assert.equal(different, EMPTY_NOT_NIL.length);
});

Deno.test("decodeSerfMessage() has the error messages of Serf's log", () => {
  const cases: [hex: string, detail: string][] = [
    ["", "missing message type byte"],
    ["0280", "Received message of unknown type: 2"],
    ["0ac0", "Received message of unknown type: 10"],
    ["00", "Error decoding leave message: EOF"],
    ["0481", "Error decoding query message: EOF"],
    // Port 65536.
    [
      "0481a4506f7274ce00010000",
      "Error decoding query message: msgpack decode error: uint64 overflow: 65536",
    ],
  ];
  for (const [hex, detail] of cases) {
    assert.throws(() => decodeSerfMessage(Uint8Array.fromHex(hex)), {
      name: "WireError",
      detail,
    });
  }
});

Deno.test("decodeSerfMessage() wraps a timeout above 2^63 - 1, as Go does", () => {
  const message = decodeSerfMessage(
    Uint8Array.fromHex("0481a754696d656f7574cfffffffffffffffff"),
  );
  assert.equal(message.kind === "query" && message.timeoutNs, -1n);
});
