/** Which members pools, monitors and directories get, with real views in virtual time. */

import assert from "node:assert/strict";
import { compileExpression } from "../../../../lib/selection/re2.ts";
import { compileSelection } from "../../../../lib/selection/selection.ts";
import { MemberStore } from "../../../../lib/parts/plugins/lists/member_store.ts";
import {
  type Listing,
  listingOf,
  type Purpose,
} from "../../../../lib/parts/plugins/lists/purpose.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { FakeCluster, RULES } from "../../../tools/views/cluster.ts";

const DAY_MS = 86_400_000;
const CACHE = { role: "cache", port: "11211" };
const SELECTION = { tags: new Map([["role", "cache.*"]]) };

/** An agent with one plug-in for the roles `cache.*`, in a cluster with these caches. */
async function agentWith(
  purpose: Purpose,
  caches: string,
  { path, nowMs = 0 }: { readonly path?: string; readonly nowMs?: number } = {},
) {
  const cluster = new FakeCluster();
  cluster.nowMs = nowMs;
  cluster.set("alive", "self other");
  cluster.set("alive", caches, CACHE);
  const list = cluster.open(SELECTION);
  const departures = new Map<string, "left" | "pruned">();
  const selector = compileSelection(SELECTION, compileExpression);
  const warnings: string[] = [];
  const memory = new MemberStore({
    cluster: {
      member: (name) => cluster.members.find((each) => each.name === name),
      departureOf: (name) => departures.get(name),
      timeouts: () => ({ ...RULES, reconnectTimeoutMs: DAY_MS }),
    },
    selector,
    poolPort: purpose === "pool" ? "" : undefined,
    path,
    wallMs: () => cluster.nowMs,
    warn: (text) => warnings.push(text),
  });
  await memory.load();
  const listing = (): Listing => {
    cluster.advance(1_000);
    return listingOf(list.published, { purpose, selector, port: "", memory });
  };
  const shown = (): string =>
    listing().members.map(({ name, status }) =>
      status === "alive" ? name : `${name}:${status}`
    ).join(" ");
  return { cluster, departures, memory, warnings, listing, shown };
}

Deno.test("a pool keeps a member that left for views.hold, drained or not", async () => {
  const { cluster, listing, shown } = await agentWith("pool", "a b c d");
  cluster.set("alive", "b", { ...CACHE, drain: "yes" });
  assert.match(
    `${listing().warnings}`,
    /^The pool retains "b" \(drained\) with a full share/,
  );
  cluster.set("left", "a b");
  cluster.set("failed", "c");
  assert.equal(shown(), "a:left b:left c:failed d");
  cluster.advance(RULES.viewHoldMs - 3_000);
  assert.equal(shown(), "a:left b:left c:failed d");
  assert.equal(shown(), "c:failed d");
  cluster.set("alive", "a");
  assert.equal(shown(), "a c:failed d");
});

Deno.test("a pool drops a member that is pruned or no longer selected", async () => {
  const { cluster, departures, shown } = await agentWith("pool", "a b c");
  cluster.set("left", "a");
  assert.equal(shown(), "a:left b c");
  departures.set("a", "pruned");
  cluster.set("pruned", "a");
  cluster.set("alive", "b", { role: "web" });
  assert.equal(shown(), "c");
});

Deno.test("a slot stays with the successor, whatever happens to that later", async () => {
  const inSlot = { ...CACHE, slot: "s" };
  for (const end of ["failed", "left", "drained"] as const) {
    const { cluster, listing, shown } = await agentWith("pool", "a");
    cluster.set("alive", "a z", inSlot);
    assert.match(
      `${listing().warnings}`,
      /^"z" is left out, because "a" has the same slot/,
    );
    if (end === "drained") {
      cluster.set("alive", "a", { ...inSlot, drain: "yes" });
    } else cluster.set(end, "a");
    assert.equal(shown(), "z");
    cluster.set("left", "z");
    assert.equal(shown(), "z:left", end);
    cluster.set("alive", "z", { ...inSlot, check: "critical:memory" });
    assert.equal(shown(), "z", end);
    if (end === "drained") cluster.set("left", "a");
    assert.equal(shown(), "z", end);
    cluster.set("alive", "z", { ...inSlot, drain: "yes" });
    assert.equal(shown(), "z", end);
  }
});

Deno.test("a restarted agent has the same pool as one that kept running", async () => {
  using folder = tempFolder();
  const path = folder.at("members");
  const old = await agentWith("pool", "a b c d e", { path });
  old.cluster.set("alive", "a", { ...CACHE, drain: "yes" });
  old.cluster.set("left", "a");
  old.cluster.set("failed", "b c");
  old.shown();
  await old.memory.close();
  // While the agent is down, d leaves.
  old.cluster.advance(60_000);
  old.cluster.set("left", "d");
  const restarted = await agentWith("pool", "e", {
    path,
    nowMs: old.cluster.nowMs,
  });
  restarted.departures.set("d", "left");
  const assertBoth = (afterMs: number, expected: string): void => {
    for (const each of [old, restarted]) {
      each.cluster.advance(afterMs);
      assert.equal(each.shown(), expected);
    }
  };
  assertBoth(0, "a:left b:failed c:failed d:left e");
  assertBoth(RULES.viewHoldMs - 60_000, "b:failed c:failed d:left e");
  old.cluster.set("pruned", "c");
  for (const each of [old, restarted]) each.departures.set("c", "pruned");
  assertBoth(60_000, "b:failed e");
  old.cluster.set("forgotten", "b");
  assertBoth(DAY_MS, "e");
  await Promise.all([old.memory.close(), restarted.memory.close()]);
});

