/**
 * Restarts, upgrades and reboots a member under a real systemd, and watches from another machine.
 * With the `wan` profile a member may be away for 30 s, so that a busy machine does not fail the test.
 */

import assert from "node:assert/strict";
import { DebianCluster } from "../tools/debian_cluster.ts";
import { lacksBootedMachine } from "../tools/debian_machine.ts";
import { until } from "../tools/until.ts";

const SETTINGS = { profile: "wan", retry_join: ["10.0.0.1"] };
/** A drop-in that keeps the agent down after a boot, until the file `go` exists. */
const HOLD = "/etc/systemd/system/serf.service.d/hold.conf";

Deno.test(
  "under systemd, a restart or an upgrade is no leave, but a reboot is",
  {
    ignore: lacksBootedMachine(),
  },
  async (t) => {
    await using cluster = await DebianCluster.boot(["lb", "web"]);
    const [lb, web] = [cluster.at("lb"), cluster.at("web")];
    const checks = [{ name: "jobs", ttl: "1h" }];
    await web.addPackages();
    await Promise.all(
      [[lb, {}] as const, [web, { checks }] as const].map(
        async ([machine, own]) => {
          await machine.addUnpacked();
          await machine.call(`
      mkdir -p /etc/serf
      echo '${JSON.stringify({ ...SETTINGS, ...own })}' > /etc/serf/own.json
      dpkg -i /root/serf_*.deb`);
        },
      ),
    );
    const shows = (pattern: RegExp) =>
      until(
        `lb lists web as ${pattern}`,
        async () => pattern.test(await lb.call("serf members -name=web")),
      );
    const changes = async (): Promise<readonly string[]> =>
      (await lb.call("journalctl -u serf -o cat")).match(
        /EventMember\w+(?=: web)/g,
      ) ?? [];

    await shows(/alive.*no-result/);
    await web.call("serf check pass jobs");
    await shows(/alive\s*$/);

    const RESTARTS = {
      "systemctl restart": "systemctl restart serf",
      "an upgrade": "dpkg -i /opt/next.deb",
    };
    for (const [i, [name, command]] of Object.entries(RESTARTS).entries()) {
      await t.step(name, async () => {
        const pid = () => web.call("systemctl show -p MainPID serf");
        const [before, oldPid] = [await changes(), await pid()];
        await web.call(command);
        assert.notEqual(await pid(), oldPid);
        // This change arrives after any that the restart has caused.
        await until(
          "web has rejoined",
          async () => /lb .*alive/.test(await web.call("serf members")),
        );
        await web.call(`serf tags -set step=${i}`);
        await shows(new RegExp(`alive +step=${i}\\s*$`));
        await web.call("serf tags -delete step");
        await shows(/alive\s*$/);
        await until(
          "lb has logged both",
          async () => (await changes()).length >= before.length + 2,
        );
        assert.deepEqual((await changes()).slice(before.length), [
          "EventMemberUpdate",
          "EventMemberUpdate",
        ]);
      });
    }

    await t.step("an upgrade keeps a tag from a command", async () => {
      await web.call("serf tags -set weight=0; dpkg -i /opt/next.deb");
      assert.match(await web.call("serf members -name=web"), /weight=0/);
    });

    await t.step(
      "a reboot leaves, and forgets the result and the tag",
      async () => {
        const { length } = await changes();
        await web.run("systemctl reboot");
        await shows(/alive.*no-result/);
        assert.ok((await changes()).slice(length).includes("EventMemberLeave"));
        assert.ok(!(await changes()).includes("EventMemberFailed"));
        assert.doesNotMatch(await lb.call("serf members -name=web"), /weight/);
      },
    );

    await t.step(
      "each event that is sent during a reboot runs once",
      async () => {
        await web.call(`
      echo '{"event_handlers": ["user:job=cat >> /var/lib/serf/jobs"]}' > /etc/serf/jobs.json
      touch /var/lib/serf/jobs; chown serf /var/lib/serf/jobs
      systemctl restart serf
      mkdir -p /etc/systemd/system/serf.service.d
      printf '[Service]\\nExecStartPre=/bin/sh -c "until rm go; do sleep 0.1; done"\\n' > ${HOLD}`);
        const sent: string[] = [];
        const jobs = async () =>
          (await web.run("cat /var/lib/serf/jobs")).stdout.match(/\d+/g) ?? [];
        // The join of the seed races with the rejoin from the snapshot, so there are rounds.
        for (let round = 0; round < 4; round++) {
          const { pid } = web;
          await web.run("systemctl reboot");
          await shows(/left/);
          for (let i = 0; i < 6; i++) {
            await lb.call(`serf event -coalesce=false job ${sent.length}`);
            sent.push(`${sent.length}`);
          }
          await until("the boot", () => ![0, pid].includes(web.pid));
          await web.call("touch /var/lib/serf/go");
          await until(
            "the jobs",
            async () => (await jobs()).length >= sent.length,
          );
          await shows(/alive/);
        }
        await web.call(
          `rm ${HOLD}; systemctl daemon-reload; systemctl restart serf`,
        );
        assert.deepEqual(await jobs(), sent);
      },
    );

    await t.step(
      "with SIGINT, a bound agent leaves when its application restarts",
      async () => {
        await web.call(`
      cd /etc/systemd/system
      mkdir -p serf.service.d
      printf '[Service]\\nExecStart=/bin/sleep infinity\\n' > app.service
      printf '[Unit]\\nBindsTo=app.service\\nAfter=app.service\\n[Service]\\nRestartKillSignal=SIGINT\\n' > serf.service.d/app.conf
      systemctl start app
      systemctl daemon-reload`);
        const { length } = await changes();
        await web.call("systemctl restart app");
        await until(
          "the leave",
          async () =>
            (await changes()).slice(length).includes("EventMemberLeave"),
        );
      },
    );
  },
);
