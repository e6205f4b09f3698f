/** The frames between members, plain and sealed. */

import assert from "node:assert/strict";
import {
  CHUNK_BYTES,
  decodeAnswer,
  decodeRequest,
  encodeAnswer,
  encodeRequest,
  type FileAnswer,
  type FileRequest,
  FrameCodec,
  frameLength,
  LENGTH_BYTES,
  SESSION_BYTES,
} from "../../../lib/parts/pushed_files/frames.ts";
import { Random } from "../../../lib/kit/random.ts";
import { Keyring } from "../../../lib/wire/keyring.ts";
import { WireError } from "../../../lib/wire/wire_error.ts";

const random = new Random(1);
const bytes = (length: number) => random.fill(new Uint8Array(length));
const sha256 = "0123456789abcdef".repeat(4);
const session = bytes(SESSION_BYTES);

const REQUESTS: readonly FileRequest[] = [
  { kind: "send", sha256, offset: 70_000 },
  { kind: "take", sha256, size: 10_000_000, from: "wéb-1" },
  { kind: "configs" },
];
const ANSWERS: readonly FileAnswer[] = [
  { kind: "here", size: 10_000_000 },
  { kind: "taken" },
  { kind: "configs", text: "[]" },
  { kind: "no" },
  { kind: "no", isMissing: true },
];

Deno.test("requests and answers come back as they were", () => {
  for (const request of REQUESTS) {
    const decoded = decodeRequest(encodeRequest(request, session));
    assert.deepEqual(decoded, { ...request, session });
  }
  for (const answer of ANSWERS) {
    assert.deepEqual(decodeAnswer(encodeAnswer(answer)), answer);
  }
});

Deno.test("any bytes are a request or a WireError, and so are answers", () => {
  const valid = [
    ...REQUESTS.map((request) => encodeRequest(request, session)),
    ...ANSWERS.map(encodeAnswer),
  ];
  for (let i = 0; i < 20_000; i++) {
    const [from] = [valid[random.below(valid.length)] ?? bytes(1)];
    const broken = from.slice(0, random.below(from.length + 1));
    if (broken.length > 0) {
      broken[random.below(broken.length)] = random.below(256);
    }
    for (const decode of [decodeRequest, decodeAnswer]) {
      try {
        decode(broken);
      } catch (error) {
        assert.ok(error instanceof WireError, String(error));
      }
    }
  }
});

Deno.test("frameLength() refuses what no member sends", () => {
  const codec = new FrameCodec(sealer());
  const longest = codec.pack(bytes(CHUNK_BYTES));
  assert.equal(frameLength(longest), longest.length - LENGTH_BYTES);
  for (const start of ["GET ", "\0\0\0\0", "\0\x01\x10\0"]) {
    assert.throws(
      () => frameLength(new TextEncoder().encode(start)),
      WireError,
    );
  }
});

function sealer(key: Uint8Array = new Uint8Array(32).fill(7)) {
  return { keyring: new Keyring([key]), nextNonce: () => bytes(12) };
}

Deno.test("a sealed frame counts only at its position in its connection", () => {
  const content = bytes(100);
  const packer = new FrameCodec(sealer());
  packer.setSession(session);
  const [first, second] = [packer.pack(content), packer.pack(content)]
    .map((frame) => frame.subarray(LENGTH_BYTES));
  assert.ok(first !== undefined && second !== undefined);
  const open = (frame: Uint8Array, at = session, key?: Uint8Array) => {
    const opener = new FrameCodec(sealer(key));
    opener.setSession(at);
    return opener.open(frame);
  };
  assert.deepEqual(open(first), content);
  assert.throws(() => open(second), WireError);
  assert.throws(() => open(first, bytes(SESSION_BYTES)), WireError);
  assert.throws(() => open(first, new Uint8Array()), WireError);
  assert.throws(() => open(first, session, bytes(32)), WireError);
  assert.throws(() => open(content), WireError);
  const flipped = first.slice();
  flipped[50] = (flipped[50] ?? 0) ^ 1;
  assert.throws(() => open(flipped), WireError);
});
