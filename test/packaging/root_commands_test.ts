/**
 * Plug-ins of an agent that runs as the user `serf`, on a machine with systemd, with the
 * commands for root that `serf plugin install` prints. The test of the pages has HAProxy.
 */

import assert from "node:assert/strict";
import { until } from "../tools/until.ts";
import { lacks } from "../tools/programs.ts";
import { DebianMachine, lacksDebianMachine } from "../tools/debian_machine.ts";

const KEY = new Uint8Array(16).toBase64();

/** The agent of the package, and two members with tags. */
const CLUSTER = `
dpkg --purge serf
echo '{ "node_name": "lb", "bind": "127.0.0.2", "profile": "local",
  "encrypt_key": "${KEY}", "retry_join": ["127.0.0.3"], "bodies_dir": "/var/lib/serf/bodies" }' > /opt/serf.json
install -D -m 644 /opt/serf.json /etc/serf/serf.json
dpkg --install /opt/serf.deb
systemctl enable --now serf-root.socket
for n in 3 4; do
  mkdir -p /opt/web$n
  setsid serf agent -node=web$n -bind=127.0.0.$n -rpc-addr=127.0.0.$n:7373 -profile=local \\
    -encrypt=${KEY} -retry-join=127.0.0.2 -bodies-dir=/opt/web$n -tag role=web -tag port=8080 \\
    > /opt/log$n 2>&1 &
done
until serf members | grep -c 'web. .* alive' | grep -q 2; do sleep 0.1; done`;

