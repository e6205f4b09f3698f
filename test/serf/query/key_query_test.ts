import assert from "node:assert/strict";
import { EMPTY_BYTES, utf8Bytes } from "../../../lib/kit/bytes.ts";
import {
  decodeKeyCapabilities,
  encodeRecord,
} from "../../../lib/serf/query/key_record.ts";
import { Keyring } from "../../../lib/wire/keyring.ts";
import {
  decodeKeyResponse,
  decodeSerfMessage,
  encodeKeyRequest,
  type KeyResponse,
} from "../../../lib/wire/serf_messages.ts";
import { Parts, type SerfOptions } from "../../tools/serf/parts.ts";
import { ORIGINATOR, query } from "./queries.ts";

/** A key of one repeated byte. */
function key(byte: number, bytes = 16): Uint8Array {
  return new Uint8Array(bytes).fill(byte);
}

function text(byte: number): string {
  return key(byte).toBase64();
}

/** A node with a keyring of its own, and a member that asks it. */
class Asked {
  readonly parts: Parts;
  #lastId = 0;

  constructor(readonly ring: Keyring | undefined, options: SerfOptions = {}) {
    this.parts = new Parts(options, ring && { keyring: ring });
  }

  /** Keys in base64, the primary first. */
  get keys(): string[] {
    return this.ring?.keys().map((each) => each.toBase64()) ?? [];
  }

