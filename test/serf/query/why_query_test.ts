import assert from "node:assert/strict";
import { FactRing } from "../../../lib/facts/fact_ring.ts";
import { FactKind } from "../../../lib/facts/kinds.ts";
import { decodeObservations } from "../../../lib/facts/observations.ts";
import { EMPTY_BYTES, utf8Bytes } from "../../../lib/kit/bytes.ts";
import type { SerfCore } from "../../../lib/serf/core.ts";
import type { QueryEvent } from "../../../lib/serf/event.ts";
import type { ReplySender } from "../../../lib/serf/query/reply_sender.ts";
import {
  notesIn,
  wallMsIn,
  whyHandler,
} from "../../../lib/serf/query/why_query.ts";

const QUERY = {
  payload: utf8Bytes("web"),
  sourceNode: "a",
} as unknown as QueryEvent;

function answersTo(
  facts: FactRing | undefined,
  queries: number,
  wallMs?: () => number,
  whyNotes?: (subject: string) => readonly unknown[],
): Uint8Array[] {
  const sent: Uint8Array[] = [];
  const answers = {
    spreader: { postpone: (_: QueryEvent, respond: () => void) => respond() },
    fits: (_: QueryEvent, bytes: Uint8Array) => bytes.length < 1_000,
    respondInternally: (_: QueryEvent, bytes: Uint8Array) => sent.push(bytes),
  } as unknown as ReplySender;
  const swim = {
    facts,
    local: undefined,
    member: () => undefined,
    members: () => [],
    liveCount: 1,
  };
  const core = {
    swim,
    dependencies: { wallMs },
    nowMs: 0,
    whyNotes,
  } as unknown as SerfCore;
  const handle = whyHandler(core, answers);
  for (let i = 0; i < queries; i++) handle(QUERY);
  return sent;
}

Deno.test("observations leave space for the name of the originator in copies", () => {
  const facts = new FactRing(100);
  for (let i = 0; i < 100; i++) {
    facts.add(FactKind.accused, 0, "web", `accuser-${i}`, i);
  }
  const [answer = new Uint8Array()] = answersTo(facts, 1);
  assert.ok(answer.length > 500 && answer.length < 1_000 - 128);
  assert.ok((decodeObservations(answer)?.facts.length ?? 0) > 10);
});

Deno.test("observations need facts", () => {
  assert.equal(answersTo(new FactRing(1), 1).length, 1);
  assert.equal(answersTo(undefined, 1).length, 0);
});

Deno.test("an answer has the wall clock, which earlier releases pass over", () => {
  const wallMs = 1_798_040_000_000;
  const [answer = EMPTY_BYTES] = answersTo(new FactRing(1), 1, () => wallMs);
  assert.equal(wallMsIn(answer), wallMs);
  const [earlier = EMPTY_BYTES] = answersTo(new FactRing(1), 1);
  assert.equal(wallMsIn(earlier), undefined);
  assert.deepEqual(decodeObservations(answer), decodeObservations(earlier));
  for (const strange of ["", "{}", "[]", "[null]", '[{"wallMs":"x"}]']) {
    assert.equal(wallMsIn(utf8Bytes(strange)), undefined);
  }
});

Deno.test("an answer has as many notes as fit alongside the observations", () => {
  const facts = new FactRing(100);
  for (let i = 0; i < 100; i++) {
    facts.add(FactKind.accused, 0, "web", `accuser-${i}`, i);
  }
  const notesOn = (
    subject: string,
  ) => [subject, "é".repeat(150), "x".repeat(150)];
  const [answer = EMPTY_BYTES] = answersTo(facts, 1, () => 1, notesOn);
  assert.deepEqual(notesIn(answer), notesOn("web").slice(0, 2));
  assert.ok(answer.length < 1_000 - 128);
  assert.ok((decodeObservations(answer)?.facts.length ?? 0) > 5);
  assert.equal(wallMsIn(answer), 1);
  for (const strange of ["", "[null]", "[1]", '[{"notes":"x"}]']) {
    assert.deepEqual(notesIn(utf8Bytes(strange)), []);
  }
});
