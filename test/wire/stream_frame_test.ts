import assert from "node:assert/strict";
import { concatBytes } from "../../lib/kit/bytes.ts";
import type { CodecConfig } from "../../lib/wire/codec_config.ts";
import type { StreamMessage } from "../../lib/wire/messages.ts";
import {
  encodeStreamMessage,
  type StreamError,
  StreamReader,
  type StreamRole,
} from "../../lib/wire/stream_frame.ts";
import { WireError } from "../../lib/wire/wire_error.ts";
import {
  bytesIn,
  codecConfig,
  comparable,
  configOf,
  goFields,
  type Vector,
  vectorsOf,
  withTrailing,
} from "../tools/wire/vectors.ts";
import { push, sealStream } from "../tools/wire/whole.ts";

const KEY = Uint8Array.fromHex("766021eeaa3181c808ef44abc86e2c96");

/** How a stream went: its message, or why it was refused, or neither. */
interface Outcome {
  readonly message?: StreamMessage;
  readonly error?: WireError & Partial<Pick<StreamError, "answer">>;
}

/** Feeds a stream in pieces, then its end. */
function readPieces(
  pieces: readonly Uint8Array[],
  config: CodecConfig,
  role: StreamRole,
): Outcome {
  const reader = new StreamReader(config, role);
  let message: StreamMessage | undefined;
  try {
    for (const piece of pieces) {
      const buffer = piece.slice();
      const found = push(reader, buffer);
      if (found !== undefined) message = structuredClone(found);
      // What was not needed for the message must have been copied.
      buffer.fill(0xee);
    }
    reader.end();
  } catch (error) {
    assert.ok(error instanceof WireError, String(error));
    return { error };
  }
  return message === undefined ? {} : { message };
}

function singleBytes(bytes: Uint8Array): Uint8Array[] {
  return Array.from(bytes, (byte) => Uint8Array.of(byte));
}

/** Whole, byte by byte, and with bytes behind it: all must come to the same. */
function readThreeWays(
  bytes: Uint8Array,
  config: CodecConfig,
  role: StreamRole,
): Outcome {
  const whole = readPieces([bytes], config, role);
  const slow = readPieces(singleBytes(bytes), config, role);
  assert.deepEqual(slow.message, whole.message);
  assert.equal(slow.error?.detail, whole.error?.detail);
  assert.equal(slow.error?.answer, whole.error?.answer);
  if (whole.message !== undefined) {
    const trailing = withTrailing(bytes);
    assert.deepEqual(readPieces([trailing], config, role), whole);
    assert.deepEqual(readPieces(singleBytes(trailing), config, role), whole);
  }
  return whole;
}

/** Dialers put the label in front; all other vectors have none. */
function hasLabel(bytes: Uint8Array): boolean {
  return bytes[0] === 0xf4;
}

function messageOfVector(vector: Vector, config: CodecConfig): StreamMessage {
  const bytes = bytesIn(vector, "hex");
  const role = hasLabel(bytes) || config.label === "" ? "accepting" : "dialing";
  const isReply = /ack|reply|refused/.test(vector.name);
  const { message, error } = readThreeWays(
    bytes,
    config,
    isReply ? "dialing" : role,
  );
  assert.ok(message !== undefined, `${vector.name}: ${error?.detail}`);
  return message;
}

Deno.test("StreamReader decodes memberlist's bytes", () => {
  for (const vector of vectorsOf("stream", 25)) {
    const message = messageOfVector(vector, configOf(vector));
    const fields = comparable(goFields(message));
    if (vector["body_hex"] !== undefined) {
      assert.deepEqual(fields, { Body: vector["body_hex"] }, vector.name);
    } else if (vector["decoded"] !== undefined) {
      assert.deepEqual(fields, comparable(vector["decoded"]), vector.name);
    } else {
      const { SeqNo } = fields as { SeqNo: number };
      assert.equal(SeqNo, 1, vector.name);
    }
  }
});

Deno.test("sealStream() produces memberlist's bytes", () => {
  // The newer generation writes lengths in another form.
  const isOurs = ({ name }: Vector) =>
    !name.endsWith("@new") || /empty|one|user-5/.test(name);
  for (const vector of vectorsOf("stream", 22, isOurs)) {
    const bytes = bytesIn(vector, "hex");
    const config = {
      ...configOf(vector),
      compression: vector.name.includes("compressed"),
      protocolVersion: vector["version"] === "0" || vector["version"] === 0
        ? 1
        : 2,
    };
    const message = messageOfVector(vector, config);
    const role = hasLabel(bytes) ? "dialing" : "accepting";
    const sealed = sealStream(encodeStreamMessage(message), config, role);
    assert.equal(sealed.toHex(), vector.hex, vector.name);
  }
});

interface Captured {
  readonly inner?: Captured;
  readonly fields?: unknown;
  readonly header?: unknown;
  readonly nodes?: unknown;
  readonly user_state_hex?: string;
}

function isCapturedStream({ name }: Vector): boolean {
  return !name.startsWith("capture-udp-");
}

