/** The rules of leases, message by message. `old_queries_test.ts` has whole clusters. */

import assert from "node:assert/strict";
import { EMPTY_BYTES } from "../../../lib/kit/bytes.ts";
import {
  decodeLeaseMessage,
  decodeReport,
  encodeLeaseMessage,
  encodeRetransmissionRequest,
  type LeaseMessage,
} from "../../../lib/wire/query_results.ts";
import {
  QueryFlag,
  type QueryMessage,
  type QueryResponse,
  ResponseFlag,
} from "../../../lib/wire/serf_messages.ts";
import { joinedNode, PEER, ScriptedNode } from "../scripted_node.ts";
import { query } from "./queries.ts";

type Lease = NonNullable<LeaseMessage["lease"]>;

const LEASE: Lease = { ageMs: 0, leftMs: 10_000, durationMs: 1_000 };
const RAN = ["query: load@5="];

function leased(id = 1, changes: Partial<QueryMessage> = {}): QueryMessage {
  const flags = QueryFlag.results | QueryFlag.requiresLease |
    QueryFlag.noBroadcast;
  return query(5n, id, { flags, timeoutNs: 10_000_000_000n, ...changes });
}

function takeRequests(node: ScriptedNode): QueryResponse[] {
  return node.takeSent("queryResponse")
    .filter(({ flags }) => flags === ResponseFlag.leaseRequest);
}

/** Responds to a request as the originator. Without a lease, the query is over. */
function respond(
  node: ScriptedNode,
  request: QueryResponse | undefined,
  lease?: Lease,
): void {
  assert.ok(request);
  const message = decodeLeaseMessage(request.payload);
  const payload = encodeLeaseMessage({ ...message, ...(lease && { lease }) });
  const flags = ResponseFlag.leaseResponse;
  node.receive({ ...request, from: PEER, flags, payload });
}

function retransmissionRequest(isLast: boolean): QueryMessage {
  const request = { ltime: 5n, id: 1, chunks: [0], ageMs: 0, isLast };
  return query(0n, 0, {
    flags: QueryFlag.retransmissionRequest | QueryFlag.noBroadcast,
    payload: encodeRetransmissionRequest({ ...request, query: EMPTY_BYTES }),
  });
}

Deno.test("a lease runs a query once, and ends the requests", () => {
  const node = joinedNode();
  node.receive(leased());
  const [request] = takeRequests(node);
  assert.deepEqual(node.takeDelivered(), []);
  respond(node, request, LEASE);
  respond(node, request, LEASE);
  node.run(20_000);
  assert.deepEqual(node.takeDelivered(), RAN);
  assert.deepEqual(takeRequests(node), []);
});

Deno.test("a lease counts from the request, so one that arrives too late runs nothing", () => {
  const cases: [delayMs: number, Partial<Lease>, string[]][] = [
    [999, {}, RAN],
    [1_000, {}, []],
    [499, { leftMs: 500 }, RAN],
    [500, { leftMs: 500 }, []],
  ];
  for (const [delayMs, changes, expected] of cases) {
    const node = joinedNode();
    node.receive(leased());
    const [request] = takeRequests(node);
    node.run(delayMs);
    respond(node, request, { ...LEASE, ...changes });
    assert.deepEqual(node.takeDelivered(), expected, `after ${delayMs} ms`);
  }
});

Deno.test("a query runs only if it has certainly begun after our start", () => {
  // The request leaves 1 s after the start, and the response takes 100 ms.
  const cases: [ageMs: number, string[], reports: number][] = [
    [1_000, RAN, 0],
    [1_050, [], 0],
    [1_101, [], 1],
  ];
  for (const [ageMs, expected, reports] of cases) {
    const node = new ScriptedNode();
    node.run(1_000);
    node.receive(leased());
    const [request] = takeRequests(node);
    node.run(100);
    respond(node, request, { ...LEASE, ageMs });
    assert.deepEqual(node.takeDelivered(), expected, `age ${ageMs} ms`);
    const states = node.takeSent("queryResponse")
      .map(({ payload }) => decodeReport(payload).head?.state);
    assert.deepEqual(states, new Array(reports).fill("unknown"));
  }
});

Deno.test("a query runs only if it has begun after we sent the state of our first join", () => {
  const cases: [ageMs: number, string[]][] = [[2_000, RAN], [2_001, []]];
  for (const [ageMs, expected] of cases) {
    const node = new ScriptedNode();
    node.run(5_000);
    node.join({}, { delayMs: 1_000 });
    node.run(1_000);
    node.join();
    node.receive(leased());
    respond(node, takeRequests(node)[0], { ...LEASE, ageMs });
    assert.deepEqual(node.takeDelivered(), expected, `age ${ageMs} ms`);
  }
});

Deno.test("lease requests use a relay from the third on, and end at the deadline", () => {
  const node = joinedNode();
  node.receive(leased());
  node.run(9_999);
  const requests = takeRequests(node);
  assert.deepEqual(
    requests.slice(0, 4).map(({ payload }) =>
      decodeLeaseMessage(payload).isRelayed
    ),
    [false, false, true, true],
  );
  node.run(20_000);
  assert.deepEqual(takeRequests(node), []);
});

Deno.test("a result is relayed if its lease was, unless the copies would crowd the originator", () => {
  const cases: [members: number, request: number, relayFactor: number][] = [
    [3, 0, 0],
    [3, 2, 2],
    [50, 2, 0],
  ];
  for (const [members, request, relayFactor] of cases) {
    const node = joinedNode();
    for (let i = 2; i < members; i++) node.meet(`m${i}`);
    node.receive(leased());
    node.run(700);
    respond(node, takeRequests(node)[request], LEASE);
    const event = node.takeEvents().find((event) => event.type === "query");
    assert.equal(event?.relayFactor, relayFactor);
  }
});

