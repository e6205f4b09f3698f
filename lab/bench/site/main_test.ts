/** The benchmark with a small site: that its jobs are done, not how long they take. */

import assert from "node:assert/strict";
import { tempFolder } from "../../../test/tools/folder.ts";
import { SERF } from "../../../test/tools/serf.ts";
import { JOBS } from "./jobs.ts";
import { lacksSite, measureSite } from "./short_form.ts";

const TIME = /^[\d.]+ m?s$/;

Deno.test("bench:site does all jobs behind HAProxy", {
  ignore: lacksSite(),
}, async () => {
  const flags = ["-servers=20", "-balancers=haproxy", "-idle=1"];
  const [header, ...rows] = await measureSite(...flags);
  assert.deepEqual(header, ["Balancer", "Job", "20 servers"]);
  assert.equal(rows.length, Object.keys(JOBS).length);
  for (const [, , time = ""] of rows) assert.match(time, TIME);
});

Deno.test(
  "bench:site shows a job that another program has not done as failed, and goes on",
  {
    ignore: lacksSite(),
  },
  async () => {
    using folder = tempFolder();
    // This program reports a drain without doing it.
    const script = folder.write(
      "serf",
      `[ "$1" = drain ] || exec ${SERF.join(" ")} "$@"\n`,
    );
    const [, drain = [], join = []] = await measureSite(
      `-second=/bin/sh ${script}`,
      ...["-servers=20", "-balancers=nginx", "-jobs=drain,join"],
    );
    assert.equal(drain[3], "failed");
    for (const time of [drain[2], join[2], join[3]]) {
      assert.match(time ?? "", TIME);
    }
  },
);
