/** What callers may do as time passes and settings change, without an agent. */

import assert from "node:assert/strict";
import { AgentAccess } from "../../lib/access/access.ts";
import { digestOf } from "../../lib/access/token_registry.ts";
import { RPC_LIMITS } from "../../lib/rpc/limits.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import { RPC_METRICS } from "../../lib/net/metrics.ts";
import { HeldTimers } from "../agent/held_timers.ts";
import { recordedLog } from "../agent/test_agent.ts";
import { tempFolder } from "../tools/folder.ts";

const [NEAR, FAR] = ["127.0.0.1:5", "10.0.0.1:5"];
const OPEN = { rpcAuth: "", tokensFile: "" };

/** @returns the refusal, or which of three scopes the caller has now */
async function callerOf(
  access: AgentAccess,
  from: string,
  token?: string,
): Promise<() => string> {
  const caller = await access.identify(token, from);
  if ("refused" in caller) return () => caller.refused;
  const scopes = ["read", "stream", "leave"] as const;
  return () => scopes.filter(caller.permissions.allows).join() || "none";
}

Deno.test("callers lose their permissions at a reload, and at each expiry by the wall clock", async () => {
  using timers = new HeldTimers(1_000);
  using ends = new DisposableStack();
  const { now } = Date;
  ends.defer(() => Date.now = now);
  const years = ["2020", "2030", "2040"];
  using folder = tempFolder({
    tokens: JSON.stringify([
      ...years.map((name) => ({
        name,
        sha256: digestOf(name).toHex(),
        allow: ["leave"],
        expires: `${name}-01-01T00:00:00Z`,
      })),
      { name: "anonymous", allow: ["read"] },
    ]),
  });
  const access = await AgentAccess.open(OPEN, recordedLog().log, new Metrics());
  ends.defer(() => access.close());
  let reviews = 0;
  access.subscribe(() => reviews++);
  access.subscribe(() => assert.fail("it has unsubscribed"))();
  const peers = [NEAR, "unix:///serf.sock", FAR, `proxy:${NEAR}`];
  const callers = await Promise.all(peers.map((at) => callerOf(access, at)));
  const stateIn = (year: string) => {
    Date.now = () => Date.parse(year);
    timers.fire();
    return `${reviews}: ${callers.map((scopes) => scopes()).join(" ")}`;
  };
  const [reads, all] = ["read,stream", "read,stream,leave"];
  assert.equal(stateIn("2025"), `0: ${reads} ${all} ${reads} ${reads}`);
  const reload = async () =>
    (await access.read({ ...OPEN, tokensFile: folder.at("tokens") }))();
  assert.deepEqual([await reload(), await reload()], [true, false]);
  callers.length = 0;
  for (const token of years) callers.push(await callerOf(access, FAR, token));
  assert.equal(stateIn("2029"), "2: expired leave leave");
  assert.equal(stateIn("2030"), "3: expired none leave");
  assert.equal(stateIn("2041"), "4: expired none none");
  // The clock was wrong.
  assert.equal(stateIn("2039"), "4: expired none leave");
  assert.equal(stateIn("2040"), "5: expired none none");
  assert.equal((await callerOf(access, FAR))(), "read");
  access.close();
  stateIn("2039");
  assert.match(stateIn("2040"), /^5:/);
});

Deno.test("changes and wrong tokens are logged and counted, and guesses must wait", async () => {
  const [metrics, { log, lines }] = [new Metrics(), recordedLog()];
  const settings = { ...OPEN, rpcAuth: "master" };
  const access = await AgentAccess.open(settings, log, metrics, {
    ...RPC_LIMITS,
    guessesPerSource: { perSecond: 0, burst: 1 },
    waitingTokensPerSourceMax: 1,
  });
  const author = { name: "ci", from: FAR };
  access.audit(author, "leave", "ok");
  access.audit(author, "leave", "not\nnow");
  access.refuse(author, "leave");
  assert.equal((await callerOf(access, FAR, "guess"))(), "wrong");
  const waiting = callerOf(access, `proxy:${FAR}`, "master");
  assert.equal((await callerOf(access, FAR, "master"))(), "busy");
  assert.equal((await callerOf(access, NEAR, "master"))(), "read,stream,leave");
  assert.equal(await Promise.race([waiting, "waits"]), "waits");
  access.close();
  const { changes, denials, wrongTokens: wrong } = metrics.of(RPC_METRICS);
  assert.deepEqual([changes.value, denials.value, wrong.value], [2, 1, 1]);
  assert.match(lines.join(), /=ok,.*="not\\nnow",.*=refused,.*Wrong/);
});

Deno.test("only a socket and http.trust_local give more than reading without a token", async () => {
  using folder = tempFolder({
    tokens: JSON.stringify([{ name: "anonymous", allow: ["read", "leave"] }]),
  });
  const access = await AgentAccess.open(OPEN, recordedLog().log, new Metrics());
  const socket = "unix:///serf.sock";
  const peers = [
    socket,
    NEAR,
    "[::1]:5",
    FAR,
    `proxy:${NEAR}`,
    `proxy:${socket}`,
  ];
  const callers = await Promise.all(peers.map((at) => callerOf(access, at)));
  const mayLeave = async (more: object) => {
    (await access.read({ ...OPEN, ...more }))();
    return peers.filter((_, i) => callers[i]?.().includes("leave"));
  };
  const tokensFile = folder.at("tokens");
  for (const tokens of [{}, { tokensFile }]) {
    const trusting = { ...tokens, httpTrustLocal: true };
    assert.deepEqual(await mayLeave(trusting), peers.slice(0, 3));
    assert.deepEqual(await mayLeave(tokens), [socket]);
  }
  assert.equal(callers[1]?.(), "read");
  assert.deepEqual(await mayLeave({ rpcAuth: "x", httpTrustLocal: true }), []);
  access.close();
});
