/** A drain at a site whose server list changes during every reload of nginx, so it is never at rest. */

import assert from "node:assert/strict";
import { lacksSite, measureSite } from "./short_form.ts";

Deno.test(
  "drain -wait and its -undo succeed while other servers keep changing",
  {
    ignore: lacksSite(),
  },
  async () => {
    const flags = ["-servers=20", "-balancers=slow-nginx", "-jobs=busy"];
    const [, row = []] = await measureSite(...flags);
    assert.match(row.join(" "), /while others change [\d.]+ m?s$/);
  },
);
