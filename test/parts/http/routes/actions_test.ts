import assert from "node:assert/strict";
import { HttpClient } from "../../../../lib/api/http_client.ts";
import type { AnyCall } from "../../../../lib/parts/http/endpoint.ts";
import { changeDrain } from "../../../../lib/parts/http/member_actions.ts";
import { BALANCERS_MS } from "../../../../lib/parts/drains/client/verdict.ts";
import {
  checkAnswer,
  encodeMessage,
} from "../../../../lib/parts/rollout/messages.ts";
import { TestAgent } from "../../../agent/test_agent.ts";
import { FakeTarget, member } from "../../../tools/fake_agent.ts";
import { HeldTime } from "../../../tools/held_time.ts";
import { servePort } from "../../../tools/http_port.ts";

Deno.test("the offers name the missing scopes, and only those who may act cause queries", async () => {
  const target = new FakeTarget({ memberList: [member("n1"), member("n2")] });
  await using port = await servePort(target);
  using client = new HttpClient({ address: port.url });
  const [drain, all] = ["query:serf-drain", "n2/actions?all=true"];
  const cases = [
    ["-", "read", "force-leave", "n1/actions", "tags:drain, local only"],
    ["-", "read", "read", all, drain],
    ["ci", `read ${drain}`, "force-leave", "n2/actions", ""],
    ["-", `read ${drain} force-leave`, "force-leave", all, "asked"],
  ] as const;
  for (const [name, scopes, localScopes, path, expected] of cases) {
    target.access.identify = (_, from) => {
      const allowed = (from.endsWith(":0") ? localScopes : scopes).split(" ");
      const permissions = { allows: (one: string) => allowed.includes(one) };
      return Promise.resolve({ name, from, isLocal: false, permissions });
    };
    const { actions, local_only } = await client.request<
      { actions: { missing_rights: string[] }[]; local_only: boolean }
    >("GET", `/v1/members/${path}`);
    const facts = [
      ...actions.flatMap((each) => each.missing_rights),
      local_only && "local only",
      target.calls.length > 0 && "asked",
    ];
    assert.equal(facts.filter(Boolean).join(", "), expected);
  }
});

/** Answers the queries for load balancers as agents without plug-ins do. */
const onQuery: FakeTarget["onQuery"] = ({ filterNodes }, listener) => {
  const payload = encodeMessage(
    checkAnswer({ plugins: "none", hasLists: false, balancers: 0 }),
  );
  for (const from of filterNodes) {
    listener.onReply({ kind: "response", from, payload });
  }
  listener.onDone();
};

Deno.test("each action does what its name says", async () => {
  const target: FakeTarget = new FakeTarget({
    memberList: [member("n1"), member("n2", { status: "failed" })],
    statistics: new Map([["agent", new Map([["name", "n1"]])]]),
    onQuery,
    changeTags({ set }) {
      target.memberList[0] = member("n1", { tags: Object.fromEntries(set) });
      return Promise.resolve();
    },
    forceLeave: () => Promise.resolve(void target.memberList.pop()),
  });
  await using port = await servePort(target);
  using client = new HttpClient({ address: port.url });
  const tagsAfter = async (name: string, action: string, reason?: string) => {
    const body = { action, reason };
    await client.request("POST", `/v1/members/${name}/actions`, body);
    return target.memberList.map(({ tags }) => [...tags.values()].join());
  };
  await assert.rejects(tagsAfter("n1", "undo", "why"), { status: 400 });
  await assert.rejects(tagsAfter("n1", "drain", "a\nb"), { status: 400 });
  assert.deepEqual(await tagsAfter("n1", "drain", "disk"), ["yes,disk", ""]);
  assert.deepEqual(await tagsAfter("n1", "undo"), ["", ""]);
  assert.deepEqual(await tagsAfter("n2", "forget"), [""]);
});