  ask(what: string, payload: Uint8Array, nowMs = 0): void {
    this.parts.nowMs = nowMs;
    this.parts.queries.handleQuery(
      query(5n, ++this.#lastId, { name: `_serf_${what}`, payload }),
      "",
    );
  }

  /** What was answered since the last call. */
  answers(): KeyResponse[] {
    return this.parts.answersSent.splice(0).map(({ to, body }) => {
      assert.equal(to, ORIGINATOR);
      const message = decodeSerfMessage(body);
      assert.ok(message.kind === "queryResponse");
      return decodeKeyResponse(message.payload);
    });
  }

  /** Asks, and returns the one answer. */
  answer(what: string, payload: Uint8Array): KeyResponse {
    this.ask(what, payload);
    const [answer, ...more] = this.answers();
    assert.ok(answer !== undefined && more.length === 0);
    return answer;
  }
}

const OK: KeyResponse = {
  result: true,
  message: "",
  keys: [],
  primaryKey: "",
};

function no(message: string): KeyResponse {
  return { ...OK, result: false, message };
}

Deno.test("KeyQueries installs, uses, lists and removes keys, and logs it", () => {
  const node = new Asked(new Keyring([key(1)]));
  assert.deepEqual(node.answer("install-key", encodeKeyRequest(key(2))), OK);
  assert.deepEqual(node.keys, [text(1), text(2)]);
  assert.deepEqual(node.answer("use-key", encodeKeyRequest(key(2))), OK);
  assert.deepEqual(node.keys, [text(2), text(1)]);
  // What a list asks with is not looked at.
  assert.deepEqual(node.answer("list-keys", EMPTY_BYTES), {
    ...OK,
    keys: [text(2), text(1)],
    primaryKey: text(2),
  });
  assert.deepEqual(node.answer("remove-key", encodeKeyRequest(key(1))), OK);
  assert.deepEqual(node.keys, [text(2)]);
  assert.deepEqual(node.parts.takeLog(), [
    "[INFO] serf: Received install-key query",
    "[INFO] serf: Received use-key query",
    "[INFO] serf: Received list-keys query",
    "[INFO] serf: Received remove-key query",
  ]);
  assert.deepEqual(node.parts.takeEvents(), [], "nothing for the application");
  assert.deepEqual(node.parts.take("saveKeyring"), []);
});

Deno.test("KeyQueries answers with the error of the ring, and changes nothing", () => {
  const node = new Asked(new Keyring([key(1), key(2)]));
  const cases: [what: string, key: Uint8Array, why: string, log: string][] = [
    [
      "install-key",
      key(3, 3),
      "key size must be 16, 24 or 32 bytes",
      "Failed to install key",
    ],
    [
      "use-key",
      key(3),
      "requested key is not in the keyring",
      "Failed to change primary key",
    ],
    [
      "remove-key",
      key(1),
      "removing the primary key is not allowed",
      "Failed to remove key",
    ],
  ];
  for (const [what, given, why, log] of cases) {
    const answer = node.answer(what, encodeKeyRequest(given));
    assert.deepEqual(answer, no(why));
    assert.deepEqual(node.keys, [text(1), text(2)]);
    assert.deepEqual(node.parts.takeLog(), [
      `[INFO] serf: Received ${what} query`,
      `[ERR] serf: ${log}: ${why}`,
    ]);
  }
});

Deno.test("KeyQueries without encryption answers that there are no keys", () => {
  for (const ring of [undefined, new Keyring()]) {
    const node = new Asked(ring);
    const none = "No keyring to modify (encryption not enabled)";
    for (const what of ["install-key", "use-key", "remove-key"]) {
      const answer = node.answer(what, encodeKeyRequest(key(1)));
      assert.deepEqual(answer, no(none));
    }
    const empty = "Keyring is empty (encryption not enabled)";
    assert.deepEqual(
      node.answer("list-keys", encodeKeyRequest(EMPTY_BYTES)),
      no(empty),
    );
    assert.deepEqual(node.parts.takeLog(), [
      ...Array(3).fill(`[ERR] serf: ${none}`),
      `[ERR] serf: ${empty}`,
    ]);
    assert.deepEqual(node.keys, []);
  }
});

Deno.test("KeyQueries refuses a payload without a key, even an empty one", () => {
  const node = new Asked(new Keyring([key(1)]));
  const bad = ["", "07", "0781", "07a34b6579", "0781a34b657901"];
  for (const payload of bad) {
    const before = node.parts.core.metrics.refused.value;
    const answer = node.answer("install-key", Uint8Array.fromHex(payload));
    assert.deepEqual(answer, no(""), payload);
    assert.match(
      node.parts.takeLog().join("\n"),
      /^\[ERR\] serf: Failed to decode key request: [^\n]+$/,
    );
    assert.equal(node.parts.core.metrics.refused.value, before + 1);
  }
  assert.deepEqual(node.keys, [text(1)]);
  // The type byte is not looked at, and no key is the empty key.
  assert.deepEqual(
    node.answer("install-key", Uint8Array.fromHex("ff80")),
    no("key size must be 16, 24 or 32 bytes"),
  );
});

// --- Lists that do not fit ------------------------------------------------------

interface Truncation {
  readonly keys: number;
  readonly key_bytes: number;
  readonly limit: number;
  readonly kept: number | null;
  readonly encoded_response_bytes?: number;
  readonly message?: string;
  readonly error?: string;
}

const VECTORS = JSON.parse(
  Deno.readTextFileSync(new URL("../../vectors/serf.json", import.meta.url)),
) as { readonly key_list_truncation: readonly Truncation[] };

Deno.test("KeyQueries lists as many keys as Serf does, in answers of the same length", () => {
  assert.equal(VECTORS.key_list_truncation.length, 6);
  for (const vector of VECTORS.key_list_truncation) {
    const keys = Array.from({ length: vector.keys }, (_, i) => {
      const each = new Uint8Array(vector.key_bytes);
      each[0] = i;
      return each;
    });
    const parts = new Parts(
      { queryResponseBytesMax: vector.limit },
      { keyring: new Keyring(keys), name: "alpha" },
    );
    parts.queries.handleQuery(
      query(5n, 1_234, { name: "_serf_list-keys" }),
      "",
    );
    const log = parts.takeLog().slice(1);
    const [sent] = parts.answersSent;
    if (vector.kept === null) {
      assert.equal(sent, undefined);
      assert.deepEqual(log, [`[ERR] serf: ${vector.error}`]);
      continue;
    }
    assert.ok(sent !== undefined);
    assert.equal(sent.body.length, vector.encoded_response_bytes);
    const message = decodeSerfMessage(sent.body);
    assert.ok(message.kind === "queryResponse");
    const listed = keys.map((each) => each.toBase64());
    assert.deepEqual(decodeKeyResponse(message.payload), {
      result: true,
      message: vector.message,
      keys: listed.slice(0, vector.kept),
      primaryKey: listed[0],
    });
    const line = `[WARN] serf: ${vector.message}`;
    assert.deepEqual(log, vector.message === "" ? [] : [line]);
  }
});

Deno.test("KeyQueries survives a short list of keys that does not fit, which crashed serf 0.9.4", () => {
  const keys = [1, 2, 3, 4].map((byte) => key(byte, 32));
  // By its size the answer has room for more of the shortest keys than there
  // are, but not for these.
  for (const [limit, kept] of [[290, 2], [240, 1]] as const) {
    const node = new Asked(new Keyring(keys), { queryResponseBytesMax: limit });
    const answer = node.answer("list-keys", EMPTY_BYTES);
    assert.equal(answer.keys.length, kept);
    assert.equal(
      answer.message,
      `truncated key list response, showing first ${kept} of 4 keys`,
    );
  }
});

// --- Keeping --------------------------------------------------------------------

Deno.test("KeyQueries answers a change once it was saved", () => {
  const node = new Asked(new Keyring([key(1)]), { savesKeyring: true });
  node.ask("install-key", encodeKeyRequest(key(2)));
  node.ask("use-key", encodeKeyRequest(key(2)));
  node.ask("remove-key", encodeKeyRequest(key(1)));
  assert.deepEqual(node.answers(), []);
  assert.deepEqual(node.keys, [text(2)], "in memory it is done at once");
  const saves = node.parts.take("saveKeyring");
  assert.deepEqual(saves.map(({ saveId }) => saveId), [1, 2, 3]);
  assert.deepEqual(
    saves.map(({ keys }) => keys.map((each) => each.toBase64())),
    [[text(1), text(2)], [text(2), text(1)], [text(2)]],
    "each with the keys of its moment",
  );
  node.parts.queries.keyringSaved(1, undefined);
  assert.deepEqual(node.answers(), [OK]);
  node.parts.queries.keyringSaved(1, undefined);
  node.parts.queries.keyringSaved(99, "disk full");
  assert.deepEqual(node.answers(), [], "each is answered once");
  node.parts.takeLog();
  node.parts.queries.keyringSaved(2, "open keys: permission denied");
  const why = "Failed to write keyring file: open keys: permission denied";
  assert.deepEqual(node.answers(), [no(why)]);
  assert.deepEqual(node.parts.takeLog(), [`[ERR] serf: ${why}`]);
  assert.deepEqual(node.keys, [text(2)], "and stays done in memory");
});

/** Requests the key capabilities, has the file read, and returns what the member reports. */
function toldFile(node: Asked, error?: string): unknown {
  node.ask("key-habits", encodeKeyRequest(key(0)));
  const [save] = node.parts.take("saveKeyring");
  assert.equal(save?.isRepeated, true);
  node.parts.queries.keyringSaved(save?.saveId ?? 0, error);
  return decodeKeyCapabilities(node.answers()[0]?.message ?? "")?.file;
}

Deno.test("KeyQueries tells which keys the file has, and why it lacks others", () => {
  const node = new Asked(new Keyring([key(1)]), { savesKeyring: true });
  assert.deepEqual(toldFile(node), { has: [0], trouble: "" });
  node.ask("install-key", encodeKeyRequest(key(2)));
  node.ask("use-key", encodeKeyRequest(key(2)));
  const saves = node.parts.take("saveKeyring");
  for (const { saveId } of saves) {
    node.parts.queries.keyringSaved(saveId, "disk full");
  }
  assert.equal(node.answers().length, 2);
  // The first key is the second one now.
  const full = { has: [1], trouble: "disk full" };
  assert.deepEqual(toldFile(node, "disk full"), full);
  assert.deepEqual(toldFile(node), { has: [0, 1], trouble: "" });
  // Keys that were saved do not go by themselves.
  const gone = { has: [], trouble: "keys was deleted" };
  assert.deepEqual(toldFile(node, "keys was deleted"), gone);
  const forgetful = new Asked(new Keyring([key(1)]));
  const { message } = forgetful.answer("key-habits", encodeKeyRequest(key(0)));
  assert.equal(decodeKeyCapabilities(message)?.file, undefined);
});

Deno.test("KeyQueries knows the keys that it started with if its first save fails", () => {
  const node = new Asked(new Keyring([key(1)]), { savesKeyring: true });
  node.ask("install-key", encodeKeyRequest(key(2)));
  assert.equal(node.parts.take("saveKeyring").length, 1);
  node.parts.queries.keyringSaved(1, "disk full");
  assert.equal(node.answers().length, 1);
  const full = { has: [0], trouble: "disk full" };
  assert.deepEqual(toldFile(node, "disk full"), full);
});

Deno.test("KeyQueries saves again after 30 s what could not be saved", () => {
  const node = new Asked(new Keyring([key(1)]), { savesKeyring: true });
  const { deadlines } = node.parts.core;
  const { queries } = node.parts;
  node.ask("install-key", encodeKeyRequest(key(2)));
  assert.equal(node.parts.take("saveKeyring").length, 1);
  node.parts.nowMs = 10;
  queries.keyringSaved(1, "disk full");
  for (const [atMs, error] of [[30_010, "disk full"], [60_010, undefined]]) {
    assert.equal(deadlines.nextMs(), atMs);
    node.parts.nowMs = Number(atMs);
    node.parts.core.handleDue();
    const [save] = node.parts.take("saveKeyring");
    assert.equal(save?.keys.length, 2);
    const reason = error as string | undefined;
    queries.keyringSaved(save?.saveId ?? 0, reason);
  }
  assert.match(node.parts.takeLog().join(), /The keyring file has all keys/);
  assert.equal(deadlines.takeDue(1e6), undefined);
});

Deno.test("KeyQueries does not answer a change that was saved too late", () => {
  const node = new Asked(new Keyring([key(1)]), { savesKeyring: true });
  node.ask("install-key", encodeKeyRequest(key(2)));
  node.parts.takeLog();
  node.parts.nowMs = 1_001;
  node.parts.queries.keyringSaved(1, undefined);
  assert.deepEqual(node.answers(), []);
  assert.deepEqual(node.parts.takeLog(), [
    "[ERR] serf: Failed to respond to key query: " +
    "failed to respond to key query: response is past the deadline",
  ]);
  assert.deepEqual(node.keys, [text(1), text(2)]);
});

Deno.test("KeyQueries cuts the reason of a failed save so that it fits", () => {
  const node = new Asked(new Keyring([key(1)]), { savesKeyring: true });
  node.ask("install-key", encodeKeyRequest(key(2)));
  node.parts.queries.keyringSaved(1, "x".repeat(5_000));
  const [answer] = node.answers();
  assert.equal(
    answer?.message,
    `Failed to write keyring file: ${"x".repeat(256)}...`,
  );
});

Deno.test("KeyQueries refuses changes while 64 wait to be saved", () => {
  const node = new Asked(new Keyring([key(1)]), { savesKeyring: true });
  for (let i = 0; i < 64; i++) {
    node.ask("install-key", encodeKeyRequest(key(2)));
  }
  assert.deepEqual(node.answers(), []);
  assert.deepEqual(
    node.answer("install-key", encodeKeyRequest(key(3))),
    no("Failed to write keyring file: too many changes wait to be written"),
  );
  assert.deepEqual(node.keys, [text(1), text(2)]);
  node.parts.queries.keyringSaved(1, undefined);
  assert.deepEqual(node.answers(), [OK]);
  node.ask("install-key", encodeKeyRequest(key(3)));
  assert.deepEqual(node.keys, [text(1), text(2), text(3)]);
});

Deno.test("KeyQueries does not repeat a failed save while 64 others wait", () => {
  const node = new Asked(new Keyring([key(1)]), { savesKeyring: true });
  node.ask("install-key", encodeKeyRequest(key(2)));
  node.parts.queries.keyringSaved(1, "disk full");
  for (let i = 0; i < 64; i++) {
    node.ask("install-key", encodeKeyRequest(key(2)));
  }
  assert.equal(node.parts.take("saveKeyring").length, 65);
  node.parts.nowMs = 30_000;
  node.parts.core.handleDue();
  assert.deepEqual(node.parts.take("saveKeyring"), []);
});

Deno.test("KeyQueries reports at most 17 keys of its file", () => {
  const keys = Array.from({ length: 18 }, (_, i) => key(i + 1));
  const node = new Asked(new Keyring(keys), { savesKeyring: true });
  const has = [...keys.keys()].slice(0, 17);
  assert.deepEqual(toldFile(node), { has, trouble: "" });
});

Deno.test("KeyQueries lists no key while any packet may leave in plaintext", () => {
  for (const rules of [{ verifyOutgoing: false }, { speaksBoth: true }]) {
    const node = new Asked(new Keyring([key(1)]));
    Object.assign(node.parts.core.swim.encryptionRules, rules);
    assert.deepEqual(
      node.answer("list-keys", EMPTY_BYTES),
      no("Keys are told only when all members encrypt"),
    );
  }
});

Deno.test("KeyQueries changes no key while it accepts plaintext", () => {
  const node = new Asked(new Keyring([key(1), key(2)]));
  Object.assign(node.parts.core.swim.encryptionRules, {
    verifyIncoming: false,
  });
  const changes = [["install", 3], ["use", 2], ["remove", 2]] as const;
  for (const [what, byte] of changes) {
    const answer = node.answer(`${what}-key`, encodeKeyRequest(key(byte)));
    assert.equal(answer.result, false);
    assert.match(answer.message, /only while plaintext is refused/);
    assert.deepEqual(node.keys, [text(1), text(2)]);
  }
});

/** Offers a rotation record, and returns the revision that the node then has. */
function revisionAfter(node: Asked, revision: number): number | undefined {
  const record = encodeRecord({
    revision,
    to: "0123456789abcdef",
    from: [],
    startedMs: 0,
    keepOldMs: 0,
    isDone: false,
  });
  const answer = node.answer("key-habits", encodeKeyRequest(utf8Bytes(record)));
  return decodeKeyCapabilities(answer.message)?.record?.revision;
}

Deno.test("KeyQueries takes a rotation record only if it is newer, and came encrypted", () => {
  const node = new Asked(new Keyring([key(1)]));
  assert.equal(revisionAfter(node, 2), 2);
  assert.equal(revisionAfter(node, 1), 2);
  Object.assign(node.parts.core.swim.encryptionRules, {
    verifyIncoming: false,
  });
  assert.equal(revisionAfter(node, 3), 2);
  assert.equal(revisionAfter(new Asked(undefined), 3), undefined);
});
