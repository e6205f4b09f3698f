import assert from "node:assert/strict";
import {
  queryAuditText,
  queryScopes,
} from "../../../lib/access/query_scopes.ts";
import { ROLLOUT } from "../../../lib/parts/query_definitions.ts";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { RolloutStateMachine } from "../../../lib/parts/rollout/state_machine.ts";
import {
  decodeAnswer,
  decodeRequest,
  encodeAnswer,
  encodeMessage,
  type RolloutAnswer,
  type RolloutPlan,
  type RolloutRequest,
} from "../../../lib/parts/rollout/messages.ts";
import { messageSizedGroups } from "../../../lib/parts/rollout/client/stored_state.ts";

const PLAN: RolloutPlan = {
  name: "deploy",
  payload: "v42",
  where: { role: "web" },
  batch: "1/3",
  canary: "",
  maxFailed: 0,
  drainMs: 5_000,
  settleMs: 10_000,
  timeoutMs: 600_000,
};

Deno.test("messages of rollouts survive the way", () => {
  const from = { id: "1a2b3c4d", by: "5e6f7a8b" };
  const requests: RolloutRequest[] = [
    { do: "look" },
    { do: "look", name: "deploy" },
    { do: "run", ...from, name: "deploy" },
    { do: "begin", ...from, plan: PLAN, isResumed: true, retries: false },
    { do: "hold", ...from },
    { do: "drain", ...from },
    { do: "run", ...from },
    { do: "check", nodes: ["web1", "web2"], isDraining: true },
    { do: "note", ...from, notes: { g1: "running" } },
    { do: "recall", id: from.id, nodes: ["g1"] },
    { do: "end", ...from, isCancelled: true },
    { do: "end", ...from, omittedResults: { ok: 900, failed: 2 } },
    { do: "abort", by: from.by, name: "deploy" },
  ];
  for (const request of requests) {
    assert.deepEqual(decodeRequest(encodeMessage(request)), request);
  }
  const answer: RolloutAnswer = {
    id: from.id,
    state: "ok",
    text: "v42 runs",
    ms: 5,
    plan: PLAN,
    begunMs: 1,
    notes: { g1: "failed" },
  };
  assert.deepEqual(decodeAnswer(encodeMessage(answer)), answer);
});

Deno.test("an answer loses the end of its text if it would be too long", () => {
  const state = { id: "1a2b3c4d", state: "ok" } as const;
  const longest = encodeAnswer({ ...state, text: "\x1b".repeat(200) });
  assert.ok(longest.length > 500 && longest.length <= 800);
  for (const key of ["refused", "inability"]) {
    // The reason names another rollout, whose name may be long.
    const cut = encodeAnswer({ ...state, [key]: "x".repeat(2_000) });
    assert.ok(cut.length > 500 && cut.length <= 800);
  }
  const plan = { ...PLAN, payload: "x".repeat(800) };
  const full = { ...state, text: "v42 runs", plan };
  assert.deepEqual(decodeAnswer(encodeAnswer(full)), {
    ...full,
    text: "",
    capability: 1,
  });
});

Deno.test("anything else is no message of a rollout", () => {
  const texts = [
    "",
    "v42 runs\n",
    "null",
    "5",
    "[]",
    "{}",
    '{"do":"run"}',
    '{"do":"run","id":1,"by":"b"}',
    '{"do":"run","id":"a","by":"b","name":1}',
    '{"do":"abort","by":"b"}',
    '{"do":"begin","id":"a","by":"b"}',
    '{"do":"begin","id":"a","by":"b","plan":{"name":"x"}}',
    '{"do":"note","id":"a","by":"b","notes":{"n":"asleep"}}',
    '{"do":"recall","id":"a","nodes":[1]}',
    '{"do":"check","nodes":["n"]}',
    '{"do":"check","nodes":"n","isDraining":true}',
    '{"do":"dance","id":"a","by":"b"}',
    '{"id":"a","state":"asleep"}',
    '{"id":"a","state":"ok","text":5}',
    '{"id":"a","state":"ok","ms":"5"}',
  ];
  for (const text of texts) {
    assert.equal(decodeRequest(utf8Bytes(text)), undefined, text);
    assert.equal(decodeAnswer(utf8Bytes(text)), undefined, text);
  }
});

