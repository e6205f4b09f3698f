/** `TZ` against the zone file, which is made up here. `time_zone_test.ts` mounts real ones. */

import assert from "node:assert/strict";

const MODULE = new URL("../../lib/agent/time_zone.ts", import.meta.url).href;

/** It runs in a process of its own, because the time zone belongs to the whole process. */
const PROGRAM = `
  import { followLocalTime } from ${JSON.stringify(MODULE)};
  Deno.readTextFileSync = () => "TZif\\nJST-9\\n";
  Date.prototype.getTimezoneOffset = () => 0;
  followLocalTime();
  const given = Deno.env.get("TZ");
  Deno.env.delete("TZ");
  followLocalTime();
  console.log(JSON.stringify({ given, isSetOtherwise: Deno.env.has("TZ") }));
`;

Deno.test("followLocalTime() keeps TZ=UTC although the zone file has another zone", async () => {
  const { stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--no-check", PROGRAM],
    env: { TZ: "UTC" },
    stderr: "inherit",
  }).output();
  assert.deepEqual(JSON.parse(new TextDecoder().decode(stdout)), {
    given: "UTC",
    isSetOtherwise: true,
  });
});
