/** A rollout whose waves have more results than a member accepts at once. */

import assert from "node:assert/strict";
import { lacksSite, measureSite } from "./short_form.ts";

Deno.test("a timeline accounts for all results of a rollout with large waves", {
  ignore: lacksSite(),
}, async () => {
  const flags = ["-servers=600", "-balancers=nginx", "-jobs=rollout"];
  const [, row = []] = await measureSite(...flags);
  assert.match(row.join(" "), /to all servers [\d.]+ m?s$/);
});
