/** What `serf config` concludes from each answer of a member. */

import assert from "node:assert/strict";
import { digestOf } from "../../../../lib/api/event_parts.ts";
import type { RpcClient } from "../../../../lib/api/rpc_client.ts";
import { UNKNOWN_TAGS_SECTION } from "../../../../lib/parts/absent_members.ts";
import {
  absentMembers,
  awaitRollback,
  awaitUse,
  isTriedAt,
  isUpToDate,
  readVersion,
  stagingMembers,
  statusOf,
} from "../../../../lib/parts/pushed_files/client/pushed_files.ts";
import {
  encodePushedStatus,
  type PushedStatus,
} from "../../../../lib/parts/pushed_files/pushed_status.ts";
import { HeldClock } from "../../../net/held_clock.ts";

const CONTENT = Uint8Array.of(1, 2, 3);
const OURS = { sha256: await digestOf(CONTENT), pushedMs: 5 };
const OTHER = { sha256: "0".repeat(64), pushedMs: 6 };
type Status = Partial<PushedStatus> | undefined;
const tags = new Map([["bodies", "7947"]]);

/**
 * An agent whose only member `a` has this status. A pause takes a minute and no real time, and sets
 * `isAwaited`.
 */
function agentWith(status: Status, versions?: object[]) {
  const clock = new HeldClock();
  const { setTimeout: realTimeout } = globalThis;
  const agent = {
    isAwaited: false,
    members: () => [{ name: "a", status: "alive", tags }],
    stats: () => new Map(),
    call: () =>
      versions ? Promise.resolve(versions) : Promise.reject(new Error()),
    query() {
      const payload = encodePushedStatus({ state: "kept", ...status });
      return status ? [{ kind: "response", from: "a", payload }] : [];
    },
    [Symbol.dispose]() {
      globalThis.setTimeout = realTimeout;
      clock[Symbol.dispose]();
    },
  };
  Reflect.set(globalThis, "setTimeout", (wake: () => void) => {
    agent.isAwaited = true;
    clock.pass(60_000);
    queueMicrotask(wake);
  });
  return agent as typeof agent & RpcClient;
}

Deno.test("awaitUse() waits until a member has decided, and notices a later push", async () => {
  const outcomeOf = async (...args: Parameters<typeof agentWith>) => {
    using agent = agentWith(...args);
    const { nodes, successor } = await awaitUse(agent, "app", CONTENT, 9_000);
    return nodes[0]?.state + (agent.isAwaited ? " late" : "") +
      (nodes.every(isUpToDate) ? " ok" : "") + (successor ? " replaced" : "");
  };
  const rows: [Status, string][] = [
    [undefined, "silent late"],
    [{ ...OURS, state: "used" }, "used ok"],
    [{ ...OURS, state: "refused" }, "refused"],
    [{ ...OURS, hasPlugin: false }, "kept ok"],
    [{ ...OURS, hasPlugin: true }, "refused late"],
    [{ ...OURS, state: "fetching", hasPlugin: false }, "refused late"],
    [OURS, "refused late"],
    [{ ...OURS, state: "used", pushedMs: 4 }, "used late"],
    [{ ...OURS, state: "used", pushedMs: 6 }, "used ok"],
    [{ ...OURS, state: "used", isTrial: true }, "used late"],
    [{ state: "fetching" }, "fetching late"],
    [{ state: "fetching", problem: "full" }, "fetching"],
    [{ state: "none", problem: "full" }, "none late"],
    [OTHER, "kept replaced"],
    [{ ...OTHER, pushedMs: 5 }, "kept late"],
    [{ ...OTHER, isTrial: true }, "kept late"],
  ];
  for (const [status, outcome] of rows) {
    const found = await outcomeOf(status, [OTHER, OURS]);
    assert.equal(found, outcome, JSON.stringify(status));
  }
  // Without the time of our push, no version counts as later.
  assert.equal(await outcomeOf(OTHER), "kept late");
});

