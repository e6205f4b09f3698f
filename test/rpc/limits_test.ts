/** Which clients are evicted from the RPC port, and when tokens are compared. */

import assert from "node:assert/strict";
import { fc } from "../properties.ts";
import { concatBytes } from "../../lib/kit/bytes.ts";
import { encodeAuth } from "../tools/rpc/bodies.ts";
import { request, shaken, shown, written } from "./sessions.ts";
import { ClientSlots } from "../../lib/rpc/client_slots.ts";
import { RPC_LIMITS } from "../../lib/rpc/limits.ts";
import { NO_RPC_LIMITS } from "./no_limits.ts";
import { AuthRateLimiter } from "../../lib/rpc/port/auth_rate_limiter.ts";
import { until } from "../tools/until.ts";
import { HeldClock } from "../net/held_clock.ts";

const FEW = {
  clientsMax: 4,
  unauthenticatedMax: 3,
  unauthenticatedPerSourceMax: 2,
};

/** Places newcomers called `SOURCE NUMBER`; who was pushed out by each. */
function allocateAll(
  slots: ClientSlots<string>,
  clients: readonly string[],
): (string | undefined)[] {
  return clients.map((client) => {
    const admission = slots.allocate(client, client.split(" ")[0] as string);
    return admission.kind === "refused" ? "refused" : admission.evicted;
  });
}

Deno.test("ClientSlots evicts the unauthenticated clients of a newcomer's own source first", () => {
  const slots = new ClientSlots<string>(FEW);
  const clients = ["b 1", "a 1", "a 2", "a 3", "a 4"];
  assert.deepEqual(allocateAll(slots, clients), [
    undefined,
    undefined,
    undefined,
    "a 1",
    "a 2",
  ]);
  // A newcomer from elsewhere takes the place of the source with the most.
  assert.deepEqual(allocateAll(slots, ["c 1"]), ["a 3"]);
  assert.deepEqual(slots.all(), ["b 1", "a 4", "c 1"]);
});

Deno.test("ClientSlots never evicts admitted or held clients", () => {
  const slots = new ClientSlots<string>(FEW);
  allocateAll(slots, ["a 1", "a 2"]);
  slots.admit("a 1");
  allocateAll(slots, ["a 3"]);
  slots.hold("a 2");
  assert.deepEqual(allocateAll(slots, ["a 4"]), ["a 3"]);
  slots.hold("a 4");
  assert.deepEqual(allocateAll(slots, ["a 5"]), ["refused"]);
  // One that has waited counts as the newest.
  slots.release("a 2");
  assert.deepEqual(allocateAll(slots, ["a 6"]), ["a 2"]);
  assert.deepEqual([...slots.admitted], ["a 1"]);
  for (const client of slots.all()) slots.admit(client);
  allocateAll(slots, ["b 1"]);
  slots.admit("b 1");
  assert.deepEqual(
    allocateAll(slots, ["c 1"]),
    ["refused"],
    "all are admitted",
  );
});

Deno.test("ClientSlots: 1,030 silent clients leave room for one that is not", () => {
  const slots = new ClientSlots<string>(RPC_LIMITS);
  const silent = Array.from({ length: 1_030 }, (_, i) => `a ${i}`);
  assert.ok(!allocateAll(slots, silent).includes("refused"));
  assert.equal(slots.size, RPC_LIMITS.unauthenticatedPerSourceMax);
  assert.deepEqual(allocateAll(slots, ["b 1"]), [undefined]);
  // From a thousand sources, none of which is over its share.
  const spread = Array.from({ length: 1_030 }, (_, i) => `s${i} 1`);
  assert.ok(!allocateAll(slots, spread).includes("refused"));
  assert.equal(slots.size, RPC_LIMITS.unauthenticatedMax);
});

Deno.test("ClientSlots always keeps its limits", async () => {
  const step = fc.record({
    what: fc.constantFrom("place", "admit", "hold", "release", "remove"),
    client: fc.nat(20),
  });
  await fc.assert(fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
    const slots = new ClientSlots<string>(FEW);
    for (const { what, client: number } of steps) {
      const source = String(number % 3);
      const client = `${source} ${number}`;
      const admitted = [...slots.admitted];
      if (what === "place") {
        if (!slots.all().includes(client)) slots.allocate(client, source);
      } else {
        slots[what as "admit" | "hold" | "release" | "remove"](client);
      }
      assert.ok(slots.size <= FEW.clientsMax);
      const unauthenticatedCount = slots.size - [...slots.admitted].length;
      assert.ok(unauthenticatedCount <= FEW.unauthenticatedMax);
      for (const other of ["0", "1", "2"]) {
        const unauthenticated = slots.all().filter((each) =>
          each.startsWith(other) && ![...slots.admitted].includes(each)
        );
        assert.ok(unauthenticated.length <= FEW.unauthenticatedPerSourceMax);
      }
      for (const each of admitted) {
        if (what !== "remove") assert.ok([...slots.admitted].includes(each));
      }
    }
  }));
});

const SLOW = {
  guessesPerSource: { perSecond: 1, burst: 2 },
  guesses: { perSecond: 2, burst: 3 },
  waitingTokensPerSourceMax: 2,
};

/** Lets clients called `SOURCE NUMBER` wait, and remembers whose token was compared. */
class Line {
  readonly turns = new AuthRateLimiter(SLOW);
  readonly compared: string[] = [];
  readonly wrong: string[] = [];
  readonly #clients = new Map<string, object>();

