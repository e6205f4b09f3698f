/** The agent of a load balancer asks real nodes for their addresses. */

import assert from "node:assert/strict";
import { utf8Bytes, utf8Text } from "../../../lib/kit/bytes.ts";
import {
  addressesAnswer,
  MemberAddresses,
} from "../../../lib/parts/plugins/member_addresses.ts";
import { Node } from "../../net/driver_node.ts";
import { testVirtual } from "../../tools/virtual/cluster.ts";

/** A node that gives every query this answer. */
function answering(name: string, answer: string): Node {
  const node: Node = new Node(name, {
    onEvent(event) {
      if (event.type !== "query") return;
      queueMicrotask(() =>
        node.driver.callEngine((engine, nowMs) =>
          engine.respond(event, utf8Bytes(answer), nowMs)
        )
      );
    },
  });
  return node;
}

Deno.test("MemberAddresses gets no address from a silent member, or from a handler's text", async () => {
  await using lb = new Node("lb");
  await using silent = new Node("silent");
  using script = answering("script", "hello");
  for (const each of [silent, script]) await each.join(lb.address);
  await lb.sees("lb alive", "script alive", "silent alive");
  const addresses = new MemberAddresses({ node: lb.driver });
  assert.deepEqual(
    await Promise.all([addresses.ask("silent"), addresses.ask("script")]),
    [[], []],
  );
});

Deno.test("MemberAddresses reads an answer, and uses it for the next question", async () => {
  const addresses = ["10.0.1.2", "2001:DB8:0::2", "nonsense"];
  using web = answering("web", JSON.stringify({ addresses }));
  const source = new MemberAddresses({ node: web.driver });
  const [first, second] = [source.ask("web"), source.ask("web")];
  assert.equal(second, first);
  assert.deepEqual(await first, ["10.0.1.2", "2001:db8::2"]);
});

Deno.test("addressesAnswer() leaves out the addresses that every machine has", () => {
  assert.doesNotMatch(utf8Text(addressesAnswer()), /"(127\.|::1"|fe80:)/);
});

testVirtual(
  "an agent without plug-ins answers with its addresses",
  async (cluster) => {
    const [lb] = await cluster.start(["lb", "web"]);
    const { stdout } = await lb.serf("query", "-node=web", "serf-addresses");
    assert.match(stdout, /'web': {"addresses":\["10\.[\d.]+"\]}/);
  },
);
