/** Streams without a network. */

import assert from "node:assert/strict";
import { CONNECTIONS } from "../../../lib/net/connection_budget.ts";
import type { Admission } from "../../../lib/parts/http/admission.ts";
import type { LongLivedCall } from "../../../lib/parts/http/endpoint.ts";
import { HTTP_LIMITS } from "../../../lib/parts/http/limits.ts";
import { isByteStream } from "../../../lib/parts/http/message.ts";
import {
  type RecordSource,
  streamOf,
} from "../../../lib/parts/http/streams.ts";
import { openAdmission } from "./open_admission.ts";

function callOf(admission: Admission): LongLivedCall {
  const request = {
    method: "GET",
    target: "/",
    headers: new Map(),
    peer: { from: "10.0.0.1:1", source: "10.0.0.1" },
    body: () => Promise.reject(new Error("No body")),
    onGone: () => {},
  };
  const caller = {
    name: "-",
    permissions: { allows: () => true },
    from: "10.0.0.1:1",
    isLocal: false,
  };
  return {
    request,
    reserveStream: (end) => admission.reserveStream(request.peer, caller, end),
  };
}

Deno.test("a stream that gets no place leaves nothing behind", async () => {
  await using admission = openAdmission({ ...HTTP_LIMITS, streamsMax: 0 });
  let subscriptions = 0;
  const source: RecordSource = {
    take: () => [],
    progress: () => ({ event: "progress", json: "{}" }),
    subscribe: () => {
      subscriptions++;
      return () => subscriptions--;
    },
  };
  assert.throws(() => streamOf(callOf(admission), source), { status: 503 });
  assert.equal(subscriptions, 0);
});

Deno.test("a low limit of open files lowers the limit of streams", async () => {
  await using admission = openAdmission();
  const call = callOf(admission);
  // This leaves the port its minimum of 8 connections. One source gets half of the 6 streams.
  CONNECTIONS.setLimit(0);
  try {
    for (let i = 0; i < 3; i++) call.reserveStream(() => {});
    assert.throws(() => call.reserveStream(() => {}), {
      status: 503,
      message: /^3 of 6 streams are open; a higher limit of open files/,
    });
  } finally {
    CONNECTIONS.setLimit(Infinity);
  }
});

Deno.test("a quiet stream tells its position every 15 s", async () => {
  await using admission = openAdmission();
  let ticks = 0;
  let tick = () => {};
  let intervalMs = 0;
  const { setInterval } = globalThis;
  globalThis.setInterval = ((call: () => void, ms: number) => {
    [tick, intervalMs] = [call, ms];
    return 0;
  }) as unknown as typeof setInterval;
  using _ends = {
    [Symbol.dispose]: () => globalThis.setInterval = setInterval,
  };
  const { body } = streamOf(callOf(admission), {
    take: () => [],
    progress: () => ({ event: "progress", id: "1", json: "{}" }),
    subscribe: () => () => {},
  });
  assert.ok(isByteStream(body));
  await body.read();
  let isQuiet = true;
  body.read().then(() => isQuiet = false);
  while (isQuiet) {
    tick();
    ticks++;
    await new Promise((done) => setTimeout(done));
  }
  assert.equal(ticks * intervalMs, 15_000);
  body.close();
});
