/**
 * Installs, upgrades and removes both packages with dpkg and rpm, on two booted machines that
 * watch each other.
 *
 * The machine for the RPM is a Debian with bash as `sh`, so rpm cannot check dependencies.
 */

import assert from "node:assert/strict";
import { linuxPackages } from "../../build/linux_packages.ts";
import { HOST_TARGET } from "../../build/executables.ts";
import { commonFiles } from "../../build/package.ts";
import { VERSION } from "../../lib/kit/version.ts";
import { Workshop } from "../build/workshop.ts";
import { DebianCluster } from "../tools/debian_cluster.ts";
import { lacksBootedMachine } from "../tools/debian_machine.ts";
import { lacks } from "../tools/programs.ts";
import { until } from "../tools/until.ts";

const KINDS = {
  deb: { install: "dpkg -i", witness: "rpm" },
  rpm: { install: "rpm -U --nodeps --oldpackage", witness: "deb" },
} as const;
const SETTINGS = { retry_join: ["10.0.0.1", "10.0.0.2"] };
/** The directory that the next version unpacks itself into begins with this. */
const NEXT = VERSION.replaceAll(/\d/g, "9");

const RIGHTS_FILE = "/etc/systemd/system/serf.service.d/rights.conf";
const SECRET_FILE = "/etc/serf/secret.json";
/** Commands that let the unit read a file which the user serf may not read. */
const FURTHER_RIGHTS = {
  "another group": `
    echo {} | install -m 640 -g adm /dev/stdin ${SECRET_FILE}
    printf '%s\\n' [Service] SupplementaryGroups=adm > ${RIGHTS_FILE}`,
  "a bind mount": `
    install -d -m 700 /etc/closed
    echo {} | install -D -m 644 /dev/stdin /etc/closed/serf/secret.json
    ln -s /etc/closed/serf/secret.json ${SECRET_FILE}
    printf '%s\\n' [Service] TemporaryFileSystem=/etc/closed:ro \\
      BindReadOnlyPaths=/etc/closed/serf > ${RIGHTS_FILE}`,
  "a privileged command": `
    echo {} | install -m 600 /dev/stdin ${SECRET_FILE}
    printf '%s\\n' [Service] ExecStart= \\
      'ExecStart=+/usr/bin/env -u SERF_CACHE_DIR serf agent -config-dir=/etc/serf' > ${RIGHTS_FILE}`,
};

/** Imitates `systemctl` of RHEL 8, which cannot show bind mounts. */
const OLD_SYSTEMCTL = `#!/bin/sh
case $* in show*Bind*) echo "BindPaths=[unprintable]" ;; esac
exec /bin/systemctl "$@"`;

/** Writes the packages of this version and of the next to /opt of their machines. */
async function addPackages(cluster: DebianCluster): Promise<void> {
  using shop = await Workshop.open();
  const executable = Deno.readFileSync(shop.executable);
  const files = await commonFiles("");
  for (const [name, version] of [["serf", VERSION], ["next", NEXT]] as const) {
    const head = new TextDecoder().decode(executable.subarray(0, 4096));
    const at = head.indexOf("\nname='") + "\nname='".length;
    executable.set(new TextEncoder().encode(version), at);
    const release = { version, files };
    for await (const made of linuxPackages(HOST_TARGET, executable, release)) {
      assert.ok("bytes" in made);
      const kind = made.name.slice(-3);
      const path = cluster.at(kind).path(`/opt/${name}.${kind}`);
      Deno.writeFileSync(path, made.bytes);
    }
  }
}

