import assert from "node:assert/strict";
import { HttpClient } from "../../../../lib/api/http_client.ts";
import { FakeTarget, member } from "../../../tools/fake_agent.ts";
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

Deno.test("each action does what its name says", async () => {
  const target: FakeTarget = new FakeTarget({
    memberList: [member("n1"), member("n2", { status: "failed" })],
    statistics: new Map([["agent", new Map([["name", "n1"]])]]),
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
