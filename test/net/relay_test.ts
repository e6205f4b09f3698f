import assert from "node:assert/strict";
import { relayed } from "../../lib/net/relay.ts";
import { connectTcp } from "../../lib/platform/mod.ts";

Deno.test("relayed() closes the connection if it is aborted while it sets up the relay", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const limit = new AbortController();
  const outer = await connectTcp(listener.addr, limit.signal);
  using server = await listener.accept();
  const result = relayed(outer, limit.signal);
  limit.abort();
  await assert.rejects(result, { name: "AbortError" });
  assert.equal(await server.read(new Uint8Array(1)), null);
});