/** What a capture holds, in the form of `goFields`. */
function fieldsOfCapture(capture: Captured): unknown {
  if (capture.inner !== undefined) return fieldsOfCapture(capture.inner);
  if (capture.fields !== undefined) return capture.fields;
  return {
    header: capture.header,
    nodes: capture.nodes,
    user_state: { bytes_hex: capture.user_state_hex ?? "" },
  };
}

Deno.test("StreamReader reads captured streams", () => {
  for (const vector of vectorsOf("capture", 17, isCapturedStream)) {
    const message = messageOfVector(vector, configOf(vector));
    const expected = comparable(fieldsOfCapture(vector["decoded"] as Captured));
    assert.deepEqual(comparable(goFields(message)), expected, vector.name);
  }
});

Deno.test("sealStream() reproduces captured streams", () => {
  for (const vector of vectorsOf("capture", 17, isCapturedStream)) {
    // Written by the newer generation, whose lengths have another form.
    if (vector.name.includes("newest")) continue;
    const bytes = bytesIn(vector, "hex");
    const config = {
      ...configOf(vector),
      compression: !vector.name.includes("nocomp"),
      nextNonce: () => bytes.subarray(6, 18),
    };
    const body = encodeStreamMessage(messageOfVector(vector, config));
    assert.equal(
      sealStream(body, config, "accepting").toHex(),
      vector.hex,
      vector.name,
    );
  }
});

Deno.test("StreamReader has memberlist's error messages and answers", () => {
  for (const vector of vectorsOf("badstream", 31)) {
    const config = codecConfig({
      compression: true,
      label: vector.name.includes("-labelled-") ? "lab" : "",
      ...(vector.name.includes("-enc-") ? { keys: [KEY] } : {}),
    });
    const { message, error } = readThreeWays(
      bytesIn(vector, "hex"),
      config,
      "accepting",
    );
    const refusals = (vector["log_new"] as string[])
      .filter((line) => !line.includes("Stream connection"))
      .map((line) =>
        line.replace(/^\[\w+\] memberlist: /, "").replace(/ from=.*$/, "")
      );
    if (/^Failed push\/pull merge|^Got ping for/.test(refusals[0] ?? "")) {
      assert.ok(message !== undefined, vector.name);
      continue;
    }
    assert.deepEqual(
      error === undefined ? [] : [error.detail],
      refusals,
      vector.name,
    );
    const text = error?.answer;
    const answer = text === undefined ? new Uint8Array(0) : sealStream(
      encodeStreamMessage({ kind: "error", text }),
      config,
      "accepting",
    );
    if (vector["answer_new_hex"] === undefined) {
      // Encrypted under a fresh nonce: that there is an answer is all that is known.
      const isOwed = refusals[0]?.startsWith("failed to receive:") ?? false;
      assert.equal(answer.length > 0, isOwed, vector.name);
    } else if (message === undefined) {
      assert.equal(answer.toHex(), vector["answer_new_hex"], vector.name);
    }
  }
});

Deno.test("StreamReader omits the prefix of error messages on the dialing side", () => {
  const refusal = (hex: string, config = codecConfig()) =>
    readPieces([Uint8Array.fromHex(hex)], config, "dialing").error;
  assert.equal(refusal("03")?.detail, "received invalid msgType (3)");
  const noKey = refusal("0a00000032");
  assert.equal(
    noKey?.detail,
    "remote state is encrypted and encryption is not configured",
  );
  assert.equal(noKey?.answer, undefined);
});

Deno.test("StreamReader refuses announced lengths beyond the limit before they arrive", () => {
  // A compress message whose buffer claims 4 GiB; a frame of 20 MiB and a byte.
  const compressed = Uint8Array.fromHex("0982a4416c676f00a3427566dbffffffff");
  assert.equal(
    readPieces([compressed], codecConfig(), "accepting").error?.code,
    "oversized",
  );
  const frame = Uint8Array.fromHex("0a01400001");
  const config = codecConfig({ keys: [KEY] });
  assert.equal(
    readPieces([frame], config, "accepting").error?.code,
    "oversized",
  );
});

Deno.test("StreamReader refuses a plain body of more than 40 MiB", () => {
  // A push/pull of rows with 8 MiB of meta each.
  const reader = new StreamReader(codecConfig(), "accepting");
  push(reader, Uint8Array.fromHex("0681a54e6f64657364"));
  const meta = concatBytes([
    Uint8Array.fromHex("81a44d657461db00800000"),
    new Uint8Array(1 << 23),
  ]);
  for (let i = 0; i < 4; i++) assert.equal(push(reader, meta), undefined);
  assert.throws(() => push(reader, meta), {
    name: "WireError",
    code: "oversized",
  });
});

Deno.test("StreamReader allocates memory only for bytes that have arrived", () => {
  const announced = concatBytes([
    Uint8Array.fromHex("0a01400000"),
    new Uint8Array(1_000),
  ]);
  const config = codecConfig({ keys: [KEY] });
  const before = Deno.memoryUsage();
  const readers = Array.from(
    { length: 100 },
    () => new StreamReader(config, "accepting"),
  );
  for (const reader of readers) {
    assert.equal(push(reader, announced), undefined);
  }
  const after = Deno.memoryUsage();
  assert.ok(after.external - before.external < 1_000_000);
});
