/** Tokens and refusals at the RPC port. `permissions_test.ts` has the permissions for all requests. */

import assert from "node:assert/strict";
import {
  ANONYMOUS,
  digestOf,
  type TokenEntry,
  TokenRegistry,
} from "../../lib/access/token_registry.ts";
import { RPC_LIMITS } from "../../lib/rpc/limits.ts";
import { decodeBody, scopesOf } from "../../lib/rpc/request.ts";
import { COMMANDS } from "../../lib/agent/request_handlers.ts";
import type { ServerSession } from "../../lib/rpc/server_session.ts";
import { encodeAuth, encodeMonitor } from "../tools/rpc/bodies.ts";
import { request, shaken, written } from "../rpc/sessions.ts";

/** HashiCorp's commands, and whether Go's client reads a body after an error, too. */
const HAS_BODY: Readonly<Record<string, boolean>> = {
  "event": false,
  "force-leave": false,
  "leave": false,
  "monitor": false,
  "query": false,
  "respond": false,
  "stream": false,
  "tags": false,
  "get-coordinate": true,
  "install-key": true,
  "join": true,
  "list-keys": true,
  "members": true,
  "members-filtered": true,
  "remove-key": true,
  "stats": true,
  "use-key": true,
};

/** A body without fields. */
const EMPTY = Uint8Array.of(0x80);

/** Each command that needs a right, with that right for an empty body. */
const GUARDED: readonly (readonly [command: string, scope: string])[] = [
  ...COMMANDS,
].flatMap(([command, { request }]) => {
  const args = request.args && decodeBody(request.args, EMPTY);
  const [scope] = scopesOf(request, args);
  return scope === undefined ? [] : [[command, scope] as const];
});

/** The error of each answer, and `{}` for each body. */
function answers(session: ServerSession): string[] {
  return written(session).map((value) => {
    assert.ok(value instanceof Map);
    return value.has("Seq") ? String(value.get("Error")) : "{}";
  });
}

function entry(name: string, given: Partial<TokenEntry> = {}): TokenEntry {
  return {
    name,
    digest: name === ANONYMOUS ? undefined : digestOf(`token of ${name}`),
    allow: [],
    expiresMs: Infinity,
    ...given,
  };
}

class Client {
  readonly clock = { nowMs: 1_000 };
  readonly book = new TokenRegistry(() => this.clock.nowMs);
  readonly session: ServerSession;
  wrong = 0;

  constructor(entries: readonly TokenEntry[], authKey = "") {
    this.book.replace(entries);
    this.session = shaken({
      knownTokens: { authKey, tokens: this.book },
      commands: COMMANDS,
      limits: { ...RPC_LIMITS, unauthenticatedRequestsMax: Infinity },
      guard: { mayAuthenticate: () => true, onWrong: () => this.wrong++ },
    });
  }

  auth(token: string): string[] {
    this.session.handleBytes(request("auth", 2, encodeAuth(token)));
    return answers(this.session);
  }

  /** @returns whether the request reached the agent or was carried out */
  ask(command: string): { isAllowed: boolean; answers: string[] } {
    const { args } = COMMANDS.get(command)?.request ?? {};
    this.session.drain();
    this.session.handleBytes(request(command, 3, args && EMPTY));
    const refused = this.session.drain().some(({ kind }) => kind === "refused");
    return { isAllowed: !refused, answers: answers(this.session) };
  }
}

Deno.test("a refusal names the scope, with the body that Go's clients read", () => {
  assert.ok(GUARDED.length > 25);
  const hasBody: Record<string, boolean> = {};
  for (const [command, scope] of GUARDED) {
    const client = new Client([entry("ci")], "master");
    assert.deepEqual(client.auth("token of ci"), [""]);
    const { isAllowed, answers: [error, ...bodies] } = client.ask(command);
    assert.equal(isAllowed, false, command);
    const text = `Permission denied: the token does not allow '${scope}'`;
    assert.equal(error, text, command);
    if (command in HAS_BODY) hasBody[command] = bodies.length > 0;
    assert.deepEqual(client.auth("master"), [""]);
    assert.equal(client.ask(command).isAllowed, true, command);
  }
  assert.deepEqual(hasBody, HAS_BODY);
});

Deno.test("expired, foreign, revoked, wrong and empty tokens open nothing", () => {
  const entries = [
    entry("ci", { allow: ["admin"] }),
    entry("old", { allow: ["admin"], expiresMs: 1_000 }),
    entry("revoked", { allow: ["admin"] }),
  ];
  for (
    const token of [
      "token of old",
      "token of another agent",
      "token of revoked",
      "token of ci ",
      digestOf("token of ci").toHex(),
      "ci",
      "",
    ]
  ) {
    const client = new Client(entries);
    client.book.replace(entries.slice(0, 2));
    assert.deepEqual(
      client.auth(token),
      [`Invalid authentication token${
        token === "token of old" ? ": it has expired" : ""
      }`],
      token,
    );
    for (const [command] of GUARDED) {
      assert.deepEqual(client.ask(command).answers, [
        "Authentication required",
      ], command);
    }
    assert.equal(client.session.isAuthenticated, false);
  }
});

