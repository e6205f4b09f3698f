/** What a program prints of members and responses shows what they hold. */

import assert from "node:assert/strict";
import { RpcClient, SerfNode } from "../../lib/mod.ts";
import { FakeRpcPort } from "../tools/command.ts";
import { FakeTarget, member } from "../tools/fake_agent.ts";

const tags = { role: "web" };

Deno.test("JSON.stringify() of a member has its tags", async () => {
  await using node = await SerfNode.start({ bind: "127.0.0.1:0", tags });
  const agent = new FakeTarget({ memberList: [member("a", { tags })] });
  await using port = new FakeRpcPort(agent);
  using client = await RpcClient.connect({ address: port.rpcAddress });
  for (const [first] of [node.members(), await client.members()]) {
    assert.deepEqual(JSON.parse(JSON.stringify(first)).tags, tags);
    assert.deepEqual(first?.tags, new Map([["role", "web"]]));
  }
});

Deno.test("a replacer of JSON.stringify() gets the tags as a map, whatever their names", async () => {
  const names = ["role", "entries", "size", "toJSON", "__proto__"];
  const pairs = names.map((name) => [name, `${name}!`] as const);
  const tags = new Map(pairs);
  await using node = await SerfNode.start({ bind: "127.0.0.1:0", tags });
  const saved = (replace: (map: Map<string, string>) => unknown) =>
    JSON.parse(
      JSON.stringify(node.self, (_, v) => v instanceof Map ? replace(v) : v),
    ).tags;
  assert.deepEqual(new Map(saved((map) => [...map])), tags);
  assert.deepEqual(new Map(saved((map) => Array.from(map.entries()))), tags);
  for (const replace of [Object.fromEntries, (map: unknown) => map]) {
    assert.deepEqual(saved(replace), Object.fromEntries(pairs));
  }
  const { self } = node as unknown as { self: { tags: { toJSON(): object } } };
  assert.deepEqual(self.tags.toJSON(), Object.fromEntries(pairs));
});

Deno.test("console.log() of a response shows its text", async () => {
  await using node = await SerfNode.start({ name: "a", bind: "127.0.0.1:0" });
  node.respondTo("load", () => "0.31");
  const { responses } = await node.query("load").collect();
  assert.match(Deno.inspect(responses), /from: "a",\s+text: "0.31"/);
});