Deno.test("a pool starts with a damaged memory, and a release forgets lost members", async () => {
  using folder = tempFolder();
  const path = folder.at("members");
  await Deno.writeTextFile(path, '{"members": [{"name": 1}]}');
  const { cluster, memory, warnings, shown } = await agentWith("pool", "a b", {
    path,
  });
  assert.match(`${warnings}`, /is damaged/);
  cluster.set("failed", "a");
  assert.equal(shown(), "a:failed b");
  memory.release();
  assert.equal(shown(), "b");
  await memory.close();
});

Deno.test("monitors and directories get the members as they are, without words about traffic", async () => {
  for (const purpose of ["monitor", "directory"] as const) {
    const { cluster, listing, shown } = await agentWith(purpose, "a b");
    for (let i = 0; i < RULES.viewFlapFailures; i++) {
      cluster.set("failed", "a");
      assert.equal(shown(), "a:failed b");
      cluster.set("alive", "a");
      assert.equal(shown(), "a b");
    }
    cluster.set("alive", "a b", { ...CACHE, check: "critical:db" });
    const { members, held, warnings } = listing();
    assert.deepEqual(members.map(({ tags }) => tags.get("check")), [
      "critical:db",
      "critical:db",
    ]);
    assert.deepEqual([held, warnings], [undefined, []]);
  }
});

Deno.test("an agent that is cut off reports no failures to monitors and directories", async () => {
  for (const purpose of ["monitor", "directory"] as const) {
    const { cluster, listing, shown } = await agentWith(purpose, "a b");
    cluster.set("failed", "a b other");
    assert.equal(shown(), "a b");
    assert.match(
      listing().held?.text ?? "",
      /^ignores failures because this agent is isolated from all other/,
    );
    cluster.set("alive", "other");
    assert.equal(shown(), "a:failed b:failed");
  }
});

Deno.test("a monitor keeps a member that left for views.hold, and longer if it is drained", async () => {
  const { cluster, shown } = await agentWith("monitor", "a b c");
  cluster.set("alive", "b", { ...CACHE, drain: "yes" });
  shown();
  cluster.set("left", "a b");
  assert.equal(shown(), "a:left b:left c");
  cluster.advance(RULES.viewHoldMs);
  assert.equal(shown(), "b:left c");
});

Deno.test("a restarted monitor still has the members that are down", async () => {
  using folder = tempFolder();
  const path = folder.at("members");
  const old = await agentWith("monitor", "a b c", { path });
  old.cluster.set("failed", "a");
  old.shown();
  await old.memory.close();
  const { departures, memory, shown } = await agentWith("monitor", "c", {
    path,
  });
  assert.equal(shown(), "a:failed c");
  departures.set("a", "left");
  assert.equal(shown(), "c");
  await memory.close();
});

Deno.test("only a plug-in that keeps a lost member says so", async () => {
  for (const purpose of ["list", "directory", "monitor"] as const) {
    const { cluster, listing } = await agentWith(purpose, "a b c");
    // The role of z keeps it as its last server, but the whole list does not.
    cluster.set("alive", "z", { role: "cache2", port: "11211" });
    cluster.advance(1_000);
    cluster.set("failed", "z");
    assert.deepEqual(listing().warnings, [], purpose);
  }
  const { cluster, listing } = await agentWith("directory", "a");
  cluster.set("left", "a");
  assert.match(
    `${listing().warnings}`,
    /^Retains the names of "a": their agents are down/,
  );
});

Deno.test("a list is held if it keeps servers only at its own port.NAME", () => {
  const tags = { ...CACHE, "port.admin": "9100" };
  const cluster = new FakeCluster();
  cluster.set("alive", "a b c", tags);
  const list = cluster.open(SELECTION);
  const heldAt = (port: string) =>
    listingOf(list.published, {
      purpose: "balancer",
      selector: compileSelection(SELECTION, compileExpression),
      port,
      memory: { update: ({ members }) => members },
    }).held;
  const critical = { ...tags, "check.admin": "critical:http" };
  cluster.set("alive", "a b", critical);
  assert.equal(heldAt("admin"), undefined);
  cluster.set("alive", "c", critical);
  assert.equal(heldAt(""), undefined);
  assert.match(
    heldAt("admin")?.text ?? "",
    /^retains "a", "b", "c" because no server is healthy/,
  );
  // The main service of other members is held meanwhile.
  cluster.set("alive", "x y");
  cluster.set("alive", "a c", tags);
  cluster.set("failed", "a c");
  assert.match(heldAt("")?.text ?? "", /^retains "a", "c" because too few/);
  assert.match(
    heldAt("admin")?.text ?? "",
    /^retains "a", "c" because no server/,
  );
});