Deno.test({
  name: "both packages check, unpack, restart and clean up at an upgrade",
  ignore: lacksBootedMachine() || lacks("rpmbuild"),
  fn: async (t) => {
    await using cluster = await DebianCluster.boot(Object.keys(KINDS));
    await addPackages(cluster);
    await cluster.at("rpm").call("ln -sf bash /bin/sh");

    /** Each step needs the one before. */
    const step = async (name: string, body: () => Promise<unknown>) => {
      const passed = await t.step(name, async () => void await body());
      if (!passed) throw new Error(`Stopped after: ${name}`);
    };
    const tools = (kind: keyof typeof KINDS) => {
      const machine = cluster.at(kind);
      const witness = cluster.at(KINDS[kind].witness);
      const install = (name: string) =>
        machine.call(`${KINDS[kind].install} /opt/${name}.${kind} 2>&1`);
      const pid = () => machine.call("systemctl show --value -p MainPID serf");
      const shows = (pattern: RegExp) =>
        until(
          `${kind} is listed as ${pattern}`,
          async () =>
            pattern.test(await witness.call(`serf members -name=${kind}`)),
        );
      const log = (of: typeof machine) => of.call("journalctl -u serf -o cat");
      const starts = async () =>
        (await log(machine)).match(/Serf agent running/g)?.length ?? 0;

      /** Installs a package, which must restart the agent once, without a leave. */
      const restarts = async (name: string, version: string) => {
        const before = await starts();
        await install(name);
        const program = `readlink /proc/${(await pid()).trim()}/exe`;
        const path = await machine.call(program);
        const [, unpacked = ""] = /^\/var\/cache\/serf\/(.*)\//.exec(path) ??
          [];
        assert.ok(unpacked.startsWith(`${version}-`), path);
        const atStop = await machine.call("cat /var/lib/serf/unpacked");
        assert.ok(atStop.includes(unpacked), "it was unpacked too late");
        assert.equal(
          await machine.call("ls /var/cache/serf; ls /root/.cache/serf"),
          `${unpacked}\n`.repeat(2),
        );
        await machine.call(`serf tags -set start=${before}`);
        await shows(new RegExp(`alive +start=${before}\\s*$`));
        assert.equal(await starts(), before + 1);
        assert.doesNotMatch(await log(witness), /EventMemberLeave/);
      };
      /** Installs a package while the settings have an error. */
      const keepsRunning = async (name: string) => {
        const before = await pid();
        const file = machine.path("/etc/serf/wrong.json");
        Deno.writeTextFileSync(file, '{ "profile": "moon" }');
        const said = await install(name);
        Deno.removeSync(file);
        assert.equal(await pid(), before);
        assert.match(said, /moon[^]*the agent was not restarted/);
        // It still has its files, and obeys systemd.
        await machine.call(`test -e "$(readlink /proc/${before.trim()}/exe)"`);
        assert.equal(
          await machine.call("systemctl show --value -p CanStop serf"),
          "yes\n",
        );
      };
      return { machine, install, pid, shows, restarts, keepsRunning };
    };
    const [deb, rpm] = [tools("deb"), tools("rpm")];

    await step("installation", async () => {
      await Promise.all([deb, rpm].map(async ({ machine, install }) => {
        await machine.call(`
          mkdir -p /etc/serf /etc/systemd/system/serf.service.d
          echo '${JSON.stringify(SETTINGS)}' > /etc/serf/own.json
          printf '[Service]\\nExecStopPost=sh -c "ls /var/cache/serf > unpacked"\\n' \\
            > /etc/systemd/system/serf.service.d/own.conf`);
        await install("serf");
        await machine.call(`
          systemctl enable --now serf
          /usr/libexec/serf/serf-root --review`);
      }));
      await deb.shows(/alive/);
      await rpm.shows(/alive/);
    });

    await step("the RPM requires the programs that it runs", async () => {
      // Debian's packages of these programs have the same names.
      const { code, stderr } = await rpm.machine.run(`
        mkdir /opt/bin
        for name in $(rpm -q --requires serf | grep -x '[a-z-]*'); do
          dpkg -L $name 2> /dev/null | grep -E '^(/usr)?/s?bin/.' | xargs -r ln -sft /opt/bin
        done
        ln -s /bin/sh /opt/bin/
        echo true > /etc/serf/root-commands
        PATH=/opt/bin
        /usr/libexec/serf/upgrade true
        /usr/libexec/serf/serf-root --review
        SERF_CACHE_DIR=/opt/cache /usr/bin/serf version`);
      assert.deepEqual([code, stderr], [0, ""]);
    });

    for (const [kind, each] of Object.entries({ deb, rpm })) {
      await step(`${kind}: an upgrade`, () => each.restarts("next", NEXT));
      await step(
        `${kind}: an error in the settings leaves the agent running`,
        () => each.keepsRunning("serf"),
      );
    }

    for (const [kind, each] of Object.entries({ deb, rpm })) {
      const { machine, install, pid } = each;
      await step(
        `${kind}: so does a file that the user serf may not read`,
        async () => {
          const before = await pid();
          await machine.call("chmod 600 /etc/serf/own.json");
          assert.match(
            await install("next"),
            /own\.json.*permission denied[^]*give the user serf that permission[^]*not restarted/,
          );
          assert.equal(await pid(), before);
          // The advice works.
          await machine.call(`
          chgrp serf /etc/serf/own.json
          chmod 640 /etc/serf/own.json
          systemctl restart serf`);
        },
      );
    }

    await step(
      "also with systemd 239, and an empty list of mounts",
      async () => {
        const said = await rpm.machine.call(`
        printf '%s\\n' [Service] BindReadOnlyPaths= > ${RIGHTS_FILE}
        systemctl daemon-reload
        echo {} | install -m 600 /dev/stdin ${SECRET_FILE}
        echo '${OLD_SYSTEMCTL}' | install -D /dev/stdin /opt/239/systemctl
        PATH=/opt/239:$PATH /usr/libexec/serf/upgrade true 2>&1
        rm ${RIGHTS_FILE} ${SECRET_FILE}
        systemctl daemon-reload`);
        assert.match(said, /permission denied[^]*not restarted/);
      },
    );

    for (const [right, setUp] of Object.entries(FURTHER_RIGHTS)) {
      await step(
        `a unit with ${right} is restarted, although serf may not read a file`,
        async () => {
          const before = await deb.pid();
          await deb.machine.call(`${setUp}\nsystemctl daemon-reload`);
          assert.doesNotMatch(
            await deb.install("next"),
            /not restarted|not started/,
          );
          assert.notEqual(await deb.pid(), before);
          await deb.machine.call(`
          systemctl is-active serf
          rm ${RIGHTS_FILE} ${SECRET_FILE}
          chown -R serf: /var/lib/serf /var/cache/serf
          systemctl daemon-reload`);
        },
      );
    }

    await step(
      "a reload logs warnings and errors, but no settings",
      async () => {
        // The privileged command has left an agent of root, which only root may reload.
        await deb.machine.call(`
          printf '%s\\n' [Service] ExecReload= \\
            'ExecReload=+env -u SERF_CACHE_DIR serf reload -pid=\${MAINPID}' > ${RIGHTS_FILE}
          systemctl daemon-reload
          echo '{ "profile": "venus" }' > /etc/serf/more.json
          if systemctl reload serf; then exit 1; fi
          rm /etc/serf/more.json
          systemctl reload serf
          rm ${RIGHTS_FILE}
          systemctl daemon-reload
          systemctl stop serf
          chown -R serf: /var/lib/serf /var/cache/serf
          systemctl start serf`);
        const reload = async (settings: object): Promise<number> => {
          Deno.writeTextFileSync(
            deb.machine.path("/etc/serf/more.json"),
            JSON.stringify(settings),
          );
          return (await deb.machine.run("systemctl reload serf")).code;
        };
        const logged = async (pattern: RegExp): Promise<string> => {
          const journal = () => deb.machine.call("journalctl -t serf -o cat");
          await until(
            `the journal has ${pattern}`,
            async () => pattern.test(await journal()),
          );
          return await journal();
        };
        const event_handlers = [
          "user:a=true -pS3CRET",
          "user:b=/etc/serf/absent.sh",
        ];
        assert.equal(await reload({ event_handlers }), 0);
        await logged(/The configuration is valid, with 1 warning/);
        assert.notEqual(await reload({ profile: "mars" }), 0);
        assert.doesNotMatch(await logged(/mars/), /S3CRET/);
        assert.equal(await reload({}), 0);
      },
    );

    await step("rpm: removal is a leave, and keeps the data", async () => {
      await rpm.machine.call(`
        rpm -e serf
        test -s /var/lib/serf/snapshot
        [ $(stat -c %U:%G /var/lib/serf) = serf:serf ]
        test ! -e /var/cache/serf`);
      await rpm.shows(/left/);
    });

    await step("rpm: without a running systemd", async () => {
      const said = await rpm.machine.call(`unshare -m sh -ec '
        mount -t tmpfs none /run
        ${KINDS.rpm.install} /opt/serf.rpm
        ${KINDS.rpm.install} /opt/next.rpm
        test ! -e /run/systemd/system' 2>&1`);
      assert.doesNotMatch(said, /serf/);
    });

    await step("a disabled service stays stopped", async () => {
      for (const { machine, install, pid } of [deb, rpm]) {
        await machine.call("systemctl disable --now serf");
        await install("serf");
        assert.equal(await pid(), "0\n");
        const { stdout } = await machine.run("systemctl is-enabled serf");
        assert.equal(stdout, "disabled\n");
      }
    });
  },
});
