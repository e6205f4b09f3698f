import assert from "node:assert/strict";
import {
  guardHiddenLookup,
  limitLookups,
  type Lookup,
} from "../../lib/net/lookup.ts";

type Call = PromiseWithResolvers<readonly string[]> & { readonly host: string };

/** A limited resolver that answers when the test says so. */
function resolver(): { readonly calls: Call[]; readonly lookup: Lookup } {
  const calls: Call[] = [];
  const lookup = limitLookups((host) => {
    const call = { host, ...Promise.withResolvers<readonly string[]>() };
    calls.push(call);
    return call.promise;
  });
  return { calls, lookup };
}

Deno.test("a lookup that has lost a packet does not delay the next one", async () => {
  const { calls, lookup } = resolver();
  lookup("db");
  const second = lookup("db");
  calls[1]?.resolve(["10.0.0.1"]);
  assert.deepEqual(await second, ["10.0.0.1"]);
});

Deno.test("a name that hangs leaves room for others, and recovers", async () => {
  const { calls, lookup } = resolver();
  const [first = assert.fail(), ...later] = Array.from(
    { length: 100 },
    () => lookup("db"),
  );
  assert.equal(calls.length, 16);
  lookup("web");
  calls[16]?.resolve([]);
  assert.equal(calls.at(-1)?.host, "web");
  calls[0]?.reject(new Error("timeout"));
  await assert.rejects(first, /timeout/);
  // Those that have waited share a new lookup, and do not get the old failure.
  assert.equal(calls.length, 18);
  calls[17]?.resolve(["10.0.0.1"]);
  assert.deepEqual(await later.at(-1), ["10.0.0.1"]);
});

Deno.test("many names wait in order, but localhost does not", async () => {
  const { calls, lookup } = resolver();
  const found = Array.from({ length: 100 }, (_, i) => lookup(`n${i}`));
  assert.equal(calls.length, 28);
  calls[0]?.resolve([]);
  await found[0];
  lookup("localhost");
  const hosts = calls.slice(28).map(({ host }) => host);
  assert.deepEqual(hosts, ["n28", "localhost"]);
});

Deno.test("those who wait for a slow name get its first answer", async () => {
  const { calls, lookup } = resolver();
  const found = Array.from({ length: 20 }, () => lookup("db"));
  calls[0]?.resolve(["10.0.0.1"]);
  assert.deepEqual(await found.at(-1), ["10.0.0.1"]);
  assert.equal(calls.length, 16);
});

Deno.test("each aborted request delays the next one, also after a lookup has failed", async () => {
  // The system refuses this name without asking a name server.
  const host = "no..host";
  /** Makes a request, and aborts it at once. Returns whether it was sent. */
  const isSent = (): Promise<boolean> => {
    const abort = new AbortController();
    const send = () => Promise.resolve(true);
    const request = guardHiddenLookup(host, abort.signal, send);
    abort.abort();
    return request.catch(() => false);
  };
  for (const round of ["at first", "after the failure"]) {
    const sent = [await isSent(), await isSent()];
    // A request that is not aborted is sent when the lookup has failed.
    const { signal } = new AbortController();
    sent.push(
      await guardHiddenLookup(host, signal, () => Promise.resolve(true)),
    );
    assert.deepEqual(sent, [true, false, true], round);
  }
});
