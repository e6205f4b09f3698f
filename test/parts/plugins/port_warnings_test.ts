/** What `serf reload` says of a plug-in's new `port`, in virtual time. */

import assert from "node:assert/strict";
import { type Settings, testVirtual } from "../../tools/virtual/cluster.ts";

function withPort(port: string | number): Settings {
  const where = { role: "web" };
  return { plugins: [{ use: "servers-file", file: "/tmp/list", where, port }] };
}

testVirtual(
  "a reload warns if it changes `port` to a tag that no selected member has",
  async (cluster) => {
    const [lb] = await cluster.start(["lb"], withPort("http"));
    await cluster.start(["web"], { tags: { role: "web", "port.http": "80" } });
    await cluster.start(["db"], { tags: { role: "db", "port.sql": "5432" } });
    const [gone] = await cluster.start(["gone"], {
      tags: { role: "web", "port.old": "81" },
    });
    await gone.stop("SIGINT");
    await cluster.spread();
    const ownTags = { tags: { role: "web", "port.own": "82" } };
    const steps: [what: string, settings: Settings, tag?: string][] = [
      ["a typo", withPort("htpp"), "port.htpp"],
      ["no change", withPort("htpp")],
      ["the correction", withPort("http")],
      ["a number", withPort(8080)],
      ["the default", withPort(""), "port"],
      ["a tag of another role", withPort("sql"), "port.sql"],
      ["a tag of a member that has left", withPort("old"), "port.old"],
      ["a tag from the same reload", { ...withPort("own"), ...ownTags }],
      ["no plug-in", { plugins: [] }],
      ["a new plug-in", withPort("later")],
    ];
    for (const [what, settings, tag] of steps) {
      lb.configure(settings);
      const { code, stdout, stderr } = await lb.serf("reload");
      const warned = /Warning: Plug-in .* from the tag "(.*?)"/
        .exec(stdout + stderr)?.[1];
      assert.deepEqual({ what, code, warned }, { what, code: 0, warned: tag });
    }
    assert.equal(lb.log.match(/\[WARN\] agent: .*"port\.htpp"/g)?.length, 1);
  },
);