Deno.test("awaitRollback() trusts only a member that says that its file is back", async () => {
  const back = { isTrial: false, hasPlugin: false };
  const rows: [Status, RegExp][] = [
    [undefined, /^late false .*not answer/],
    [{ isTrial: true }, /^late false .*not finished/],
    [{ ...back, hasPlugin: true }, /^late false .*not finished/],
    [{ ...back, problem: "full" }, /^soon false full$/],
    [{ ...back, isRestored: true }, /^soon true .*last pushed/],
    [{ ...back, state: "none", isRestored: true }, /^soon true .*the revert/],
    [{ isTrial: false, state: "none" }, /^late false .*not finished/],
    [{ isTrial: false, state: "used" }, /^soon$/],
    [{ ...back, state: "none" }, /^soon$/],
  ];
  for (const [status, outcome] of rows) {
    using agent = agentWith(status);
    const problems = [...(await awaitRollback(agent, "app", ["a"])).values()]
      .map(({ isRestored, text }) => ` ${isRestored} ${text}`);
    assert.match((agent.isAwaited ? "late" : "soon") + problems, outcome);
  }
});

Deno.test("a member is in the waves unless it denies it, and has tried only what it uses", async () => {
  const rows: [Status, [receives: number, inWaves: number, tried: boolean]][] =
    [
      [undefined, [1, 1, false]],
      [{ ...OURS, state: "used" }, [1, 1, true]],
      [{ ...OTHER, state: "used", isTrial: false }, [1, 1, false]],
      [{ ...OURS, isTrial: true, hasPlugin: true }, [1, 1, false]],
      [{ isTrial: false, hasPlugin: false, state: "none" }, [1, 1, false]],
      [{ isTrial: false, isWanted: false }, [1, 0, false]],
    ];
  for (const [status, outcome] of rows) {
    using agent = agentWith(status);
    const { receivers, withPlugin } = await stagingMembers(agent, "app");
    const isTried = await isTriedAt(agent, { name: "app", ...OURS }, ["a"]);
    assert.deepEqual([receivers.size, withPlugin.size, isTried], outcome);
  }
});

Deno.test("statusOf() takes the latest push for the newest, and no staged version", () => {
  const answers = new Map<string, PushedStatus>([
    ["old", { state: "used", ...OURS }],
    ["new", { state: "used", ...OTHER }],
    ["staged", { state: "used", ...OTHER, pushedMs: 7, isTrial: true }],
  ]);
  const members = [...answers.keys()].map((name) => ({ name, tags }));
  const { newest, nodes } = statusOf("app", members, answers);
  assert.equal(newest, answers.get("new"));
  assert.deepEqual(nodes.map(isUpToDate), [false, true, false]);
  const none = new Map([["old", { state: "none" } as const]]);
  assert.equal(statusOf("app", members, none).newest, undefined);
});

Deno.test("absentMembers() names all that may receive a file later", async () => {
  const unknown = new Map([["alive", ""], ["restored", ""]]);
  const agent = { stats: () => new Map([[UNKNOWN_TAGS_SECTION, unknown]]) };
  const all = [
    { name: "alive", status: "alive", tags },
    { name: "left", status: "left", tags },
    { name: "unable", status: "failed" },
  ];
  const absent = await absentMembers(agent as never, all as never);
  assert.deepEqual(absent, ["left", "restored"]);
});

Deno.test("readVersion() joins the chunks, and refuses a damaged copy", async () => {
  const read = (copy: Uint8Array) => {
    const call = (_: unknown, { offset = 0 }) => copy.slice(offset, offset + 2);
    return readVersion({ call } as never, "app", { ...OURS, size: 3 });
  };
  assert.deepEqual(await read(CONTENT), CONTENT);
  await assert.rejects(read(CONTENT.slice(0, 2)), /damaged/);
});