Deno.test("only a warning that the caller has not accepted stops an action", async () => {
  const web = { role: "web", port: "80" };
  const target: FakeTarget = new FakeTarget({
    memberList: [
      member("n1", { tags: web }),
      member("n2", { status: "failed" }),
    ],
    statistics: new Map([["agent", new Map([["name", "n1"]])]]),
    onQuery,
    changeTags({ set }) {
      const tags = { ...web, ...Object.fromEntries(set) };
      target.memberList[0] = member("n1", { tags });
      return Promise.resolve();
    },
    forceLeave: () => Promise.resolve(void target.memberList.pop()),
  });
  await using port = await servePort(target);
  const post = async (name: string, action: string, accepted?: string[]) => {
    const answer = await fetch(`${port.url}/v1/members/${name}/actions`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ action, accepted_warnings: accepted }),
    });
    const { warnings } = await answer.json();
    const { memberList } = target;
    const isDrained = memberList[0]?.tags.has("drain");
    return { warnings, facts: [answer.status, isDrained, memberList.length] };
  };
  const { warnings, facts } = await post("n1", "drain", []);
  assert.deepEqual(facts, [409, false, 2]);
  assert.match(warnings.join(), /is the last server.*load balancer at n2/);
  const stopped = await post("n1", "drain", warnings.slice(0, 1));
  assert.deepEqual(stopped.facts, [409, false, 2]);
  assert.deepEqual((await post("n1", "drain", warnings)).facts, [200, true, 2]);
  assert.deepEqual((await post("n1", "undo")).facts, [200, false, 2]);
  const unasked = await post("n1", "drain");
  assert.deepEqual(unasked.facts, [409, false, 2]);
  const forced = await post("n1", "drain", unasked.warnings);
  assert.deepEqual(forced.facts, [200, true, 2]);
  assert.match(forced.warnings[0], /was the last server/);

  const kept = await post("n2", "forget", []);
  assert.deepEqual(kept.facts, [409, true, 2]);
  const forgotten = await post("n2", "forget", kept.warnings);
  assert.deepEqual(forgotten.facts, [200, true, 1]);
});

Deno.test("a drain fails if a load balancer does not apply it", async () => {
  using time = new HeldTime();
  const target: FakeTarget = new FakeTarget({
    memberList: [member("n1")],
    statistics: new Map([["agent", new Map([["name", "n1"]])]]),
    changeTags({ set }) {
      target.memberList[0] = member("n1", { tags: Object.fromEntries(set) });
      return Promise.resolve();
    },
    onQuery(_, listener) {
      const payload = encodeMessage(
        checkAnswer({ plugins: "late", hasLists: true, balancers: 0 }),
      );
      if (target.memberList[0]?.tags.has("drain")) time.pass(BALANCERS_MS);
      listener.onReply({ kind: "response", from: "n1", payload });
    },
  });
  const permissions = { allows: () => true };
  const ask: AnyCall["ask"] = ({ command }, args, more) => {
    const handler = target.commands.get(command)?.name as "stats";
    return Promise.resolve(
      target.rpcHandlers[handler](
        args as never,
        { permissions, ...more } as never,
      ) as never,
    );
  };
  const order = { node: "n1", isDraining: true, reason: "" };
  await assert.rejects(
    changeDrain(target, { ask }, order, undefined, () => {}),
    { status: 502, message: /^n1 is drained, but after 1m.*has not applied/ },
  );
});

Deno.test("a drain that would not last is a warning, which the caller must accept", async () => {
  await using a = await TestAgent.start("a", { httpTrustLocal: true });
  await using port = await servePort(a.agent);
  const drain = async (accepted: readonly string[]) => {
    const answer = await fetch(`${port.url}/v1/members/a/actions`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ action: "drain", accepted_warnings: accepted }),
    });
    const isDrained = a.agent.node.engine.localMember().tags.has("drain");
    return { ...await answer.json(), facts: [answer.status, isDrained] };
  };
  const refused = await drain([]);
  assert.deepEqual(refused.facts, [409, false]);
  assert.match(refused.warnings.join(), /has no snapshot_path/);
  const accepted = await drain(refused.warnings);
  assert.deepEqual(accepted.facts, [200, true]);
  assert.match(accepted.text, /until its agent stops/);
});
