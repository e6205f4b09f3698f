/** After a drain, each list judges a member by its state when the list agreed to that drain. */

import assert from "node:assert/strict";
import { AgreedDrains } from "../../../lib/parts/drains/agreed_drains.ts";
import { viewMember } from "../../tools/fake_agent.ts";

const NAMES = ["w1", "w2", "w3"];

/** For each list, the members that fail its checks. The list "nginx" has w1 and w2, and no checks. */
type Failing = Readonly<Record<string, readonly string[]>>;

function pluginsWith(
  failing: Failing,
  drained: readonly string[],
): Parameters<AgreedDrains["needed"]>[0] {
  const down = Object.values(failing).flat()
    .filter((name) => !drained.includes(name));
  const members = NAMES.map((name) =>
    viewMember(name, {
      port: "80",
      ...(drained.includes(name) && { drain: "yes" }),
    })
  );
  return {
    downMembers: () => down,
    lists: () =>
      Object.entries(failing).map(([plugin, own]) => {
        const borrowsChecks = plugin === "nginx";
        return {
          plugin,
          port: "",
          members: borrowsChecks ? members.slice(0, 2) : members,
          borrowsChecks,
          isWorking: ({ name }) => !(borrowsChecks ? down : own).includes(name),
        };
      }),
  };
}

/** Drains a wave to which the lists have agreed, and returns the list that needs it afterwards. */
function listInNeed(
  nodes: readonly string[],
  before: Failing,
  after: Failing = before,
): string | undefined {
  const agreed = new AgreedDrains();
  const first = { nodes, isDraining: false, reserves: true };
  assert.equal(agreed.needed(pluginsWith(before, []), first, 0), undefined);
  const second = { nodes, isDraining: true, hasReserved: true };
  return agreed.needed(pluginsWith(after, nodes), second, 0)?.plugin;
}

Deno.test("a drained member that fails is needed only if it worked before its drain", () => {
  assert.equal(listInNeed(["w1"], { web: [] }, { web: NAMES }), "web");
  assert.equal(listInNeed(["w1"], { web: NAMES }), undefined);
  assert.equal(
    listInNeed(["w1", "w2"], { web: ["w1"] }, { web: NAMES }),
    "web",
  );
});

Deno.test("a member that was down in one list is needed by another in which it worked", () => {
  const before = { web: NAMES, api: [] };
  assert.equal(listInNeed(["w1"], before), undefined);
  assert.equal(listInNeed(["w1"], before, { web: NAMES, api: NAMES }), "api");
});

Deno.test("a list without checks keeps one of the servers that another list has down", () => {
  const failing = { web: NAMES, nginx: [] };
  assert.equal(listInNeed(["w1"], failing), undefined);
  assert.equal(listInNeed(["w1", "w2"], failing), "nginx");
});
