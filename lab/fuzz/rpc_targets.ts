/**
 * The decoders of the RPC protocol. A server session must never throw: invalid
 * input ends the connection, which shows whether an input was accepted.
 */

import { assert } from "../../lib/kit/assert.ts";
import { concatBytes, utf8Bytes } from "../../lib/kit/bytes.ts";
import {
  encodeAuth,
  encodeEvent as encodeEventBody,
  encodeForceLeave,
  encodeGetCoordinate,
  encodeHandshake,
  encodeJoin,
  encodeKey,
  encodeMemberFilter,
  encodeMonitor,
  encodeStop,
  encodeStream,
} from "../../test/tools/rpc/bodies.ts";
import { ClientSession } from "../../lib/rpc/client_session.ts";
import { ServerSession } from "../../lib/rpc/server_session.ts";
import { RpcWriter } from "../../lib/rpc/writer.ts";
import { endOfValue } from "../../lib/wire/msgpack_scanner.ts";
import { decodeValue } from "../../lib/wire/msgpack_value.ts";
import { WireError } from "../../lib/wire/wire_error.ts";
import { member } from "../../test/tools/fake_agent.ts";
import type { FuzzTarget } from "./target.ts";
import { answerOf, readAnswer, written } from "../../test/tools/rpc/bodies.ts";
import type { AnyRequest } from "../../lib/rpc/request.ts";
import * as requests from "../../lib/rpc/requests.ts";
import {
  decodeEvent,
  decodeLine,
  encodeEvent,
  encodeLine,
  encodeRpcResponse,
} from "../../lib/rpc/records.ts";

const MEMBERS = [
  member("n1", { tags: { role: "lb" } }),
  member("n2", { ip: "::1" }),
];

const PLACE = { vec: [0.25, -0.5], error: 1, adjustment: 0, height: 1e-5 };

/** Requests of a client as one stream of bytes. */
function sent(
  ...calls: readonly (readonly [command: string, body?: Uint8Array])[]
): Uint8Array {
  const session = new ClientSession();
  return concatBytes(
    calls.map(([command, body]) =>
      session.startRequest(written(command), body).bytes
    ),
  );
}

function serverSeeds(): Uint8Array[] {
  const filter = {
    tags: new Map([["role", "w.*"]]),
    status: "alive",
    name: "n",
  };
  const calls = [
    ["auth", encodeAuth("s3cret")],
    [
      "event",
      encodeEventBody({ name: "e", payload: utf8Bytes("p"), coalesce: true }),
    ],
    ["force-leave", encodeForceLeave("n1", true)],
    ["join", encodeJoin(["127.0.0.1", "n2/[::1]:7946"], false)],
    ["members"],
    ["members-filtered", encodeMemberFilter(filter)],
    ["stream", encodeStream("user:a,member-join")],
    ["monitor", encodeMonitor("debug")],
    ["stop", encodeStop(3n)],
    ["leave"],
    ["install-key", encodeKey("AAECAwQFBgcICQoLDA0ODw==")],
    ["list-keys"],
    ["stats"],
    ["get-coordinate", encodeGetCoordinate("n1")],
    ["query", encodeStream("*")],
  ] as const;
  const each = calls.map((call) =>
    sent(["handshake", encodeHandshake()], call)
  );
  return [...each, sent(["handshake", encodeHandshake()], ...calls)];
}

/** Runs a client that sends `bytes`, with an agent that refuses everything. */
function serve(bytes: Uint8Array, authKey: string): void {
  const session = new ServerSession({
    knownTokens: { authKey },
    peer: "127.0.0.1:40000",
  });
  session.handleBytes(bytes);
  for (let outputs; (outputs = session.drain()).length > 0;) {
    for (const { kind } of outputs) {
      if (kind === "openMonitor") session.streams.startMonitor(["a line"]);
      if (kind === "request") session.answer({ error: "no" });
    }
  }
  session.streams.offerEvent({ type: "member-join", members: MEMBERS });
  session.streams.offerLog("another line");
  while (session.takeWrite() !== undefined);
  const wasRefused = session.isClosed;
  session.handleEnd();
  assert(session.isClosed, "the end of a connection closes the session");
  if (wasRefused) throw new WireError("badValue", "the session ended");
}

function clientSeeds(): Uint8Array[] {
  const stats = new Map([
    ["agent", new Map([["name", "n1"]])],
    ["tags", new Map()],
  ]);
  const ok = { error: "" };
  return [
    encodeRpcResponse(1n, ok),
    encodeRpcResponse(1n, { error: "Authentication required" }),
    encodeRpcResponse(2n, {
      error: "1 error occurred",
      body: answerOf(requests.join, 0),
    }),
    encodeRpcResponse(3n, {
      error: "",
      body: answerOf(requests.members, MEMBERS),
    }),
    encodeRpcResponse(4n, { error: "", body: answerOf(requests.stats, stats) }),
    concatBytes([
      encodeRpcResponse(5n, ok),
      encodeLine(5n, "2026/11/20 [INFO] x"),
    ]),
    concatBytes([
      encodeRpcResponse(5n, ok),
      encodeEvent(5n, { type: "member-leave", members: MEMBERS }),
      encodeEvent(5n, {
        type: "user",
        ltime: 2n ** 64n - 1n,
        name: "deploy",
        payload: utf8Bytes("v1"),
        coalesce: false,
      }),
    ]),
    encodeRpcResponse(6n, {
      error: "",
      body: answerOf(requests.getCoordinate, PLACE),
    }),
    encodeRpcResponse(6n, {
      error: "",
      body: answerOf(requests.getCoordinate, undefined),
    }),
    encodeRpcResponse(7n, {
      error: "1/2 nodes reported failure",
      body: answerOf(requests.listKeys, {
        messages: new Map([["n1", "no"]]),
        keyCounts: new Map([["AAECAwQFBgcICQoLDA0ODw==", 1]]),
        nodes: 2,
        responses: 2,
        errors: 1,
      }),
    }),
  ];
}

/** The pending requests of the client, by their numbers. */
const PENDING: readonly AnyRequest[] = [
  requests.leave,
  requests.join,
  requests.members,
  requests.stats,
  requests.stream,
  requests.getCoordinate,
  requests.listKeys,
];

export const RPC_TARGETS: readonly FuzzTarget[] = [
  {
    name: "rpc/ServerSession",
    seeds: serverSeeds,
    run: (bytes) => serve(bytes, ""),
  },
  {
    name: "rpc/ServerSession with a token",
    seeds: serverSeeds,
    run: (bytes) => serve(bytes, "s3cret"),
  },
  {
    name: "rpc/ClientSession",
    seeds: clientSeeds,
    run(bytes) {
      const session = new ClientSession();
      for (const { command } of PENDING) {
        session.startRequest(written(command), undefined);
      }
      session.handleBytes(bytes);
      for (const { kind, seq, body } of session.drain()) {
        if (body === undefined) continue;
        if (kind === "record") {
          decodeEvent(body);
          decodeLine(body);
        } else {
          readAnswer(PENDING[Number(seq) - 1] as AnyRequest, body);
        }
      }
    },
  },
  {
    name: "wire/decodeValue",
    seeds: () => [
      ...clientSeeds(),
      new RpcWriter().array(5).nil().bool(true).float64(1.5).int64(-1n)
        .bytes(utf8Bytes("b")).finish(),
    ],
    run(bytes) {
      endOfValue(bytes, 0);
      decodeValue(bytes);
    },
  },
];
