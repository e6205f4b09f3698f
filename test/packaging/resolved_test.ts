/** The lines of `dns-forward` for systemd-resolved, on a machine with systemd. */

import assert from "node:assert/strict";
import { KIND } from "../../lib/parts/plugins/kinds/dns_forward.ts";
import { until } from "../tools/until.ts";
import { lacks, noteSkipped } from "../tools/programs.ts";
import { SERF_FILE } from "../tools/serf.ts";
import { DebianMachine, lacksDebianMachine } from "../tools/debian_machine.ts";
import { run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";

/** A machine whose name server stands in /etc/resolv.conf, and an agent. */
const MACHINE = `
dpkg --install /opt/*.deb
setsid dnsmasq --keep-in-foreground --listen-address=127.41.0.53 --bind-interfaces \\
  --no-resolv --no-hosts --address=/www.example.com/192.0.2.7 < /dev/null > /opt/log 2>&1 &
setsid /opt/serf agent -node=web1 -bind=127.0.0.2 -tag role=web -tag port=80 \\
  -dns-addr=127.0.0.1:7353 > /opt/agent.log 2>&1 &
rm -f /etc/resolv.conf
echo nameserver 127.41.0.53 > /etc/resolv.conf
systemctl restart systemd-resolved`;

Deno.test({
  name: "systemd-resolved asks the agent about members, and nobody else",
  ignore: lacksDebianMachine() ||
    lacks("systemd-analyze", "dnsmasq", "dig"),
  async fn() {
    using folder = tempFolder();
    // The machine has the systemd of this one, which needs the same version.
    const installed = await run(["dpkg-query", "-Wf${Version}", "systemd"]);
    const wanted = `systemd-resolved=${installed.stdout}`;
    const { code } = await run(["apt-get", "download", wanted], {
      cwd: folder.path,
    });
    if (code !== 0) return noteSkipped("Debian's package systemd-resolved");
    const options = { address: "127.0.0.1:7353", domain: "serf" };
    const text = KIND.instructions(options).replace(/^ {2}/gm, "");
    const [, unit = ""] = /^(\[Unit\][^]*?WantedBy=.*\n)/m.exec(text) ?? [];
    assert.notEqual(unit, "");

    await using machine = await DebianMachine.boot({ hasSystemd: true });
    for (const { name } of Deno.readDirSync(folder.path)) {
      Deno.copyFileSync(`${folder.path}/${name}`, machine.path(`/opt/${name}`));
    }
    Deno.copyFileSync(SERF_FILE[0], machine.path("/opt/serf"));
    await machine.call(MACHINE);
    // Some small kernels lack this kind of link.
    const kind = await machine.run("ip link add x type dummy && ip link del x");
    const link = "ExecStart=ip link add serf0 type";
    Deno.writeTextFileSync(
      machine.path("/etc/systemd/system/serf-dns.service"),
      kind.code === 0 ? unit : unit.replace(
        `${link} dummy`,
        `${link} veth peer name serf1\nExecStart=ip link set serf1 up`,
      ),
    );
    await machine.call("systemctl enable --now serf-dns");
    const ask = async (name: string) =>
      (await machine.run(`dig +short +time=2 +tries=1 @127.0.0.53 ${name}`))
        .stdout.trim();
    const isRight = async () =>
      await ask("www.example.com") === "192.0.2.7" &&
      await ask("web.role.serf") === "127.0.0.2";
    await until("both names are right", isRight);
    await machine.call("systemctl restart systemd-resolved");
    await until("both names are right after a restart", isRight);
  },
});
