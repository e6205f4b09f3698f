/**
 * Our package for Debian in the place of Debian's own, with a running cluster: there, to a
 * later version, back, and away. The member, its keys and its snapshot must survive each
 * step but the last. Another agent of HashiCorp's sees it all from outside.
 */

import assert from "node:assert/strict";
import { VERSION } from "../../lib/kit/version.ts";
import { until } from "../tools/until.ts";
import { noteSkipped } from "../tools/programs.ts";
import { DebianMachine, lacksDebianMachine } from "../tools/debian_machine.ts";
import { run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";

const WITNESS = "-rpc-addr=127.0.0.1:7374";
const INSTALL = "apt-get install --yes --quiet --allow-downgrades";

/** Makes /srv, which has Debian's package, the machine's only source of packages. */
const MIRROR = `
cd /srv
{
  dpkg-deb --field serf.deb
  echo Filename: ./serf.deb
  echo Size: $(stat -c %s serf.deb)
  echo SHA256: $(sha256sum < serf.deb | cut -d ' ' -f 1)
} > Packages
echo 'deb [trusted=yes] file:/srv ./' > /etc/apt/sources.list
apt-get update`;

/** A cluster of two, whose keys were changed at run time, and no setting that joins them. */
const CLUSTER = `
cp /usr/bin/serf /opt/witness
install -d -o _serf -g _serf /var/lib/serf
printf '["%s"]' "$(serf keygen)" > /opt/keys
install -m 600 -o _serf -g _serf /opt/keys /var/lib/serf/keys
echo '{ "node_name": "here", "bind": "127.0.0.2", "profile": "local",
  "keyring_file": "/var/lib/serf/keys" }' > /etc/serf/serf.json
setsid /opt/witness agent -node=witness -bind=127.0.0.3 ${WITNESS} -profile=local \\
  -keyring-file=/opt/keys > /opt/log 2>&1 &
update-rc.d -f serf remove
update-rc.d serf defaults
service serf start
until serf info && serf info ${WITNESS}; do sleep 0.1; done > /dev/null 2>&1
serf join 127.0.0.3
key=$(serf keygen)
serf keys -install="$key"
serf keys -use="$key"`;

Deno.test({
  name:
    "the Debian package takes over the cluster of HashiCorp's, and gives it back",
  ignore: lacksDebianMachine(),
  fn: async (t) => {
    using folder = tempFolder();
    const { stdout: theirs } = await run([
      ...["dpkg-query", "--show", "--showformat=${Version}", "serf"],
    ]);
    const download = await run(["apt-get", "download", `serf=${theirs}`], {
      cwd: folder.path,
    });
    if (download.code !== 0) return noteSkipped("Debian's package serf");

    await using machine = await DebianMachine.boot();
    for (const { name } of Deno.readDirSync(folder.path)) {
      Deno.copyFileSync(folder.at(name), machine.path("/srv/serf.deb"));
    }
    await machine.call(MIRROR);
    await machine.addPackages();
    await machine.call(CLUSTER);
    const keys = await machine.call("cat /var/lib/serf/keys");
    assert.equal(JSON.parse(keys).length, 2);
    const settings = await machine.call("cat /etc/serf/serf.json");

    /** That both members see each other, and that no key and no setting has changed. */
    const isWhole = async (version: string) => {
      const listed = "dpkg-query --show --showformat='${Version}' serf";
      assert.equal(await machine.call(listed), version);
      for (const flag of ["", WITNESS]) {
        await until(`both members are alive (${flag})`, async () => {
          const { stdout } = await machine.run(`serf members ${flag}`);
          return stdout.match(/^(here|witness) .* alive\b/gm)?.length === 2;
        });
      }
      const counts = await machine.call("serf keys -list");
      assert.equal(counts.match(/\[2\/2\]/g)?.length, 2, counts);
      assert.equal(await machine.call("cat /var/lib/serf/keys"), keys);
      assert.equal(await machine.call("cat /etc/serf/serf.json"), settings);
    };
    const snapshot = () => machine.call("cat /var/lib/serf/snapshot");

    /** Each step needs the one before. */
    const step = async (name: string, body: () => Promise<void>) => {
      if (!await t.step(name, body)) throw new Error(`Stopped after: ${name}`);
    };
    await step("HashiCorp's agent", () => isWhole(theirs));

    await step("apt takes ours for the newer one", async () => {
      const said = await machine.call(
        `apt-get install --yes --quiet /opt/serf.deb`,
      );
      assert.match(said, /^serf has started$/m);
      await isWhole(`1:${VERSION}`);
      await until(
        "there is a snapshot",
        async () =>
          (await snapshot()).includes("alive: witness 127.0.0.3:7946"),
      );
      const users = await machine.call("ps -C serf -o user= | sort -u");
      assert.equal(users.trim(), "_serf");
    });

    await step("an upgrade keeps changed settings", async () => {
      const file = "/etc/serf/00-service.json";
      const changed = '{ "snapshot_path": "/var/lib/serf/snapshot",\n' +
        '  "rejoin_after_leave": true, "tags": { "role": "kept" } }\n';
      Deno.writeTextFileSync(machine.path(file), changed);
      await machine.call(`${INSTALL} /opt/next.deb`);
      await isWhole("1:99.0.0~rc.1");
      assert.equal(await machine.call(`cat ${file}`), changed);
      assert.match(await machine.call("serf members"), /^here .*role=kept$/m);
    });

    await step("the way back", async () => {
      await machine.call(`${INSTALL} serf=${theirs}`);
      await isWhole(theirs);
      assert.match(await snapshot(), /alive: witness 127\.0\.0\.3:7946/);
      assert.match(await machine.call("serf version"), /Agent Protocol: 5/);
      await machine.call("test ! -e /etc/systemd/system/serf.service.d");
    });

    await step("a mistake in the settings does not end an agent", async () => {
      const file = machine.path("/etc/serf/wrong.json");
      Deno.writeTextFileSync(file, '{ "profile": "moon" }');
      const said = await machine.call(`${INSTALL} /opt/serf.deb 2>&1`);
      assert.match(said, /moon/);
      assert.match(said, /the agent was not restarted/);
      Deno.removeSync(file);
      await isWhole(`1:${VERSION}`);
      await machine.call("service serf restart");
      await isWhole(`1:${VERSION}`);
    });

    await step("remove keeps the data, purge removes it", async () => {
      await machine.call("apt-get remove --yes serf");
      assert.match(
        await machine.call(`/opt/witness members ${WITNESS}`),
        /^here .* left/m,
      );
      assert.equal(await machine.call("cat /var/lib/serf/keys"), keys);
      await snapshot();
      await machine.call(`
        echo {} | install -m 640 -g serf /dev/stdin /etc/serf/secret.json
        apt-get purge --yes serf`);
      const left = await machine.call(
        "ls -d /etc/*/serf* /etc/systemd/system/serf* /var/*/serf /usr/*/serf " +
          "/etc/rc2.d/*serf 2> /dev/null || true",
      );
      assert.equal(left, "/etc/serf/serf.json\n");
    });

    await step("no later account inherits what a purge has left", async () => {
      await machine.call(`
        adduser --system --group --quiet --no-create-home next
        setpriv --reuid=serf --regid=serf --clear-groups cat /etc/serf/secret.json
        [ -z "$(find /etc -user next -o -group next -o -nouser -o -nogroup)" ]`);
    });

    await step(
      "a new installation runs as serf, and reads those files",
      async () => {
        await machine.call(`
        rm /etc/serf/serf.json
        echo '{ "bind": "127.0.0.2" }' > /etc/serf/secret.json
        ${INSTALL} /opt/serf.deb
        service serf restart
        [ $(ps -o user= -p $(cat /run/serf.pid)) = serf ]`);
      },
    );
  },
});
