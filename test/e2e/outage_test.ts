/**
 * An outage never looks fine, and a drain raises no alarm: real agents behind HAProxy, watched by
 * `doctor`, `top` and Prometheus. `lab/faults/troubles.ts` has more troubles, and the dashboard.
 */

import assert from "node:assert/strict";
import { testCluster } from "../tools/e2e/harness.ts";
import { type Web, WebSite } from "../tools/e2e/web_site.ts";

testCluster("an outage never looks fine", async (cluster, step) => {
  await using site = new WebSite(cluster);
  await site.start(2);
  const { lb } = site;
  const [web1, web2] = site.webs as [Web, Web];
  const fire = (...wanted: string[]) =>
    cluster.eventually(`the alerts are ${wanted}`, async () => {
      const alerts = await site.alerts();
      return `${alerts}` === `${wanted}` || alerts;
    });

  await step("a drain is a note", async () => {
    await web1.agent.succeed("ours", "drain");
    await cluster.eventually("all say so", async () => {
      const { doctor: { stdout }, top, alerts } = await site.verdicts();
      const summary = "web: 1 of 2 gets traffic; web1 is drained";
      return stdout.includes(`NOTE  roles        ${summary}`) &&
          !/(WARN|FAIL) +plugins/.test(stdout) &&
          top.includes(`NOTE  ${summary}`) && alerts.length === 0 ||
        [stdout, top, alerts];
    });
    await web1.agent.succeed("ours", "drain", ["-undo"]);
  });
  await step(
    "a stopped balancer is a failure, and `why` begins with it",
    async () => {
      await site.stopHaproxy();
      await fire("PluginFails");
      const { doctor, top } = await site.verdicts();
      assert.equal(doctor.code, 2);
      assert.match(top, /^Something does not work\nFAIL {2}plug-in web: /);
      const why = await lb.succeed("ours", "why", ["web2"]);
      assert.match(
        why,
        /The agent of web2 answers, but the list is not in step: .*HAProxy/,
      );
      assert.match(
        await lb.succeed("ours", "why", ["lb"]),
        /The agent of lb answers, but /,
      );
      assert.doesNotMatch(why, /has it in its server list/);
    },
  );
  await step("so is a role whose checks all fail", async () => {
    web1.server.status = web2.server.status = 500;
    await fire("PluginFails", "RoleDown");
    const cause = "web1 and web2 fail their check http";
    // HAProxy is stopped, so only the plug-in says who should get traffic.
    const summary = `0 of 2 healthy; ${cause}`;
    const wanted = `none of 2 healthy, but 2 still get traffic; ${cause}`;
    await cluster.eventually("all say so", async () => {
      const { doctor: { code, stdout }, top } = await site.verdicts();
      const { stdout: status } = await lb.command("ours", "plugin", ["status"]);
      return code === 2 &&
          stdout.includes(`FAIL  roles        web: ${summary}`) &&
          top.includes(`FAIL  web: ${summary}`) &&
          status.includes(`wanted   ${wanted}`) || [stdout, top, status];
    });
  });
}, { needs: ["promtool", "haproxy"] });
