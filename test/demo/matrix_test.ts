import assert from "node:assert/strict";
import {
  type Observer,
  renderChanges,
  renderMatrix,
} from "../../demo/matrix.ts";

function observer(
  name: string,
  view: Record<string, string> | undefined,
  pid: number | undefined = 77,
): Observer {
  return {
    name,
    rpcAddress: "127.0.0.1:7373",
    pid,
    view: view && new Map(Object.entries(view)),
  };
}

Deno.test("renderMatrix() shows who sees whom, in words", () => {
  const observers = [
    observer("n1", { n1: "alive", n2: "failed" }),
    { ...observer("n2", undefined), pid: undefined },
  ];
  assert.equal(
    renderMatrix(observers),
    [
      "seen by  n1     n2",
      "n1       alive  failed  rpc 127.0.0.1:7373  pid 77",
      "n2                      down",
    ].join("\n"),
  );
});

Deno.test("renderMatrix() counts the members of a large cluster", () => {
  const names = Array.from({ length: 9 }, (_, i) => `n${i + 1}`);
  const view = { n1: "alive", n2: "failed", n3: "left", n4: "alive" };
  const lines = renderMatrix(names.map((name) => observer(name, view)))
    .split("\n");
  assert.deepEqual(lines.slice(0, 2), [
    "seen by  alive  leaving  left  failed",
    "n1       2      0        1     1       rpc 127.0.0.1:7373  pid 77",
  ]);
  assert.equal(lines.length, 10);
});

Deno.test("renderChanges() counts many agents instead of naming them", () => {
  const names = Array.from({ length: 100 }, (_, i) => `n${i + 1}`);
  const calm = Object.fromEntries(names.map((name) => [name, "alive"]));
  const before = names.map((name) => observer(name, calm));
  assert.deepEqual(renderChanges([], before), [
    "100 agents see 100 members alive",
  ]);
  const after = names.map((name) =>
    observer(name, name === "n2" ? undefined : { ...calm, n2: "failed" })
  );
  assert.deepEqual(renderChanges(before, after), [
    "99 agents see n2 failed",
    "n2 does not answer",
  ]);
});

Deno.test("renderChanges() keeps the order of the agents", () => {
  const names = ["n1", "n2", "n10"];
  // An agent lists its members by the letters of their names.
  const view = { n1: "alive", n10: "alive", n2: "alive" };
  const after = names.map((name) => observer(name, view));
  assert.deepEqual(renderChanges([], after).slice(0, 1), [
    "n1 sees n1, n2, n10 alive",
  ]);
});

Deno.test("renderChanges() tells only what is new", () => {
  const before = [
    observer("n1", { n1: "alive", n2: "alive" }),
    observer("n2", { n1: "alive" }),
    observer("n3", undefined),
  ];
  const after = [
    observer("n1", { n1: "alive", n2: "failed", n3: "alive", n4: "alive" }),
    observer("n2", undefined),
    observer("n3", undefined),
  ];
  assert.deepEqual(renderChanges(before, after), [
    "n1 sees n2 failed",
    "n1 sees n3, n4 alive",
    "n2 does not answer",
  ]);
  assert.deepEqual(renderChanges(after, after), []);
  assert.deepEqual(renderChanges([], [observer("n1", { n1: "alive" })]), [
    "n1 sees n1 alive",
  ]);
});