Deno.test({
  name: "root lets plug-ins of the user serf change servers, and nothing else",
  ignore: lacksDebianMachine() ||
    lacks("systemd-analyze", "nginx", "dnsmasq", "curl", "socat"),
  async fn(t) {
    await using machine = await DebianMachine.boot({ hasSystemd: true });
    await machine.addPackages();
    await machine.call(CLUSTER);
    const owner = "systemctl show --property=User --value serf";
    assert.equal(await machine.call(owner), "serf\n");

    /** Adds a plug-in, and the lines that `install` prints. */
    const install = async (options: string) => {
      const { root_commands } = JSON.parse(
        await machine.call(
          `serf plugin install ${options} -format=json || [ $? = 3 ]`,
        ),
      );
      for (const line of root_commands) {
        await machine.call(`echo '${line}' >> /etc/serf/root-commands`);
      }
    };
    const isInStep = async (name: string) => {
      let status = "";
      await until(`${name} is in step`, async () => {
        status = (await machine.run(`serf plugin status ${name}`)).stdout;
        return status.startsWith(`${name}: in step`);
      }).catch((cause) => {
        throw new Error(status, { cause });
      });
    };
    const exists = async (path: string) =>
      (await machine.run(`test -e ${path}`)).code === 0;
    const permissionsOf = (path: string) =>
      machine.call(`stat -c '%U %a' ${path}`);

    await t.step("nginx", async () => {
      await machine.call(`
        rm /etc/nginx/sites-enabled/default
        echo 'server { listen 127.0.0.1:81; location / { return 200 ok; } }' \
          > /etc/nginx/conf.d/site.conf
        systemctl restart nginx`);
      await install("nginx -where=role=web");
      const file = "/etc/nginx/serf.servers";
      await until("the file", () => exists(file));
      assert.equal(await permissionsOf(file), "root 644\n");
      await machine.call(`
        echo 'upstream web { include ${file}; }' > /etc/nginx/conf.d/web.conf
        nginx -s reload`);
      await isInStep("nginx");
    });

    await t.step("dnsmasq", async () => {
      await machine.call(
        `printf '${
          [
            "port=5353",
            "listen-address=127.0.0.1",
            "bind-interfaces",
            "no-resolv",
          ]
            .join("\\n")
        }\\nhostsdir=/var/lib/serf/dnsmasq\\n' > /etc/dnsmasq.conf
        install -d -o serf /var/lib/serf/dnsmasq
        mkdir -p /run/dnsmasq
        setsid dnsmasq --pid-file=/run/dnsmasq/dnsmasq.pid < /dev/null > /opt/dnsmasq.log 2>&1`,
      );
      await install("dnsmasq -set=server=127.0.0.1:5353");
      await isInStep("dnsmasq");
    });

    await t.step("a pushed file for nginx", async () => {
      await install(
        "config-sync -set=config=nginx -set=file=/etc/nginx/nginx.conf " +
          "-set=check='nginx -t -c {file}' -set=reload='nginx -s reload'",
      );
      const push = (text: string) =>
        machine.run(`
          sed 's/^http {/http { ${text};/' /etc/nginx/nginx.conf > /opt/nginx.conf
          serf config push nginx /opt/nginx.conf 2>&1`);
      const wrong = await push("blance on");
      assert.match(
        wrong.stdout,
        /lb +refused it: .*unknown directive "blance"/,
      );
      const right = await push("server_tokens off");
      assert.match(right.stdout, /lb +in use/);
      await machine.call("grep -q 'server_tokens off' /etc/nginx/nginx.conf");
    });

    await t.step("a pushed secret, as the manual says", async () => {
      await machine.call(`
        useradd app
        install -d -o serf -g app -m 2750 /var/lib/serf/app
        install -o app -g serf -m 440 /dev/null /etc/app.conf`);
      for (
        const [name, file, readers] of [
          ["own", "/var/lib/serf/app/app.conf", "app"],
          ["prepared", "/etc/app.conf", "app"],
          ["new", "/etc/new.conf", ""],
        ] as const
      ) {
        await install(
          `config-sync -name=${name} -set=config=${name} -set=file=${file} -set=mode=0640`,
        );
        for (const secret of ["first", "second"]) {
          await machine.call(`echo ${secret} | serf config push ${name} -`);
          const found = await machine.call(`
            for user in app nobody; do
              runuser -u $user -- grep -qs ${secret} ${file} && printf $user || :
            done`);
          assert.equal(found, readers, `${name}, ${secret}`);
        }
        const status = await machine.call(`serf plugin status ${name}`);
        assert.doesNotMatch(status, /All users/);
      }
    });

    await t.step("a machine that gets its plug-in after the push", async () => {
      for (const [source, readers] of [["600", ""], ["644", "app"]]) {
        const name = `late${source}`;
        await machine.call(`
          echo content > /opt/${name} && chmod ${source} /opt/${name}
          serf config push -rpc-addr=127.0.0.3:7373 ${name} /opt/${name}`);
        // The agent writes the first file, and root the second.
        for (const [index, directory] of ["/var/lib/serf", "/etc"].entries()) {
          const file = `${directory}/${name}`;
          await install(
            `config-sync -name=${name}-${index} -set=config=${name} -set=file=${file}`,
          );
          await until("the file", () => exists(file));
          const found = await machine.call(
            `runuser -u app -- grep -qs content ${file} && printf app || :`,
          );
          assert.equal(found, readers, file);
        }
      }
    });

    await t.step("a template", async () => {
      const template = "/etc/serf/pool.liquid";
      Deno.writeTextFileSync(
        machine.path(template),
        "{% for s in servers %}{{ s.name }} {% endfor %}\n",
      );
      await install(
        `template -name=pool -set=template=${template} -set=file=/etc/pool.conf ` +
          "-set=reload='systemctl reload nginx' -where=role=web",
      );
      const isWritten = async () =>
        (await machine.run("cat /etc/pool.conf")).stdout === "web3 web4 \n";
      await until("the file", isWritten);
      assert.equal(await permissionsOf("/etc/pool.conf"), "root 644\n");
    });

    await t.step(
      "a private template, for a service of another user",
      async () => {
        await machine.call(`
        echo '{{ "secret" }}' > /etc/serf/secret.liquid
        chgrp serf /etc/serf/secret.liquid && chmod 640 /etc/serf/secret.liquid
        echo 'for f in /var/lib/serf/secret /var/lib/serf/made/secret; do
          ! test -e $f || cat $f || exit; done' > /opt/app
        printf '%s\\n' [Unit] StartLimitIntervalSec=0 [Service] Type=oneshot User=app \\
          'ExecStart=sh /opt/app' > /etc/systemd/system/app.service
        chmod 644 /opt/app && systemctl daemon-reload`);
        const template = "template -set=template=/etc/serf/secret.liquid";
        await install(`${template} -name=of-root -set=file=/etc/secret`);
        await until("the file", () => exists("/etc/secret"));
        assert.equal(await permissionsOf("/etc/secret"), "root 640\n");

        await install(
          `${template} -name=secret -set=file=/var/lib/serf/secret ` +
            "-set=reload='systemctl restart app'",
        );
        let advice: string | undefined;
        await until("the advice", async () => {
          const { stdout } = await machine.run("serf plugin status secret");
          advice = /"mode": "0640".*'(install [^']*)'/s.exec(stdout)?.[1];
          return advice !== undefined;
        });
        await machine.call(`
        ${
          advice?.replace("GROUP", "app").replace(
            "DIRECTORY",
            "/var/lib/serf/made",
          )
        }
        sed -i 's|"/var/lib/serf/secret"|"/var/lib/serf/made/secret", "mode": "0640"|' \\
          /etc/serf/plugin-secret.json
        serf reload`);
        await until(
          "the result",
          async () =>
            (await machine.run("serf plugin status secret")).stdout.includes(
              ": written",
            ),
        );
        await machine.call(`
        runuser -u app -- grep secret /var/lib/serf/made/secret
        ! runuser -u nobody -- cat /var/lib/serf/made/secret /etc/secret 2>&1 | grep -x secret`);
      },
    );

    await t.step("an upgrade", async () => {
      // The agent could put anything into a file that it owns, and root would load it.
      const said = await machine.call(`
        chown serf /etc/nginx/serf.servers
        echo mine > /etc/.pool.conf.serf.old
        dpkg --install /opt/next.deb 2>&1`);
      assert.equal(await exists("/etc/.pool.conf.serf.old"), false);
      assert.equal(
        await machine.call("cat /var/lib/serf-root/etc/pool.conf"),
        "mine\n",
      );
      const [, remedy] = /then run: (.*)/.exec(said) ?? assert.fail(said);
      await machine.call(`${remedy} && /usr/libexec/serf/serf-root --review`);
      assert.equal(await machine.call(owner), "serf\n");
      await machine.call(`
        until serf members | grep -c 'web. .* alive' | grep -q 2; do sleep 0.1; done`);
      await isInStep("nginx");
    });

    await t.step("a check sees the processes of others", async () => {
      await machine.call(`
        echo '{"checks": [{"name": "proc", "exec": "pgrep -x nginx || exit 2"}]}' \\
          > /etc/serf/checks.json
        serf reload`);
      await until("the check passes", async () => {
        const { stdout } = await machine.run("serf check run proc");
        return /passing/.test(stdout);
      });
    });

    await t.step("sixteen plug-ins that each flush and reload", async () => {
      // Each command ends only when all have begun.
      const answers = await machine.call(`
        mkdir /run/begun
        printf '%s\\n' '#!/bin/sh' 'touch /run/begun/$$' \\
          'until [ $(ls /run/begun | wc -l) = 32 ]; do sleep 1; done' > /usr/local/bin/meet
        chmod 755 /usr/local/bin/meet
        echo /usr/local/bin/meet >> /etc/serf/root-commands
        for n in $(seq 32); do
          echo /usr/local/bin/meet | socat -t60 - UNIX-CONNECT:/run/serf-root.sock &
        done
        wait`);
      assert.equal(answers.match(/exit 0/g)?.length, 32);
    });

    await t.step("a daemon that a command leaves", async () => {
      await machine.call(`
        printf '#!/bin/sh\\nsetsid sleep 4000 > /dev/null 2>&1 &\\n' > /usr/local/bin/start
        chmod 755 /usr/local/bin/start
        echo /usr/local/bin/start >> /etc/serf/root-commands
        echo /usr/local/bin/start | socat -t5 - UNIX-CONNECT:/run/serf-root.sock`);
      await until(
        "the command has ended",
        async () =>
          (await machine.run("systemctl is-active 'serf-root@*'")).stdout ===
          "",
      );
      await machine.call("pgrep -x sleep");
    });

    await t.step(
      "root's socket ends with the package, and returns with it",
      async () => {
        const isActive = "systemctl is-active serf-root.socket || :";
        assert.equal(await machine.call(isActive), "active\n");
        await machine.call("dpkg --remove serf");
        assert.equal(await machine.call(isActive), "inactive\n");
        await machine.call(`
        dpkg --install /opt/serf.deb
        systemctl is-enabled serf-root.socket
        ss -xlH src /run/serf-root.sock | grep -q serf-root
        dpkg --purge serf
        test ! -h /etc/systemd/system/sockets.target.wants/serf-root.socket
        dpkg --install /opt/serf.deb
        ! systemctl is-active serf-root.socket`);
      },
    );
  },
});
