import assert from "node:assert/strict";
import { poolLines } from "../../lib/parts/plugins/kinds/twemproxy.ts";
import { poolOf } from "../../lib/parts/plugins/pool.ts";
import { viewMember } from "../tools/fake_agent.ts";

Deno.test("poolLines() gives a slot to the member that is most alive", () => {
  const cache = (name: string, slot: string, status = "alive", tags = {}) =>
    viewMember(name, { port: "11211", slot, ...tags }, {
      ip: `10.0.0.${name}`,
      status: status as "alive",
    });
  assert.deepEqual(
    poolLines(
      poolOf([
        cache("1", "b", "failed"),
        cache("2", "b"),
        cache("3", "a", "alive", { drain: "yes" }),
        cache("4", "a"),
        cache("5", "c", "failed"),
        cache("9", "b", "alive", { check: "critical:memory" }),
        cache("6", "c", "left", { drain: "yes" }),
        cache("7", "d e"),
        viewMember("8", {}, { ip: "fd00::8" }),
      ], "11212").members,
      "11212",
    ),
    [
      "servers:",
      "  - 10.0.0.7:11212:1 7-b8eb80",
      "  - fd00::8:11212:1 8",
      "  - 10.0.0.4:11212:1 a",
      "  - 10.0.0.2:11212:1 b",
      "  - 10.0.0.5:11212:1 c",
    ],
  );
});
