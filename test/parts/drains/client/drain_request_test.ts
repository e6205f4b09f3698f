import assert from "node:assert/strict";
import {
  type DrainClient,
  setDrain,
} from "../../../../lib/parts/drains/client/drain_request.ts";

Deno.test("setDrain() recognizes an agent that only acknowledges, as HashiCorp's does", async () => {
  async function* replies() {
    yield { kind: "ack", from: "b" } as const;
  }
  const client: DrainClient = {
    query: () => Promise.resolve(replies()),
    stats: () => Promise.resolve(new Map()),
    members: () => Promise.resolve([]),
    changeTags: () => Promise.resolve(),
  };
  await assert.rejects(
    setDrain(client, { node: "b", isDraining: true, reason: "" }),
    { kind: "unsupported", message: "b: its agent does not know this request" },
  );
});