Deno.test("coordinating a rollout needs the scope of what it runs", () => {
  const from = { id: "1a2b3c4d", by: "5e6f7a8b" };
  const config = { name: "config:app" };
  const cases: [RolloutRequest, scopes: string, change?: string][] = [
    [
      // The name in the plan is the one that runs.
      { do: "begin", ...from, plan: PLAN, name: "other" },
      "rollout:deploy",
      "rollout deploy",
    ],
    [{ do: "run", ...from, name: "deploy" }, "rollout:deploy"],
    [
      { do: "abort", by: from.by, name: "deploy" },
      "rollout:deploy",
      "rollout -abort deploy",
    ],
    // A request without a name needs the scope for all rollouts.
    [{ do: "run", ...from }, "rollout"],
    [{ do: "look" }, "rollout"],
    // A rollout of a config replaces files, as a push does.
    [
      { do: "begin", ...from, plan: { ...PLAN, ...config }, name: "deploy" },
      "rollout:config:app event:config:app",
      "rollout config:app",
    ],
    [{ do: "run", ...from, ...config }, "rollout:config:app event:config:app"],
    [{ do: "look", ...config }, "rollout:config:app"],
  ];
  for (const [request, scopes, change] of cases) {
    const payload = encodeMessage(request);
    assert.equal(queryScopes(ROLLOUT.name, payload).join(" "), scopes);
    assert.equal(queryAuditText(ROLLOUT.name, payload), change);
  }
  const other = utf8Bytes("{}");
  assert.deepEqual(queryScopes(ROLLOUT.name, other), ["rollout"]);
  assert.equal(queryAuditText(ROLLOUT.name, other), "query serf-rollout");
  assert.deepEqual(queryScopes("deploy", other), ["query:deploy"]);
  assert.equal(queryAuditText("deploy", other), "query deploy");
});

Deno.test("a member refuses a request that names another rollout", () => {
  const stateMachine = new RolloutStateMachine({
    inability: () => undefined,
    isStagedPush: ({ name }) => name === "config:app",
  });
  const from = { id: "1a2b3c4d", by: "5e6f7a8b" };
  const ask = (request: Parameters<RolloutStateMachine["handle"]>[0]) =>
    stateMachine.handle(request, 0, 0);
  ask({ do: "begin", ...from, plan: PLAN });
  const refused = "asked for a rollout of other, but 1a2b3c4d is one of deploy";
  const plan = { ...PLAN, name: "other" };
  const theft = { do: "begin", ...from, plan, isResumed: true } as const;
  assert.equal(ask(theft).answer.refused, refused);
  const drain = { do: "drain", ...from, name: "other" } as const;
  assert.equal(ask(drain).answer.refused, refused);
  assert.equal(ask(drain).task, undefined);
  assert.equal(ask({ ...drain, name: "deploy" }).task?.do, "drain");
  ask({ do: "end", ...from });
  // Only a token for the config may continue a push of it.
  const push = { id: "9a9b9c9d", by: from.by };
  const { drainMs: _, ...config } = { ...PLAN, name: "config:app" };
  ask({ do: "begin", ...push, plan: config });
  const run = { do: "run", ...push } as const;
  assert.match(ask(run).answer.refused ?? "", /^named no rollout, but 9a9b/);
  assert.equal(ask(run).task, undefined);
  assert.equal(ask({ ...run, name: "config:app" }).answer.refused, undefined);
});

Deno.test("the notes about a group of members fit into a message, however long the names are", () => {
  for (const length of [2, 45, 200]) {
    const names = Array.from(
      { length: 30 },
      (_, i) => `${i}`.padEnd(length, "x"),
    );
    const groups = [...messageSizedGroups(names)];
    assert.deepEqual(groups.flat(), names);
    for (const group of groups) {
      const notes = Object.fromEntries(group.map((name) => [name, "running"]));
      assert.ok(JSON.stringify(notes).length <= 600, `names of ${length}`);
    }
  }
});
