import assert from "node:assert/strict";
import {
  checkResuming,
  describeHandlers,
  type EventHandler,
  type HandlerEntry,
  type HandlerObject,
  parseHandler,
} from "../../../lib/parts/handlers/spec.ts";

/** The handler as `type:name,...` and its script. */
function read(entry: HandlerEntry): [string, string] {
  const { filters, script } = parseHandler(entry);
  return [filters.map(({ type, name }) => `${type}:${name}`).join(), script];
}

Deno.test("parseHandler() suggests the filter that was meant", () => {
  const table: [string, string][] = [
    ["member-joined", 'did you mean "member-join"?'],
    ["usr:deploy", 'did you mean "user:deploy"?'],
    ["deploy", 'did you mean "user:deploy" or "query:deploy"?'],
  ];
  for (const [filter, hint] of table) {
    assert.throws(() => parseHandler(`${filter}=true`), { hint });
  }
});

Deno.test("parseHandler() splits a text at its first `=`", () => {
  const table: [string, [string, string]][] = [
    ["script.sh", ["*:", "script.sh"]],
    ["script.sh a b", ["*:", "script.sh a b"]],
    ["=script.sh", ["*:", "script.sh"]],
    ["*=X=1 cmd", ["*:", "X=1 cmd"]],
    ["user=", ["user:", ""]],
    ["", ["*:", ""]],
    ["user=a=b", ["user:", "a=b"]],
    ["user:=x", ["user:", "x"]],
    ["user:deploy=x", ["user:deploy", "x"]],
    ["query:load: 1=x", ["query:load: 1", "x"]],
    ["user: deploy=x", ["user: deploy", "x"]],
    ["member-join,member-reap=x", ["member-join:,member-reap:", "x"]],
    ["*,user=x", ["*:,user:", "x"]],
  ];
  for (const [text, expected] of table) {
    assert.deepEqual(read(text), expected, text);
    assert.equal(parseHandler(text).own, undefined);
  }
});

Deno.test("parseHandler() names the unknown event", () => {
  const table: [string, string][] = [
    ["foo=bar.sh", "Event 'foo' invoking 'bar.sh'"],
    ["member-join,boo=bar.sh", "Event 'boo' invoking 'bar.sh'"],
    ["user, query=bar.sh", "Event ' query' invoking 'bar.sh'"],
    ["user,,query=bar.sh", "Event '' invoking 'bar.sh'"],
    ["X=1 cmd", "Event 'X' invoking '1 cmd'"],
    ["member-join:n1=x", "Event 'member-join:n1' invoking 'x'"],
  ];
  for (const [text, expected] of table) {
    assert.throws(() => parseHandler(text), {
      name: "HandlerSpecError",
      message: `Invalid event script: ${expected}`,
    });
  }
});

Deno.test("parseHandler() reads objects, whose scripts may contain anything", () => {
  assert.deepEqual(read({ script: "X=1 cmd" }), ["*:", "X=1 cmd"]);
  assert.deepEqual(read({ filter: "user:a,query", script: "x" }), [
    "user:a,query:",
    "x",
  ]);
  assert.equal(parseHandler({ filter: "user", script: "x" }).own, undefined);
  const own = { concurrency: 1, onFull: "wait" };
  const options: [Partial<HandlerObject>, object][] = [
    [{ timeout: "1m30s" }, { ...own, timeoutMs: 90_000 }],
    [{ concurrency: 64 }, { ...own, concurrency: 64 }],
    [{ on_full: "drop-oldest" }, { ...own, onFull: "drop-oldest" }],
    // Said to be the default, but said: it is out of the common order.
    [{ concurrency: 1 }, own],
  ];
  for (const [option, expected] of options) {
    assert.deepEqual(parseHandler({ script: "x", ...option }).own, expected);
  }
});

Deno.test("parseHandler() names the field that is wrong", () => {
  const table: [HandlerEntry, string][] = [
    [
      { script: "x", timeout: "30" },
      `'timeout' must be a time with its unit, such as "30s", got "30"`,
    ],
    ...["0s", "-1s", "597h"].map((timeout): [HandlerEntry, string] => [
      { script: "x", timeout },
      `'timeout' must be over 0s and at most 596h, got "${timeout}"`,
    ]),
    ...[0, 65].map((concurrency): [HandlerEntry, string] => [
      { script: "x", concurrency },
      "'concurrency' must be a whole number from 1 to 64, " +
      `got ${concurrency}`,
    ]),
    [
      { script: "x", on_full: "block" },
      "'on_full' must be one of wait, drop, drop-oldest, got \"block\"",
    ],
  ];
  for (const [entry, problem] of table) {
    assert.throws(() => parseHandler(entry), {
      name: "HandlerSpecError",
      message: `Invalid event handler: ${problem}`,
    });
  }
  assert.throws(() => parseHandler({ filter: "foo", script: "x" }), {
    message: "Invalid event script: Event 'foo' invoking 'x'",
  });
});

Deno.test("describeHandlers() shows the last of several handlers with the same key", () => {
  const handlers = ["a", "user:x,query=b", "user=c", "*=d"].map(parseHandler);
  assert.deepEqual(
    [...describeHandlers(handlers)].sort(),
    [["*:", "d"], ["query:", "b"], ["user:", "c"], ["user:x", "b"]],
  );
});

Deno.test("parseHandler() takes a name for handlers that resume", () => {
  const resume = "deploys";
  assert.deepEqual(parseHandler({ filter: "user", script: "x", resume }).own, {
    concurrency: 1,
    onFull: "wait",
    resume,
  });
  const table: [Partial<HandlerObject>, RegExp][] = [
    [{ resume: "" }, /'resume' must be a name .* got ""/],
    [{ resume: "../x" }, /'resume' must be a name/],
    [{ concurrency: 2 }, /cannot be combined with 'concurrency'/],
    [{ on_full: "drop" }, /cannot be combined with .*'on_full'/],
    [{ filter: "" }, /needs a 'filter' without queries/],
    [{ filter: "user,query:load" }, /needs a 'filter' without queries/],
  ];
  for (const [change, message] of table) {
    assert.throws(
      () => parseHandler({ filter: "user", script: "x", resume, ...change }),
      { name: "HandlerSpecError", message },
    );
  }
});

Deno.test("checkResuming() wants an event log, and different names", () => {
  const [a, b] = ["a", "b"].map((resume) =>
    parseHandler({ filter: "user", script: "x", resume })
  ) as [EventHandler, EventHandler];
  checkResuming(parseHandler("x"), [], false);
  checkResuming(a, [b], true);
  assert.throws(() => checkResuming(a, [], false), /needs an event log/);
  assert.throws(() => checkResuming(a, [a], true), /has the name "a" twice/);
});
