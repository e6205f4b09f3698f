/**
 * Queries between members, sent by somebody who is none, to agents without encryption.
 *
 * Goal: whatever he sends a thousand times a second, a member does little for it, and still
 * answers the others. He cannot make it take a step to encryption, or change its keys.
 */

import assert from "node:assert/strict";
import { MEMBER_QUERIES } from "../../lib/serf/query/member_queries.ts";
import { EMPTY_BYTES, utf8Bytes } from "../../lib/kit/bytes.ts";
import { Random } from "../../lib/kit/random.ts";
import { serfConfig } from "../../lib/serf/config.ts";
import { SerfEngine } from "../../lib/serf/engine.ts";
import type { QueryEvent } from "../../lib/serf/event.ts";
import type { Output } from "../../lib/serf/output.ts";
import { SWIM_LIMITS } from "../../lib/swim/limits.ts";
import { Keyring } from "../../lib/wire/keyring.ts";
import { encodeMessage, type Message } from "../../lib/wire/messages.ts";
import {
  encodeKeyRequest,
  encodeSerfMessage,
  type QueryMessage,
} from "../../lib/wire/serf_messages.ts";
import { nodeOf } from "../tools/serf/parts.ts";

const MEMBER = nodeOf("member", 2);
const UNKNOWN_PEER = {
  ...nodeOf("stranger", 9),
  addr: Uint8Array.of(192, 0, 2, 9),
};
const SECONDS = 5;
const PER_SECOND = 1_000;

/** An engine that knows one other member, and what has come out of it. */
class Target {
  readonly engine: SerfEngine;
  outputs: Output[] = [];
  #lastId = 0;

  constructor(keyring?: Keyring) {
    const config = serfConfig({
      savesKeyring: keyring !== undefined,
      swim: {
        name: "self",
        advertiseAddr: Uint8Array.of(10, 0, 0, 1),
        advertisePort: 7946,
        logLevel: "INFO",
        verifyIncoming: false,
        ...(keyring && { keyring }),
      },
    });
    this.engine = new SerfEngine(config, {
      // A node that has not joined yet would ask for a confirmation of each query.
      formedRows: new Map(),
      random: new Random(1),
      nextNonce: () => new Uint8Array(12),
    });
    this.engine.start(0);
    this.#feed({ kind: "alive", incarnation: 1, node: MEMBER }, 0);
    this.outputs = [];
  }

  ask(
    name: string,
    { addr, port, name: sourceNode }: typeof MEMBER,
    nowMs: number,
    payload: Uint8Array = EMPTY_BYTES,
  ): void {
    const id = ++this.#lastId;
    const query: QueryMessage = {
      kind: "query",
      ltime: BigInt(id >> 9) + 1n,
      id,
      addr,
      port,
      sourceNode,
      filters: [],
      flags: 0,
      relayFactor: 0,
      timeoutNs: 3_000_000_000n,
      name,
      payload,
    };
    this.#feed({ kind: "user", body: encodeSerfMessage(query) }, nowMs);
  }

  /** Queries that the application was given. */
  get delivered(): QueryEvent[] {
    return this.outputs.flatMap((output) =>
      output.kind === "event" && output.event.type === "query"
        ? [output.event]
        : []
    );
  }

  #feed(message: Message, nowMs: number): void {
    this.engine.handleTimeout(nowMs);
    this.engine.handlePacket("192.0.2.9:4242", encodeMessage(message), nowMs);
    this.outputs.push(...this.engine.drain());
  }
}

for (const name of Object.keys(MEMBER_QUERIES)) {
  Deno.test(`a flood of ${name} costs a member little`, () => {
    const target = new Target();
    const { perDestination: { burst, perSecond } } =
      SWIM_LIMITS.strangerInternalReplies;
    for (let i = 0; i < SECONDS * PER_SECOND; i++) {
      target.ask(name, UNKNOWN_PEER, i);
    }
    const admitted = burst + perSecond * SECONDS;
    const lines = target.outputs.filter(({ kind }) => kind === "log").length;
    assert.ok(target.delivered.length <= admitted, "it was given to the agent");
    // Ten lines a second about refusals, and one that counts the others.
    assert.ok(lines <= 2 * admitted + 11 * (SECONDS + 1), `${lines} log lines`);
    if (name.startsWith("_serf_")) return;
    target.outputs = [];
    target.ask(name, MEMBER, SECONDS * PER_SECOND);
    const [asked] = target.delivered;
    assert.equal(asked?.sourceNode, MEMBER.name, "a member is still served");
  });
}

for (const look of ["_serf_why", "_serf_ping", "serf-checks", "serf-config"]) {
  Deno.test(`a member's flood of ${look} leaves the budgets of keys and rollouts`, () => {
    const target = new Target(new Keyring([new Uint8Array(16).fill(1)]));
    const refused = () =>
      target.outputs.filter((output) =>
        output.kind === "log" && /too many \S+ queries from /.test(output.text)
      );
    const { burst } = SWIM_LIMITS.internalReplies.perDestination;
    for (let i = 0; i <= burst; i++) target.ask(look, MEMBER, 0);
    assert.equal(refused().length, 1);
    target.outputs = [];
    const changes = ["serf-encrypt", "serf-drain", "serf-rollout"];
    for (const name of ["_serf_list-keys", "_serf_key-habits", ...changes]) {
      target.ask(name, MEMBER, 0);
    }
    assert.deepEqual(refused(), []);
    assert.deepEqual(target.delivered.map(({ name }) => name), changes);
  });
}

Deno.test("an unknown peer cannot change the keys of a member that accepts plaintext", () => {
  const [own, his] = [new Uint8Array(16).fill(1), new Uint8Array(16).fill(2)];
  const ring = new Keyring([own]);
  const target = new Target(ring);
  const record = {
    revision: 1,
    to: "0123456789abcdef",
    from: [],
    startedMs: 0,
    keepOldMs: 0,
    isDone: false,
  };
  const changes = [
    ["install-key", his],
    ["use-key", his],
    ["remove-key", own],
    ["key-habits", utf8Bytes(JSON.stringify(record))],
  ] as const;
  const keyed = Object.entries(MEMBER_QUERIES)
    .filter(([, { needsKey, changes }]) =>
      needsKey !== "never" && changes !== "nothing"
    ).map(([name]) => name);
  // `encryption_steps_test.ts` has the last one.
  assert.deepEqual(keyed, [
    ...changes.map(([what]) => `_serf_${what}`),
    "serf-encrypt",
  ]);
  for (const [i, [what, bytes]] of changes.entries()) {
    const payload = encodeKeyRequest(bytes);
    target.ask(`_serf_${what}`, MEMBER, i * 1_000, payload);
  }
  assert.deepEqual(ring.keys(), [own]);
  for (const output of target.outputs) {
    if (output.kind !== "saveKeyring") continue;
    assert.ok(output.isRepeated && !output.record, "and nothing is written");
  }
});
