/**
 * Key requests as the originator sees them: first single requests with made-up answers,
 * then whole clusters.
 */

import assert from "node:assert/strict";
import type { KeyRequestParams } from "../../../lib/serf/engine.ts";
import type { KeyReport, OperationResult } from "../../../lib/serf/output.ts";
import { Keyring } from "../../../lib/wire/keyring.ts";
import {
  decodeKeyRequest,
  decodeSerfMessage,
  encodeKeyResponse,
  type QueryMessage,
} from "../../../lib/wire/serf_messages.ts";
import { EngineCluster, type Node } from "../../tools/serf/cluster.ts";
import {
  bodyOf,
  nodeOf,
  Parts,
  SELF,
  takeOptions,
} from "../../tools/serf/parts.ts";

function key(byte: number, bytes = 16): Uint8Array {
  return new Uint8Array(bytes).fill(byte);
}

const [K1, K2] = [key(1), key(2)];
const [T1, T2] = [K1.toBase64(), K2.toBase64()];

/** What a member answers that did it, or that lists these keys. */
function yes(message = "", keys: string[] = []): Uint8Array {
  const primaryKey = keys[0] ?? "";
  return encodeKeyResponse({ result: true, message, keys, primaryKey });
}

function no(message: string): Uint8Array {
  return encodeKeyResponse({
    result: false,
    message,
    keys: [],
    primaryKey: "",
  });
}

/** An originator that knows the members a, b and c besides itself. */
class Originator {
  readonly parts: Parts;
  #lastLtime = 0n;

  constructor(readonly ring: Keyring | undefined = new Keyring([K1])) {
    this.parts = new Parts({}, ring && { keyring: ring });
    this.parts.liveCount = 4;
    this.parts.memberTable.joined(nodeOf(SELF, 0));
    for (const [i, name] of ["a", "b", "c"].entries()) {
      this.parts.memberTable.joined(nodeOf(name, i + 1));
    }
    this.parts.takeEvents();
  }

  start(params: KeyRequestParams): number {
    return this.parts.queries.changeKeys(params);
  }

