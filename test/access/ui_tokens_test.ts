/** The token of `serf ui` has its caller's permissions on a real agent, and ends with them. */

import assert from "node:assert/strict";
import { digestOf } from "../../lib/access/token_registry.ts";
import type { MergedSettings } from "../../lib/agent/config/table.ts";
import { uiToken } from "../../lib/rpc/requests.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import { servePort } from "../tools/http_port.ts";

/** An agent with an HTTP port. */
async function start(settings: Partial<MergedSettings> = {}) {
  const ends = new AsyncDisposableStack();
  const agent = ends.use(await TestAgent.start("a", settings));
  const { url } = ends.use(await servePort(agent.agent));
  const ask = (path: string, token?: string, body?: object) =>
    fetch(url + path, {
      method: body ? "POST" : "GET",
      headers: {
        "Content-Type": "application/json",
        ...(token && { Authorization: `Bearer ${token}` }),
      },
      ...(body && { body: JSON.stringify(body) }),
    });
  return {
    agent,
    ask,
    reload: (next: Partial<MergedSettings>) => agent.reload(next),
    async obtain(authKey = ""): Promise<string> {
      using client = await agent.connect(authKey);
      return await client.call(uiToken);
    },
    /** The statuses of a read, and of two events. */
    async statuses(token?: string): Promise<string> {
      const answers = [
        await ask("/v1/tags", token),
        await ask("/v1/events", token, { name: "deploy" }),
        await ask("/v1/events", token, { name: "other" }),
      ];
      for (const { body } of answers) await body?.cancel();
      return answers.map(({ status }) => status).join(" ");
    },
    [Symbol.asyncDispose]: () => ends.disposeAsync(),
  };
}

const ALL = "200 204 204";
const DEPLOYS = "200 204 403";
const READS = "200 401 401";
const ENDED = "401 401 401";

function entry(name: string, token: string, allow: string[], more = {}) {
  return { name, sha256: digestOf(token).toHex(), allow, ...more };
}

function tokens(folder: Folder, ...entries: object[]) {
  return { tokensFile: folder.write("tokens", JSON.stringify(entries)) };
}

Deno.test("both remedies of a refusal work, and the token changes nothing for others", async () => {
  await using a = await start();
  const { detail } = await (await a.ask("/v1/keys")).json();
  assert.match(detail, /needs a token .*serf ui.* http\.trust_local/);
  const token = await a.obtain();
  assert.equal(await a.statuses(token), ALL);
  assert.equal(await a.statuses(), READS);
  using client = await a.agent.connect();
  await client.userEvent("still-open");
  await assert.rejects(a.agent.connect(token), { message: /Invalid/ });
  assert.equal(await a.obtain(), token, "their number does not grow");

  await a.reload({ httpTrustLocal: true });
  assert.deepEqual([await a.statuses(), await a.statuses(token)], [ALL, ALL]);
  await a.reload({});
  assert.equal(await a.statuses(), READS);

  const log = a.agent.lines.join("\n");
  assert.match(log, /token=ui:- .*"event deploy" result=ok/);
  assert.ok(!log.includes(token));

  await using restarted = await start();
  const refusal = await (await restarted.ask("/v1/tags", token)).json();
  assert.equal(refusal.status, 401);
  assert.match(refusal.detail, /run `serf ui` again/);
});

Deno.test("a token from an agent without tokens ends for good when they are turned on", async () => {
  using folder = tempFolder();
  const anonymous = { name: "anonymous", allow: ["admin"] };
  for (const settings of [{ rpcAuth: "secret" }, tokens(folder, anonymous)]) {
    await using a = await start();
    const token = await a.obtain();
    const stream = await a.ask("/v1/events", token);
    await a.reload(settings);
    await stream.text();
    assert.equal(await a.statuses(token), ENDED);
    await a.reload({});
    assert.equal(await a.statuses(token), ENDED);
    assert.equal(await a.statuses(await a.obtain()), ALL);
  }
});

Deno.test("a token has its caller's scopes, and ends with the caller's token", async () => {
  using folder = tempFolder();
  const deploys = ["read", "event:deploy"];
  const [ci, boss] = [entry("ci", "c", deploys), entry("boss", "b", ["admin"])];
  const blind = entry("blind", "n", ["event:deploy"]);
  const anonymous = { name: "anonymous", allow: deploys };
  const first = tokens(folder, ci, boss, blind, anonymous);
  await using a = await start({ ...first, rpcAuth: "master" });
  await assert.rejects(a.obtain("n"), { message: /'read'/ });
  const issued: string[] = [];
  for (const key of ["c", "b", "master", ""]) issued.push(await a.obtain(key));
  const statuses = () => Promise.all(issued.map(a.statuses));
  assert.deepEqual(await statuses(), [DEPLOYS, ALL, ALL, DEPLOYS]);
  assert.equal(await a.statuses(), READS);

  // A name that passes to another token takes nothing with it.
  await a.reload({
    ...tokens(folder, { ...ci, name: "boss" }, { ...boss, name: "ci" }),
    rpcAuth: "another",
  });
  assert.equal(await a.obtain("c"), issued[0]);
  assert.deepEqual(await statuses(), [DEPLOYS, ALL, ENDED, ENDED]);

  await a.reload(tokens(folder, { ...boss, allow: deploys }));
  assert.deepEqual(await statuses(), [ENDED, DEPLOYS, ENDED, ENDED]);

  const expires = "2200-01-01T00:00:00Z";
  await a.reload(tokens(folder, ci, { ...boss, expires }));
  assert.deepEqual(await statuses(), [ENDED, ALL, ENDED, ENDED]);
  const { now } = Date;
  Date.now = () => Date.parse(expires);
  try {
    assert.equal(await a.statuses(issued[1]), ENDED);
  } finally {
    Date.now = now;
  }
});

Deno.test("a refusal does not advise what would not help", async () => {
  await using a = await start({ rpcAuth: "master" });
  const { detail } = await (await a.ask("/v1/keys")).json();
  assert.match(detail, /needs a token that allows keys/);
  assert.doesNotMatch(detail, /trust_local/);
});