Deno.test("a client without a token may do what 'anonymous' allows", () => {
  const client = new Client([
    entry(ANONYMOUS, { allow: ["read"] }),
    entry("ci", { allow: ["event:*"] }),
  ]);
  assert.equal(client.ask("members").isAllowed, true);
  client.session.answer({ error: "" });
  answers(client.session);
  // No body follows this text, as Go's client knows.
  assert.deepEqual(client.ask("list-keys"), {
    isAllowed: false,
    answers: ["Authentication required"],
  });
  assert.deepEqual(client.auth("token of ci"), [""]);
  assert.equal(client.ask("event").isAllowed, true);
  client.session.answer({ error: "" });
  assert.equal(client.ask("members").isAllowed, false);
});

Deno.test("a client loses its permissions when its token expires or is revoked", () => {
  const ci = entry("ci", { allow: ["read", "stream"], expiresMs: 2_000 });
  const ends: Readonly<Record<string, (client: Client) => void>> = {
    "has expired": ({ clock }) => clock.nowMs = 2_000,
    "was revoked": ({ book }) => book.replace([]),
  };
  for (const [text, end] of Object.entries(ends)) {
    const client = new Client([ci]);
    assert.deepEqual(client.auth("token of ci"), [""]);
    assert.equal(client.ask("stream").isAllowed, true);
    client.session.recheckPermissions();
    assert.equal(client.session.isClosed, false);
    end(client);
    const { isAllowed, answers } = client.ask("members");
    assert.equal(isAllowed, false);
    assert.equal(
      answers[0],
      `Permission denied: the token does not allow 'read' any more: it ${text}`,
    );
    client.session.recheckPermissions();
    assert.equal(client.session.isClosed, true);
  }
});

/** A client whose token is revoked while the agent has its request. */
function revokedDuring(command: string): ServerSession {
  const client = new Client([entry("ci", { allow: ["admin"] })]);
  client.auth("token of ci");
  assert.deepEqual(client.ask(command), { isAllowed: true, answers: [] });
  client.book.replace([]);
  return client.session;
}

const REVOKED = /^Permission denied: .* any more: it was revoked$/;

Deno.test("a request whose token is revoked while it waits gets no body", () => {
  for (const command of ["read-events", "why", "doctor", "list-keys"]) {
    const session = revokedDuring(command);
    session.answer({ error: "", body: EMPTY });
    assert.match(answers(session)[0] ?? "", REVOKED, command);
  }
  // A change that was made is reported as such.
  const event = revokedDuring("event");
  event.answer({ error: "" });
  assert.deepEqual(answers(event), [""]);
  const reload = revokedDuring("reload-report");
  reload.answer({ error: "", body: EMPTY });
  assert.deepEqual(answers(reload), ["", "{}"]);
});

Deno.test("a request that has not begun is refused after its token is revoked", () => {
  const session = revokedDuring("event");
  assert.equal(session.refuseIfPermissionLost(), true);
  assert.match(answers(session)[0] ?? "", REVOKED);
  assert.equal(session.wantsBytes, true);
});

Deno.test("the replies to a query end with its token", () => {
  const session = revokedDuring("query");
  session.openQuery();
  session.answer({ error: "" });
  session.recheckPermissions();
  assert.equal(session.isClosed, true);
});

Deno.test("a client with a token cannot guess others without limit", () => {
  const client = new Client([entry("ci", { allow: ["read"] })], "master");
  client.auth("token of ci");
  for (let i = 0; i < 5; i++) client.auth(`guess ${i}`);
  assert.equal(client.wrong, 3);
  assert.equal(client.session.isClosed, true);
});

Deno.test("a stream of the log ends when its token loses 'admin'", () => {
  const client = new Client([entry("ci", { allow: ["admin"] })]);
  const { session, book } = client;
  client.auth("token of ci");
  session.handleBytes(request("monitor", 3, encodeMonitor("INFO")));
  assert.deepEqual(answers(session), [""]);
  session.recheckPermissions();
  assert.equal(session.isClosed, false);
  book.replace([entry("ci", { allow: ["read", "stream"] })]);
  session.recheckPermissions();
  assert.equal(session.isClosed, true);
});

Deno.test("a client that keeps asking without a token is closed", () => {
  const session = shaken({
    knownTokens: { authKey: "master" },
    limits: { ...RPC_LIMITS, unauthenticatedRequestsMax: 3 },
  });
  // The handshake was the first request.
  for (const isClosed of [false, false, true]) {
    session.handleBytes(request("members", 2));
    assert.equal(session.isClosed, isClosed);
  }
});
