/** A plain query that `query_size_limit` allows, but no gossip packet carries, is refused. */

import assert from "node:assert/strict";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { servePort } from "../tools/http_port.ts";
import { Nodes } from "./serf_nodes.ts";

const REFUSAL =
  /query exceeds limit of 13\d\d bytes, the size of a gossip packet/;
const settings = { queryBytesMax: 4_096 };
const payload = "x".repeat(2_000);
const WEB = { tags: { role: "web" } };

// The second filter needs the compiler for expressions, which an agent loads on demand.
for (const role of ["web", "w[a-e]+b"]) {
  Deno.test(`the RPC port refuses an oversized query for role=${role}`, async () => {
    await using a = await TestAgent.start("a", settings);
    await using nodes = new Nodes();
    const b = await nodes.start("b", WEB);
    await serf(["join", b.address], { agent: a });
    const args = ["query", `-tag=role=${role}`, "load", payload];
    const { code, stdout } = await serf(args, { agent: a });
    assert.match(stdout, REFUSAL);
    assert.equal(code, 1);
  });

  Deno.test(`the HTTP port refuses an oversized query for role=${role}`, async () => {
    await using a = await TestAgent.start("a", {
      ...settings,
      httpTrustLocal: true,
    });
    await using port = await servePort(a.agent);
    await using nodes = new Nodes();
    const b = await nodes.start("b", WEB);
    await serf(["join", b.address], { agent: a });
    const response = await fetch(`${port.url}/v1/queries`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ name: "load", payload, tags: { role } }),
    });
    assert.match(await response.text(), REFUSAL);
    assert.equal(response.status, 400);
  });

  Deno.test(`SerfNode refuses an oversized query for role=${role}`, async () => {
    await using nodes = new Nodes();
    const a = await nodes.start("a", { settings });
    await a.join((await nodes.start("b", WEB)).address);
    assert.throws(() => a.query("load", { payload, tags: { role } }), {
      name: "RangeError",
      message: REFUSAL,
    });
  });
}
