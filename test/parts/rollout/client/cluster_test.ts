import assert from "node:assert/strict";
import type { RpcClient } from "../../../../lib/api/rpc_client.ts";
import type { QuerySendOptions } from "../../../../lib/parts/query_members.ts";
import { ClientCluster } from "../../../../lib/parts/rollout/client/cluster.ts";

Deno.test("the wait for answers grows only while a member does not even send an ack", async () => {
  const timeouts: number[] = [];
  const ack = { kind: "ack", from: "a" };
  const payload = new TextEncoder().encode('{"id":"","state":"ok"}');
  const replies = [
    [],
    [],
    [],
    [ack],
    [],
    [{
      kind: "response",
      from: "a",
      payload,
    }],
    [],
  ];
  const query = (_: string, { timeoutMs }: QuerySendOptions) =>
    Promise.resolve(replies[timeouts.push(timeoutMs / 1_000) - 1]);
  const cluster = new ClientCluster({ query } as unknown as RpcClient, "");
  for (const _ of replies) {
    await cluster.ask({ do: "look" }, { targets: ["a"] });
  }
  assert.deepEqual(timeouts, [2, 4, 8, 8, 2, 4, 2]);
});
