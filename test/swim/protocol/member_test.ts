/** When two descriptions of a node are the same. */

import assert from "node:assert/strict";
import { mappedIp } from "../../../lib/kit/address.ts";
import { Descriptor } from "../../../lib/swim/protocol/member.ts";
import type { NodeDescriptor } from "../../../lib/wire/messages.ts";
import { alive, versionsUpTo } from "./lone_engine.ts";

Deno.test("Descriptor.isSame() compares every field, and isAt() only the IP address and port", () => {
  const { node } = alive("b", 1);
  const held = new Descriptor(node);
  const rows: [Partial<NodeDescriptor>, isSame: boolean, isAt: boolean][] = [
    [{}, true, true],
    [{ name: "c" }, false, true],
    [{ meta: Uint8Array.of(1) }, false, true],
    [{ vsn: versionsUpTo(4) }, false, true],
    [{ addr: mappedIp(node.addr) }, false, true],
    [{ addr: mappedIp(Uint8Array.of(10, 0, 0, 3)) }, false, false],
    [{ addr: Uint8Array.of(10, 0, 0, 3) }, false, false],
    [{ port: 7947 }, false, false],
  ];
  for (const [change, ...expected] of rows) {
    const other = { ...node, ...change };
    assert.deepEqual(
      [held.isSame(other), held.isAt(other.addr, other.port)],
      expected,
      JSON.stringify(change),
    );
  }
});
