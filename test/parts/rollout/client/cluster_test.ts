import assert from "node:assert/strict";
import type { RpcClient } from "../../../../lib/api/rpc_client.ts";
import type { QuerySendOptions } from "../../../../lib/parts/query_members.ts";
import { ClientCluster } from "../../../../lib/parts/rollout/client/cluster.ts";

Deno.test("the wait for answers grows for a member that has missed it, even if it sends acks", async () => {
  const timeouts: number[] = [];
  const payload = new TextEncoder().encode('{"id":"","state":"ok"}');
  const query = (_: string, { timeoutMs, nodes = [] }: QuerySendOptions) => {
    timeouts.push(timeoutMs / 1_000);
    return Promise.resolve(
      nodes.map((from) =>
        from === "quick" || timeoutMs > 4_000
          ? { kind: "response", from, payload }
          : { kind: "ack", from }
      ),
    );
  };
  const cluster = new ClientCluster({ query } as unknown as RpcClient, "");
  for (const node of ["slow", "slow", "slow", "quick", "slow"]) {
    await cluster.ask({ do: "look" }, { targets: [node] });
  }
  assert.deepEqual(timeouts, [2, 4, 8, 2, 8]);
});