  /** The queries begun since the last call; older ones are still gossiped. */
  asked(): QueryMessage[] {
    const queries = this.parts.queues.take(takeOptions(60_000)).map((bytes) => {
      const message = decodeSerfMessage(bodyOf(bytes));
      assert.ok(message.kind === "query");
      return message;
    });
    const fresh = queries.filter(({ ltime }) => ltime > this.#lastLtime)
      .sort((x, y) => Number(x.ltime - y.ltime));
    this.#lastLtime = fresh.at(-1)?.ltime ?? this.#lastLtime;
    return fresh;
  }

  reply(query: QueryMessage, from: string, payload: Uint8Array): void {
    const { ltime, id } = query;
    this.parts.nowMs = 1;
    this.parts.queries.handleResponse(
      { kind: "queryResponse", ltime, id, from, flags: 0, payload },
    );
  }

  /** Ends since the last call, by operation. */
  ends(): Map<number, OperationResult> {
    return new Map(this.parts.take("done").map((end) => [end.operation, end]));
  }
}

function reportOf(end: OperationResult | undefined): KeyReport {
  assert.ok(end?.keys !== undefined);
  return end.keys;
}

Deno.test("KeyManager asks all members, with the raw key and time to save it", () => {
  const originator = new Originator();
  const kinds = ["install", "use", "remove"] as const;
  for (const kind of kinds) {
    originator.start({ kind, key: K2, relayFactor: 3 });
    const [query, ...more] = originator.asked();
    assert.ok(query !== undefined && more.length === 0);
    assert.equal(
      query.name,
      {
        install: "_serf_install-key",
        use: "_serf_use-key",
        remove: "_serf_remove-key",
      }[kind],
    );
    assert.deepEqual(decodeKeyRequest(query.payload), K2);
    assert.equal(query.flags, 0, "no acks");
    assert.equal(query.relayFactor, 3);
    assert.equal(query.timeoutNs, 10_000_000_000n);
    assert.deepEqual(query.filters, []);
    for (const from of ["a", "b", "c"]) originator.reply(query, from, yes());
    assert.equal(originator.ends().size, 1);
  }
  originator.start({ kind: "list" });
  const [query] = originator.asked();
  assert.equal(query?.name, "_serf_list-keys");
  assert.equal(query?.timeoutNs, 3_200_000_000n);
  assert.deepEqual(query?.payload, Uint8Array.fromHex("0781a34b6579a0"));
  assert.equal(query?.relayFactor, 0);
});

Deno.test("KeyManager counts keys and ends with the last alive member", () => {
  const originator = new Originator(new Keyring([K1, K2]));
  const operation = originator.start({ kind: "list" });
  const [query] = originator.asked() as [QueryMessage];
  originator.reply(query, "a", yes("", [T2, T1]));
  originator.reply(query, "b", yes("", [T1]));
  originator.reply(query, "b", yes("", [T1]));
  assert.equal(originator.ends().size, 0);
  const note = "truncated key list response, showing first 1 of 9 keys";
  originator.parts.takeLog();
  originator.reply(query, "c", yes(note, [T1]));
  const end = originator.ends().get(operation);
  assert.deepEqual(end, {
    kind: "done",
    operation,
    keys: {
      messages: new Map([["c", note]]),
      keyCounts: new Map([[T1, 4], [T2, 2]]),
      primaryCounts: new Map([[T1, 3], [T2, 1]]),
      rings: new Map([
        [SELF, [T1, T2]],
        ["a", [T2, T1]],
        ["b", [T1]],
        ["c", [T1]],
      ]),
      nodes: 4,
      responses: 4,
      errors: 0,
    },
  });
  assert.deepEqual(originator.parts.takeLog(), [`[WARN] serf: ${note}`]);
  originator.reply(query, "d", yes("", [T1]));
  originator.parts.nowMs = 60_000;
  originator.parts.core.handleDue();
  assert.equal(originator.ends().size, 0, "it ends once");
});

Deno.test("KeyManager takes the first key for the primary if a member names none", () => {
  const originator = new Originator();
  const operation = originator.start({ kind: "list" });
  const [query] = originator.asked() as [QueryMessage];
  // Serf before 0.9.4 has no such field.
  const old = { result: true, message: "", keys: [T2, T1], primaryKey: "" };
  for (const from of "abc") {
    originator.reply(query, from, encodeKeyResponse(old));
  }
  const report = originator.ends().get(operation)?.keys;
  assert.deepEqual(report?.rings.get("a"), [T2, T1]);
  assert.deepEqual(report?.primaryCounts, new Map([[T1, 1], [T2, 3]]));
});

Deno.test("KeyManager reports which members failed, and why", () => {
  const originator = new Originator();
  const operation = originator.start({ kind: "use", key: K2 });
  const [query] = originator.asked() as [QueryMessage];
  originator.reply(query, "a", yes());
  originator.reply(query, "b", no(""));
  originator.reply(query, "c", no("Requested key is not in the keyring"));
  const end = originator.ends().get(operation);
  assert.equal(end?.error, "3/4 nodes reported failure");
  assert.deepEqual(
    [...reportOf(end).messages].sort(),
    [
      ["b", ""],
      ["c", "Requested key is not in the keyring"],
      [SELF, "requested key is not in the keyring"],
    ],
  );
  assert.equal(reportOf(end).errors, 3);
  assert.equal(reportOf(end).responses, 4);
});

Deno.test("KeyManager counts an unreadable answer as a failure, and shows its bytes", () => {
  const originator = new Originator();
  originator.start({ kind: "install", key: K2 });
  const [query] = originator.asked() as [QueryMessage];
  originator.reply(query, "a", new Uint8Array(0));
  originator.reply(query, "b", Uint8Array.fromHex("0780"));
  originator.reply(query, "c", Uint8Array.fromHex("0881a6526573756c74"));
  const [end] = originator.ends().values();
  assert.equal(end?.error, "3/4 nodes reported failure");
  assert.deepEqual(
    reportOf(end).messages,
    new Map([
      ["a", "Invalid key query response type: []"],
      ["b", "Invalid key query response type: [7 128]"],
      [
        "c",
        "Failed to decode key query response: [8 129 166 82 101 115 117 108 116]",
      ],
    ]),
  );
  const other = new Originator();
  other.start({ kind: "install", key: K2 });
  const [next] = other.asked() as [QueryMessage];
  other.reply(next, "a", new Uint8Array(40_000));
  for (const from of ["b", "c"]) other.reply(next, from, yes());
  const [long] = other.ends().values();
  assert.equal(
    reportOf(long).messages.get("a"),
    `Invalid key query response type: [${Array(1_024).fill(0).join(" ")} ...]`,
  );
});

Deno.test("KeyManager waits until the deadline for a member that does not answer", () => {
  const originator = new Originator();
  const operation = originator.start({ kind: "install", key: K2 });
  const [query] = originator.asked() as [QueryMessage];
  for (const from of ["a", "b"]) originator.reply(query, from, yes());
  originator.parts.nowMs = 9_999;
  originator.parts.core.handleDue();
  assert.equal(originator.ends().size, 0);
  originator.parts.nowMs = 10_000;
  originator.parts.core.handleDue();
  const end = originator.ends().get(operation);
  assert.equal(end?.error, "3/4 nodes reported success");
  assert.equal(reportOf(end).errors, 0);
});

Deno.test("KeyManager reports at the end why it could not ask", () => {
  const parts = new Parts({ protocolVersion: 3 });
  parts.queries.changeKeys({ kind: "list" });
  const originator = new Originator();
  originator.start({ kind: "install", key: new Uint8Array(2_000) });
  originator.start({ kind: "list", relayFactor: 256 });
  const ends = [...parts.take("done"), ...originator.ends().values()];
  assert.deepEqual(ends.map(({ error }) => error), [
    "Feature not supported",
    "query exceeds limit of 1024 bytes",
    "Relay factor must be between 0 and 255",
  ]);
  for (const end of ends) {
    assert.deepEqual(reportOf(end), {
      messages: new Map(),
      keyCounts: new Map(),
      primaryCounts: new Map(),
      rings: new Map(),
      nodes: 0,
      responses: 0,
      errors: 0,
    });
  }
  // The line moves on.
  originator.start({ kind: "use", key: K1 });
  assert.equal(originator.asked().length, 1);
});

// --- Order ------------------------------------------------------------------------

/** Which of these operations have been asked, by the names of their queries. */
function names(queries: QueryMessage[]): string[] {
  return queries.map(({ name }) => name.slice("_serf_".length));
}

function answerAll(originator: Originator, query: QueryMessage): void {
  for (const from of ["a", "b", "c"]) originator.reply(query, from, yes());
}

Deno.test("KeyManager makes one change at a time, in order", () => {
  const originator = new Originator();
  const first = originator.start({ kind: "install", key: K2 });
  const second = originator.start({ kind: "use", key: K2 });
  const third = originator.start({ kind: "remove", key: K1 });
  const [query, ...more] = originator.asked() as [QueryMessage];
  assert.deepEqual(names([query, ...more]), ["install-key"]);
  answerAll(originator, query);
  assert.deepEqual([...originator.ends().keys()], [first]);
  const [next] = originator.asked() as [QueryMessage];
  assert.equal(next.name, "_serf_use-key");
  answerAll(originator, next);
  assert.deepEqual([...originator.ends().keys()], [second]);
  const [last] = originator.asked() as [QueryMessage];
  // It began at 1 ms.
  originator.parts.nowMs = 10_001;
  originator.parts.core.handleDue();
  assert.equal(last.name, "_serf_remove-key");
  assert.deepEqual([...originator.ends().keys()], [third]);
});

Deno.test("KeyManager runs lists in parallel, but not beside a change", () => {
  const originator = new Originator();
  originator.start({ kind: "list" });
  originator.start({ kind: "list" });
  originator.start({ kind: "install", key: K2 });
  originator.start({ kind: "list" });
  const lists = originator.asked() as [QueryMessage, QueryMessage];
  assert.deepEqual(names(lists), ["list-keys", "list-keys"]);
  answerAll(originator, lists[0]);
  assert.deepEqual(originator.asked(), [], "a list still runs");
  answerAll(originator, lists[1]);
  const changes = originator.asked() as [QueryMessage];
  assert.deepEqual(
    names(changes),
    ["install-key"],
    "and the list behind it waits",
  );
  answerAll(originator, changes[0]);
  assert.deepEqual(names(originator.asked()), ["list-keys"]);
  assert.equal(originator.ends().size, 3);
});

Deno.test("KeyManager lets 64 requests wait and refuses more", () => {
  const originator = new Originator();
  originator.start({ kind: "install", key: K2 });
  for (let i = 0; i < 64; i++) originator.start({ kind: "list" });
  assert.throws(() => originator.start({ kind: "list" }), {
    name: "StateError",
    message: "Too many key requests are waiting",
  });
  const [query] = originator.asked() as [QueryMessage];
  answerAll(originator, query);
  assert.equal(originator.asked().length, 64, "all of them lists");
  originator.start({ kind: "list" });
});

Deno.test("changeKeys() reports a node that cannot save its keys", () => {
  const { cluster, nodes, rings } = encrypted(["a", "b", "c"], [K1], {
    savesKeyring: true,
  });
  const [a, b] = nodes as [Node, Node];
  b.saveError = "open k.json: no space left on device";
  const { error, keys } = change(cluster, a, { kind: "install", key: K2 });
  assert.equal(error, "1/3 nodes reported failure");
  assert.deepEqual(
    keys?.messages,
    new Map([[
      "b",
      "Failed to write keyring file: open k.json: no space left on device",
    ]]),
  );
  assert.deepEqual(rings[1]?.keys(), [K1, K2]);
  b.saveError = undefined;
  const again = change(cluster, a, { kind: "install", key: K2 });
  assert.equal(again.error, undefined, "to ask again makes it good");
});

// --- Clusters ---------------------------------------------------------------------

/** Nodes with rings of their own, who know each other. */
function encrypted(
  names: readonly string[],
  keys: readonly Uint8Array[] = [K1],
  options: { readonly savesKeyring?: boolean } = {},
): { cluster: EngineCluster; nodes: Node[]; rings: Keyring[] } {
  const cluster = new EngineCluster();
  const rings = names.map(() => new Keyring(keys));
  const nodes = names.map((name, i) =>
    cluster.start(name, options, { keyring: rings[i] as Keyring })
  );
  for (const node of nodes.slice(1)) {
    cluster.finish(node, cluster.join(node, nodes[0] as Node));
  }
  cluster.runUntil(
    () => nodes.every(({ engine }) => engine.members().length === names.length),
    10_000,
    "all know each other",
  );
  cluster.settle();
  return { cluster, nodes, rings };
}

function change(
  cluster: EngineCluster,
  node: Node,
  params: KeyRequestParams,
): OperationResult {
  const operation = cluster.call(
    node,
    (engine, nowMs) => engine.changeKeys(params, nowMs),
  );
  return cluster.finish(node, operation);
}

Deno.test("changeKeys() to a key that one node lacks is reported, and can be reverted", () => {
  const { cluster, nodes, rings } = encrypted(["a", "b"]);
  const [a, b] = nodes as [Node, Node];
  rings[0]?.add(K2);
  const { error, keys } = change(cluster, a, { kind: "use", key: K2 });
  // b keeps its key, and a answers it with that.
  assert.equal(error, "1/2 nodes reported failure");
  assert.deepEqual(
    keys?.messages,
    new Map([["b", "requested key is not in the keyring"]]),
  );
  assert.equal(change(cluster, b, { kind: "use", key: K1 }).error, undefined);
  assert.deepEqual(rings.map(({ primary }) => primary), [K1, K1]);
});

Deno.test("a shutdown ends changeKeys(), and refuses it afterwards", () => {
  const { cluster, nodes } = encrypted(["a", "b"]);
  const [a] = nodes as [Node];
  const operations = [1, 2].map(() =>
    cluster.call(
      a,
      (engine, nowMs) => engine.changeKeys({ kind: "install", key: K2 }, nowMs),
    )
  );
  cluster.call(a, (engine, nowMs) => engine.shutdown(nowMs));
  for (const operation of operations) {
    assert.equal(a.results.get(operation)?.error, "Serf was shut down");
  }
  assert.throws(() => a.engine.changeKeys({ kind: "list" }, 0), {
    name: "StateError",
    message: "Cannot change keys after Shutdown",
  });
  a.engine.keyringSaved(1, undefined, cluster.nowMs);
  assert.deepEqual(a.engine.drain(), []);
});

Deno.test("KeyManager sends no key while any packet may leave in plaintext", () => {
  for (const rules of [{ verifyOutgoing: false }, { speaksBoth: true }]) {
    const originator = new Originator();
    Object.assign(originator.parts.core.swim.encryptionRules, rules);
    for (const kind of ["install", "use", "remove"] as const) {
      assert.throws(() => originator.start({ kind, key: K2 }), {
        name: "StateError",
        message: /^The key would travel in plaintext/,
      });
    }
    assert.deepEqual(originator.asked(), []);
    // This request has no key in it.
    originator.start({ kind: "list" });
    assert.equal(originator.asked().length, 1);
  }
});
