/** Captured connections, replayed as their client: what it wrote and read. */

import assert from "node:assert/strict";
import { ClientSession } from "../../lib/rpc/client_session.ts";
import { decodeBody } from "../../lib/rpc/request.ts";
import { CORE_COMMANDS } from "../../lib/rpc/commands.ts";
import { decodeValue } from "../../lib/wire/msgpack_value.ts";
import {
  bytesOf,
  type Capture,
  CAPTURES,
  headerField,
  plain,
  PORTIONS,
  seqOf,
} from "./captures.ts";

Deno.test("ClientSession sends what Go's client sent, and understands the answers", () => {
  const captures = CAPTURES.filter(({ id }) => id.startsWith("go-"));
  assert.equal(captures.length, 36);
  for (const capture of captures) {
    for (const portionsOf of Object.values(PORTIONS)) {
      playClient(capture, portionsOf);
    }
  }
});

function playClient(
  { id, messages }: Capture,
  portionsOf: (bytes: Uint8Array) => Uint8Array[],
): void {
  const session = new ClientSession();
  const answered = new Set<bigint>();
  for (const message of messages) {
    if (message.dir === "c>s") {
      const command = headerField(message, "Command") as string;
      const request = CORE_COMMANDS.get(command)?.request;
      assert.ok(request !== undefined);
      const body = Uint8Array.fromHex(message.body_hex ?? "");
      const args = request.args && decodeBody(request.args, body);
      const { bytes } = session.startRequest(request, args);
      assert.equal(bytes.toHex(), bytesOf(message).toHex(), id);
      continue;
    }
    for (const portion of portionsOf(bytesOf(message))) {
      session.handleBytes(portion);
    }
    const seq = seqOf(message) as bigint;
    const outputs = session.drain();
    if (answered.has(seq) && message.body === undefined) {
      assert.deepEqual(outputs, [], `${id}: a repeated refusal is ignored`);
      continue;
    }
    const kind = answered.has(seq) ? "record" : "response";
    answered.add(seq);
    const [output] = outputs;
    assert.deepEqual(
      [outputs.length, output?.kind, output?.seq],
      [...[1, kind, seq]],
      id,
    );
    if (output?.kind === "response") {
      assert.equal(output.error, headerField(message, "Error"));
    }
    const read = output?.body && plain(decodeValue(output.body));
    assert.deepEqual(read, withoutMarks(message.body), id);
  }
}

/** A value of a capture, with its floats as plain numbers. */
function withoutMarks(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutMarks);
  if (value === null || typeof value !== "object") return value;
  if ("$f64" in value) return value.$f64;
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, withoutMarks(item)]),
  );
}
