import assert from "node:assert/strict";
import {
  decodeConflictResponse,
  decodeKeyRequest,
  decodeKeyResponse,
  decodePingPayload,
  encodeConflictResponse,
  encodeKeyRequest,
  encodeKeyResponse,
  encodePingPayload,
  type MemberRecord,
} from "../../lib/wire/serf_messages.ts";
import {
  comparable,
  serfEntries,
  withTrailing,
} from "../tools/wire/vectors.ts";

Deno.test("decodeKeyRequest() and encodeKeyRequest() agree with Serf's bytes", () => {
  for (const entry of serfEntries(/^key_request_/, 4)) {
    const key = decodeKeyRequest(Uint8Array.fromHex(entry.hex));
    assert.deepEqual(
      comparable(key),
      comparable(entry.decoded["Key"]),
      entry.name,
    );
    assert.equal(encodeKeyRequest(key).toHex(), entry.hex, entry.name);
    assert.equal(
      decodeKeyRequest(withTrailing(Uint8Array.fromHex(entry.hex))).toHex(),
      key.toHex(),
    );
  }
});

Deno.test("decodeKeyResponse() and encodeKeyResponse() agree with Serf's bytes", () => {
  for (const entry of serfEntries(/^key_response_/, 4)) {
    const response = decodeKeyResponse(Uint8Array.fromHex(entry.hex));
    const fields = {
      type: 8,
      Keys: response.keys.length === 0 ? null : response.keys,
      Message: response.message,
      PrimaryKey: response.primaryKey,
      Result: response.result,
    };
    assert.deepEqual(comparable(fields), comparable(entry.decoded), entry.name);
    assert.equal(encodeKeyResponse(response).toHex(), entry.hex, entry.name);
  }
});

function goMember(member: MemberRecord): Record<string, unknown> {
  return {
    type: 6,
    Addr: member.addr,
    DelegateCur: member.delegateCur,
    DelegateMax: member.delegateMax,
    DelegateMin: member.delegateMin,
    Name: member.name,
    Port: member.port,
    ProtocolCur: member.protocolCur,
    ProtocolMax: member.protocolMax,
    ProtocolMin: member.protocolMin,
    Status: member.status,
    Tags: member.tags,
  };
}

Deno.test("decodeConflictResponse() and encodeConflictResponse() agree with Serf's bytes", () => {
  for (const entry of serfEntries(/^conflict_response_/, 3)) {
    const member = decodeConflictResponse(Uint8Array.fromHex(entry.hex));
    const expected = entry.decoded["member"] === null
      ? undefined
      : entry.decoded;
    assert.deepEqual(
      member && comparable(goMember(member)),
      expected && comparable(expected),
      entry.name,
    );
    assert.equal(encodeConflictResponse(member).toHex(), entry.hex, entry.name);
  }
});

Deno.test("decodePingPayload() and encodePingPayload() agree with Serf's bytes", () => {
  for (const entry of serfEntries(/^(capture_)?ping_/, 8)) {
    const coordinate = decodePingPayload(Uint8Array.fromHex(entry.hex));
    assert.deepEqual(
      {
        version: 1,
        Adjustment: coordinate.adjustment,
        Error: coordinate.error,
        Height: coordinate.height,
        Vec: coordinate.vec,
      },
      entry.decoded,
      entry.name,
    );
    assert.equal(encodePingPayload(coordinate).toHex(), entry.hex, entry.name);
  }
});

Deno.test("decodePingPayload() accepts integers and 32-bit floats", () => {
  // {"Error": 2, "Height": 1.5 in 32 bits, "Vec": [1, nil]}
  const payload = Uint8Array.fromHex(
    "0183a54572726f7202a6486569676874ca3fc00000a35665639201c0",
  );
  assert.deepEqual(decodePingPayload(payload), {
    vec: [1, 0],
    error: 2,
    adjustment: 0,
    height: 1.5,
  });
});

Deno.test("payload decoders refuse payloads of other types", () => {
  const empty = new Uint8Array(0);
  assert.throws(() => decodeKeyResponse(empty), {
    code: "badType",
    detail: "Invalid key query response type: []",
  });
  assert.throws(() => decodeKeyResponse(Uint8Array.of(7, 128)), {
    detail: "Invalid key query response type: [7 128]",
  });
  // A stream may bring 20 MiB, whose numbers would be a text of 80.
  assert.throws(() => decodeKeyResponse(new Uint8Array(100_000)), {
    detail: `Invalid key query response type: [${"0 ".repeat(1_024)}...]`,
  });
  assert.throws(() => decodeConflictResponse(empty), { code: "badType" });
  assert.throws(() => decodePingPayload(Uint8Array.of(2)), {
    detail: "Unsupported ping version: 2",
  });
  assert.throws(() => decodePingPayload(Uint8Array.of(1, 5)), {
    detail: /^Failed to decode coordinate from ping: /,
  });
  assert.throws(() => decodeKeyRequest(empty), {
    detail: "Failed to decode key request: EOF",
  });
});