Deno.test("a lease that follows the originator's last request for the result runs nothing", () => {
  for (const isLast of [false, true]) {
    const node = joinedNode();
    node.receive(leased());
    const [request] = takeRequests(node);
    node.receive(retransmissionRequest(isLast));
    respond(node, request, LEASE);
    assert.deepEqual(node.takeDelivered(), isLast ? [] : RAN);
  }
});

Deno.test("beyond 1,024 queries that wait for a lease, the oldest fails", () => {
  const node = joinedNode();
  const flags = QueryFlag.requiresLease | QueryFlag.noBroadcast;
  for (let id = 0; id <= 1_024; id++) {
    node.receive(leased(id, { flags, ltime: id === 0 ? 4n : 5n }));
  }
  const [oldest, next] = takeRequests(node);
  respond(node, oldest, LEASE);
  respond(node, next, LEASE);
  assert.deepEqual(node.takeDelivered(), RAN);
});

Deno.test("a query between members is charged to its budget once, with or without a lease", () => {
  const count = 1_000;
  const name = "serf-checks";
  const plain = joinedNode();
  const withLease = joinedNode();
  for (let id = 0; id < count; id++) {
    plain.receive(leased(id, { name, flags: QueryFlag.noBroadcast }));
    withLease.receive(leased(id, { name }));
  }
  const admitted = plain.takeDelivered().length;
  assert.ok(admitted > 0 && admitted < count);
  const requests = takeRequests(withLease);
  assert.equal(requests.length, admitted);
  for (const request of requests) respond(withLease, request, LEASE);
  assert.equal(withLease.takeDelivered().length, admitted);
  plain.call((engine, nowMs) => {
    for (const wantsResults of [false, true]) {
      for (let i = 0; i <= admitted; i++) {
        engine.query({ name, wantsResults }, nowMs);
      }
    }
  });
  assert.equal(
    plain.takeDelivered().length,
    2 * (admitted + 1),
    "our own are free",
  );
});

Deno.test("a plain query that awaits the first state runs as soon as that shows it to be new", () => {
  for (const queryLTime of [5n, 6n]) {
    const node = new ScriptedNode();
    node.legacy.add(PEER);
    node.meet(PEER);
    node.receive(query(5n, 1));
    node.run(100);
    assert.deepEqual(node.takeDelivered(), []);
    const [dial] = node.take("dial");
    assert.ok(dial, "it asks the sender for its state");
    node.answer(dial.streamId, { queryLTime });
    assert.deepEqual(node.takeDelivered(), queryLTime === 5n ? RAN : []);
    node.run(2_000);
    assert.deepEqual(takeRequests(node), [], "HashiCorp's agents grant none");
  }
});

Deno.test("a plain query below the cut-off runs with a lease, and causes no push/pull", () => {
  const node = joinedNode({}, { queryLTime: 6n });
  node.receive(query(5n, 1));
  respond(node, takeRequests(node)[0], LEASE);
  node.run(2_000);
  assert.deepEqual(node.takeDelivered(), RAN);
  assert.deepEqual(node.take("dial"), []);
});

Deno.test("before the first state, a query that requires a lease causes no push/pull", () => {
  const node = new ScriptedNode();
  node.meet(PEER);
  node.receive(leased());
  node.run(2_000);
  assert.deepEqual(node.take("dial"), []);
});

Deno.test("an unknown originator of a plain query is asked for a lease only after the first state", () => {
  const node = new ScriptedNode();
  node.receive(query(5n, 1, { sourceNode: "unknown" }));
  assert.deepEqual(takeRequests(node), []);
  node.join({ queryLTime: 6n });
  assert.equal(takeRequests(node).length, 1);
});

Deno.test("an originator responds to the valid lease requests of members, and limits only its refusals", () => {
  const node = joinedNode();
  node.call((engine, nowMs) =>
    engine.query({ name: "load", wantsResults: true }, nowMs)
  );
  node.run(200);
  const [running] = node.takeSent("query");
  assert.ok(running);
  const responsesTo = (
    count: number,
    changes: Partial<QueryResponse>,
  ): LeaseMessage[] => {
    const request: QueryResponse = {
      kind: "queryResponse",
      ltime: running.ltime,
      id: (running.id | 0x8000_0000) >>> 0,
      from: PEER,
      flags: ResponseFlag.leaseRequest,
      payload: encodeLeaseMessage({ nonce: 7, sentMs: 1, isRelayed: false }),
      ...changes,
    };
    node.receive(...new Array(count).fill(request));
    return node.takeSent("queryResponse")
      .map(({ payload }) => decodeLeaseMessage(payload));
  };
  const invalid = { payload: Uint8Array.of(0xc1) };
  assert.deepEqual(responsesTo(1, { from: "unknown" }), []);
  assert.deepEqual(responsesTo(1, invalid), []);
  assert.deepEqual(
    responsesTo(1, { ...invalid, flags: ResponseFlag.leaseResponse }),
    [],
  );
  const count = 3_000;
  const refusals = responsesTo(count, { ltime: 99n });
  assert.deepEqual(refusals[0], { nonce: 7, sentMs: 1, isRelayed: false });
  assert.ok(refusals.length < count);
  assert.equal(responsesTo(9, {}).filter(({ lease }) => lease).length, 9);
});