  wait(client: string): boolean {
    const key = {};
    this.#clients.set(client, key);
    const source = client.split(" ")[0] as string;
    return this.turns.wait(key, source, () => {
      this.compared.push(client);
      if (this.wrong.includes(client)) this.turns.onWrong(source);
    });
  }

  forget(client: string): void {
    this.turns.forget(this.#clients.get(client) as object);
  }
}

Deno.test("AuthRateLimiter lets a source guess as fast as its budget fills", async () => {
  using clock = new HeldClock();
  const line = new Line();
  line.turns.onWrong("a");
  line.turns.onWrong("a");
  assert.equal(line.turns.mayAuthenticate("a"), false);
  assert.equal(line.turns.mayAuthenticate("b"), true);
  assert.equal(line.wait("a 1"), true);
  assert.equal(line.wait("a 2"), true);
  assert.equal(line.wait("a 3"), false);
  assert.equal(line.turns.mayAuthenticate("b"), false, "nobody overtakes");
  assert.equal(line.wait("b 1"), true);
  assert.deepEqual(line.compared, ["b 1"], "another source is not held up");
  clock.pass(1_000);
  // The first one is right, and costs nothing.
  await until("their turn", () => line.compared.length === 3);
  assert.deepEqual(line.compared, ["b 1", "a 1", "a 2"]);
  assert.equal(line.turns.mayAuthenticate("a"), true);
});

Deno.test("AuthRateLimiter limits the guesses of all sources together", async () => {
  using clock = new HeldClock();
  const line = new Line();
  for (const source of ["a", "b", "c"]) line.turns.onWrong(source);
  assert.equal(line.turns.mayAuthenticate("d"), false);
  line.wrong.push("d 1");
  line.wait("d 1");
  line.wait("e 1");
  assert.deepEqual(line.compared, []);
  clock.pass(500);
  await until("its turn", () => line.compared.length > 0);
  assert.deepEqual(line.compared, ["d 1"]);
  line.forget("e 1");
  clock.pass(500);
  assert.equal(line.turns.mayAuthenticate("e"), true);
});

Deno.test("AuthRateLimiter: with the defaults, a correct token waits for seconds, not minutes", () => {
  const { guessesPerSource, guesses } = RPC_LIMITS;
  const { waitingTokensPerSourceMax, unauthenticatedMax } = RPC_LIMITS;
  const longestMs = 1_000 * Math.max(
    waitingTokensPerSourceMax / guessesPerSource.perSecond,
    unauthenticatedMax / guesses.perSecond,
  );
  assert.ok(longestMs < RPC_LIMITS.authTimeoutMs / 3);
});

Deno.test("ServerSession holds a token until its turn, and processes nothing after it", () => {
  let isOpen = false;
  let wrong = 0;
  const session = shaken({
    knownTokens: { authKey: "s3cret" },
    guard: { mayAuthenticate: () => isOpen, onWrong: () => wrong++ },
  });
  session.handleBytes(concatBytes([
    request("auth", 2, encodeAuth("no")),
    request("auth", 3, encodeAuth("s3cret")),
    request("stats", 4),
  ]));
  assert.equal(session.wantsBytes, false);
  assert.deepEqual(session.drain(), [{ kind: "delayAuth" }]);
  session.compareToken();
  assert.equal(wrong, 1);
  assert.deepEqual(session.drain().map(({ kind }) => kind), [
    "log",
    "delayAuth",
  ]);
  isOpen = true;
  session.compareToken();
  assert.ok(session.isAuthenticated);
  assert.equal(session.drain().at(-1)?.kind, "request");
  session.compareToken();
  assert.ok(!session.isClosed, "nothing is held any more");
});

Deno.test("ServerSession closes after it refuses a held token, even a correct one", () => {
  const guard = { mayAuthenticate: () => false, onWrong: () => {} };
  const session = shaken({ knownTokens: { authKey: "s3cret" }, guard });
  session.handleBytes(request("auth", 2, encodeAuth("s3cret")));
  session.refuseToken();
  assert.deepEqual(written(session).map(shown), [
    "2 Too many wrong tokens from this address",
  ]);
  assert.ok(session.isClosed);
  assert.ok(!session.isAuthenticated);
});

Deno.test("ServerSession without limits lets unauthenticated clients try forever, like HashiCorp's Serf", () => {
  const known = { authKey: "s3cret" };
  const session = shaken({ knownTokens: known, limits: NO_RPC_LIMITS });
  for (let i = 0; i < 1_000; i++) {
    session.handleBytes(request("auth", i, encodeAuth(`${i}`)));
    session.handleBytes(request("stats", i));
  }
  assert.ok(!session.isClosed);
});

Deno.test("ServerSession limits the bytes that it keeps after a held token", () => {
  const guard = { mayAuthenticate: () => false, onWrong: () => {} };
  const begin = () => {
    const session = shaken({ knownTokens: { authKey: "k" }, guard });
    session.handleBytes(request("auth", 2, encodeAuth("k")));
    assert.ok(session.isAuthDelayed);
    return session;
  };
  const greedy = begin();
  for (let i = 0; i < 5; i++) greedy.handleBytes(new Uint8Array(4_000));
  assert.ok(greedy.isClosed);
  const patient = begin();
  patient.handleBytes(request("stats", 3));
  patient.compareToken();
  assert.equal(patient.drain().at(-1)?.kind, "request");
  const gone = begin();
  gone.handleEnd();
  assert.ok(gone.isClosed);
});
