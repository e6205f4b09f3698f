import assert from "node:assert/strict";
import { renderJson } from "../../lib/kit/json_writer.ts";
import {
  printRecords,
  timelineLines,
  type TimelineRecord,
} from "../../cmd/timeline.ts";
import {
  isInternalQuery,
  TimelineFormatter,
} from "../../lib/parts/http/ui/event_text.js";
import { MEMBER_QUERIES } from "../../lib/serf/query/member_queries.ts";

const AT = "2026-12-20T12:13:18.046Z";

/** The lines for these records, without their times. */
function timelineOf(
  records: readonly object[],
  showsInternal = false,
): string[] {
  const formatter = new TimelineFormatter();
  return records.flatMap((each) =>
    timelineLines(
      { at: AT, ...each } as TimelineRecord,
      formatter,
      showsInternal,
    )
  ).map((line) => line.slice("2026-12-20 12:13:18Z  ".length));
}

function rolloutQuery(request: unknown): object {
  const payload = JSON.stringify(request);
  return { type: "query", name: "serf-rollout", from: "lb", payload };
}

Deno.test("serf timeline tells changes in words", () => {
  const told = (text: string) =>
    timelineLines({ at: AT, type: "change", text }, new TimelineFormatter())
      .join();
  assert.equal(
    told('token=- from=10.0.0.7:41230 change="event deploy" result=ok'),
    "2026-12-20 12:13:18Z  event deploy, by 10.0.0.7:41230",
  );
  assert.equal(
    told('token=ci from=10.0.0.7:41230 change="keys list" result=refused'),
    "2026-12-20 12:13:18Z  request for the list of keys, by 10.0.0.7:41230 with token ci: refused",
  );
  assert.equal(
    told('token=- from=[::1]:1 change="force-leave n9" result="no member n9"'),
    '2026-12-20 12:13:18Z  force-leave n9, by [::1]:1: "no member n9"',
  );
  assert.equal(
    told("another text"),
    "2026-12-20 12:13:18Z  change: another text",
  );
});

Deno.test("serf timeline says what a change of tags means", () => {
  const update = (tags: object, ...others: object[]) => ({
    type: "member-update",
    members: [{ name: "web1", tags: { role: "web", ...tags } }, ...others],
  });
  assert.deepEqual(
    timelineOf([
      update({ check: "warning:disk" }),
      update({ check: "critical:http+db" }, { name: "web2" }),
      update({ check: "critical:http+db", v: "2" }),
      update({ "check.admin": "critical:ui", v: "2" }),
      update({ drain: "yes", "drain.reason": "new disk", v: "2" }),
      update({}),
      { type: "member-join", members: [{ name: "a" }, { name: "b" }] },
    ]),
    [
      "web1 changed tags; has a warning from its check disk",
      "web1 fails its checks http, db",
      "web2 changed tags",
      "web1 changed tags: v=2",
      "web1 passes its checks http, db; fails its check ui of the service admin",
      "web1 passes its check ui of the service admin; is drained: new disk",
      "web1 is no longer drained; changed tags: no v",
      "a, b joined",
    ],
  );
});

Deno.test("serf timeline lists a check that recovers while another still fails", () => {
  const lastLine = (...values: string[]) =>
    timelineOf(values.map((check) => (
      { type: "member-update", members: [{ name: "a", tags: { check } }] }
    ))).at(-1);
  const cases = [
    [
      "critical:x+y",
      "critical:y",
      "no longer fails its check x; fails its check y",
    ],
    ["critical:x", "warning:x", "has a warning from its check x"],
    [
      "warning:x+y",
      "warning:y",
      "passes its check x; has a warning from its check y",
    ],
    // In these, the tag may only hide x.
    ["warning:x", "critical:y", "fails its check y"],
    ["critical:x", "critical:y+more", "fails its checks y, more"],
  ] as const;
  for (const [before, after, text] of cases) {
    assert.equal(lastLine(before, after), `a ${text}`);
  }
});

Deno.test("serf timeline uses the plural for members with the same change", () => {
  const record = (type: string, tags: object) => ({
    type,
    members: ["a", "b", "c"].map((name) => ({ name, tags })),
  });
  assert.deepEqual(
    timelineOf([
      record("member-join", {}),
      record("member-update", { check: "critical:http" }),
      record("member-update", { check: "warning:http", drain: "yes" }),
      record("member-update", {}),
    ]),
    [
      "a, b, c joined",
      "a, b, c fail their check http",
      "a, b, c have a warning from their check http; are drained",
      "a, b, c pass their check http; are no longer drained",
    ],
  );
});

Deno.test("serf timeline tells a rollout once, without its polls", () => {
  const sender = { id: "r1", by: "c1", name: "deploy" };
  const plan = { name: "deploy", payload: "v42", total: 3, canary: "web1" };
  const begin = { do: "begin", ...sender, plan };
  const end = {
    do: "end",
    ...sender,
    results: [{ node: "web2", state: "failed", ms: 50, text: "no space" }],
    outcome: { ok: 1, total: 3, error: "Stopped, because 1 failed" },
  };
  const results = [{ node: "web1", state: "ok", ms: 2_140 }];
  const again = { ...sender, by: "c2" };
  assert.deepEqual(
    timelineOf([
      begin,
      begin,
      { do: "run", ...sender },
      { do: "hold", ...sender },
      { do: "hold", ...sender, results },
      end,
      end,
      { ...begin, ...again, isResumed: true, retries: true },
      // As a command of an earlier release sends it.
      { do: "end", ...again },
      { do: "abort", by: "c3", name: "deploy" },
      ...[null, 1, { do: "begin" }, { do: "hold", results: [null] }],
    ].map(rolloutQuery)),
    [
      "rollout deploy v42 begins at 3 members, with the canary web1, from lb",
      "web1 succeeded in rollout deploy v42 after 2.1 s",
      "web2 failed in rollout deploy v42 after 50 ms: no space",
      "rollout deploy v42 has ended: 1 of 3 succeeded. Stopped, because 1 failed",
      "rollout deploy v42 is retried, from lb",
      "rollout deploy v42 has ended",
      "rollout deploy is aborted, from lb",
    ],
  );
});

Deno.test("serf timeline counts the results that a rollout has omitted", () => {
  const end = (by: string, omittedResults: unknown) =>
    rolloutQuery({
      do: "end",
      id: "r1",
      by,
      name: "deploy",
      results: [{ node: "web1", state: "ok" }],
      omittedResults,
    });
  const counts = { ok: 1_176, failed: 1, unknown: 2 };
  assert.deepEqual(timelineOf([end("c1", counts), end("c1", counts)]), [
    "web1 succeeded in rollout deploy",
    "1176 more members succeeded in rollout deploy",
    "1 more member failed in rollout deploy",
    "2 more members have no known result in rollout deploy",
    "rollout deploy has ended",
  ]);
  for (const odd of [null, "ok", { ok: "many", failed: 0, running: 3 }]) {
    assert.equal(timelineOf([end("c1", odd)]).length, 2);
  }
});

Deno.test("serf timeline says once who has asked for a rollout", () => {
  const text = 'token=- from=[::1]:1 change="rollout deploy" result=ok';
  assert.deepEqual(timelineOf(Array(3).fill({ type: "change", text })), [
    "rollout deploy, by [::1]:1",
  ]);
});

Deno.test("serf timeline shows internal queries only if asked to", () => {
  const own = { type: "query", name: "serf-mine", from: "lb" };
  const records = [rolloutQuery({ do: "look" }), own];
  assert.deepEqual(timelineOf(records), ["query serf-mine from lb"]);
  assert.deepEqual(timelineOf(records, true), [
    'query serf-rollout from lb {"do":"look"}',
    "query serf-mine from lb",
  ]);
  const names = Object.keys(MEMBER_QUERIES);
  assert.deepEqual(names.filter((name) => !isInternalQuery(name)), []);
});

Deno.test("serf timeline shows a command's own requests only with -internal, or if they fail", () => {
  const change = (what: string, result = "ok"): object => (
    {
      type: "change",
      text: `token=- from=[::1]:1 change="${what}" result=${result}`,
    }
  );
  const records = [
    change("keys habits"),
    change("query serf-checks"),
    change("query serf-checks", "refused"),
    // Only this line names the token that has drained another member.
    change("query serf-drain"),
  ];
  assert.deepEqual(timelineOf(records), [
    "query serf-checks, by [::1]:1: refused",
    "request to begin or end a drain, by [::1]:1",
  ]);
  assert.equal(timelineOf(records, true).length, 4);
});

Deno.test("printRecords() prints each page at once, and always one document", async () => {
  const printed = async (sizes: readonly number[], failure?: Error) => {
    let text = "";
    async function* pages() {
      for (const size of sizes) {
        const before = text;
        yield { records: Array(size).fill('{"type":"start"}'), lost: 1 };
        assert.equal(text !== before, size > 0);
      }
      if (failure) throw failure;
    }
    const code = await printRecords(pages(), {
      out: (part) => void (text += part),
      err() {},
    });
    assert.equal(text, `${renderJson(JSON.parse(text))}\n`);
    return [code, JSON.parse(text)];
  };
  const records = Array(3).fill({ type: "start" });
  assert.deepEqual(await printed([0]), [0, { records: [], lost: 1 }]);
  assert.deepEqual(await printed([0, 2, 1]), [0, { records, lost: 3 }]);
  assert.deepEqual(await printed([3], new Error("closed")), [1, {
    records,
    error: "Error reading events: closed",
  }]);
  await assert.rejects(printed([], new Error("closed")), /closed/);
});
