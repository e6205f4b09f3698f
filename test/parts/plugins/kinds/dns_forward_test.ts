/** The lines of `dns-forward`, in the programs that they are for. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { KIND } from "../../../../lib/parts/plugins/kinds/dns_forward.ts";
import { answers, DnsCluster } from "../../dns/cluster.ts";
import { run } from "../../../tools/run.ts";
import { until } from "../../../tools/until.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { lacksNamespaces } from "../../../tools/network/namespace.ts";
import {
  lacks,
  lacksMoreLoopbacks,
  lacksOwnMounts,
} from "../../../tools/programs.ts";

/** The lines for a program: the paragraphs below its name. */
function linesFor(program: string, address: string): string {
  const text = KIND.instructions({ address, domain: "serf" });
  const [, after = ""] = text.split(new RegExp(`^${program}.*\n\n`, "m"));
  return after.split(/\n\n/)[0] as string;
}

async function started() {
  const cluster = await DnsCluster.start();
  await cluster.join(2);
  const { host, port } = cluster.dns.at;
  return { cluster, address: `${host}:${port}`, at: cluster.takeAddress() };
}

Deno.test("dnsmasq forwards with the lines for it", {
  ignore: lacks("dig", "dnsmasq") || lacksMoreLoopbacks(),
}, async () => {
  const { cluster, address, at } = await started();
  await using _ = cluster;
  const config = cluster.writeFile("serf.conf", linesFor("dnsmasq", address));
  const program = cluster.run("dnsmasq", [
    ...["--keep-in-foreground", "--log-facility=-", "--no-resolv"],
    ...["--no-hosts", "--bind-interfaces", "--pid-file", "--user="],
    ...[`--listen-address=${at.host}`, `--port=${at.port}`],
    ...[`--conf-file=${config}`, "--stop-dns-rebind"],
  ]);
  await answers(at, ["web.role.serf"], ["127.0.0.2"], program);
  await answers(
    at,
    ["SRV", "_web._tcp.serf"],
    ["0 256 80 web2.node.serf."],
    program,
  );
});

Deno.test("unbound forwards with the lines for it", {
  ignore: lacks("dig", "unbound") || lacksMoreLoopbacks(),
}, async () => {
  const { cluster, address, at } = await started();
  await using _ = cluster;
  const lines = cluster.writeFile("serf.conf", linesFor("unbound", address));
  const config = cluster.writeFile(
    "unbound.conf",
    `server:
  interface: ${at.host}@${at.port}
  do-daemonize: no
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
remote-control:
  control-enable: no
include: "${lines}"
`,
  );
  // Without this, it ignores the agent for a quarter of an hour after an outage of minutes.
  const probing = ["unbound-checkconf", "-o", "infra-keep-probing", config];
  assert.equal((await run(probing)).stdout, "yes\n");
  const program = cluster.run("unbound", ["-d", "-c", config]);
  await answers(at, ["web.role.serf"], ["127.0.0.2"], program);
});

Deno.test(
  "the status notices rebind protection, and a name server that programs ask first",
  {
    ignore: lacks("dnsmasq", "unshare") || lacksNamespaces() ||
      lacksOwnMounts(),
  },
  async () => {
    using folder = tempFolder();
    folder.write("resolv.conf", "nameserver 127.0.0.1\n");
    folder.write("nsswitch.conf", "hosts: dns\n");
    // The first dnsmasq has the records of an agent, and the last one knows no name.
    const script = `ip link set lo up
    mount --bind ${folder.at("resolv.conf")} /etc/resolv.conf
    mount --bind ${folder.at("nsswitch.conf")} /etc/nsswitch.conf
    start='dnsmasq --bind-interfaces -C /dev/null --no-resolv --no-hosts --pid-file --user='
    $start --port=7353 --host-record=ns.serf,127.0.0.1 --host-record=a.node.serf,10.0.0.1
    $start --server=/serf/127.0.0.1#7353 --stop-dns-rebind --rebind-localhost-ok $0
    $start --listen-address=127.0.0.53 --address=/#/
    "$@"`;
    const program = fileURLToPath(new URL("../one_plugin.ts", import.meta.url));
    const statusWith = async (option: string) => {
      const { stdout, stderr } = await run([
        ...["unshare", "--net", "--mount", "--pid", "--kill-child"],
        ...["sh", "-ec", script, option, Deno.execPath(), "run", "-A", program],
        ...['{"use": "dns-forward"}', "a=10.0.0.1"],
      ]);
      return stdout + stderr;
    };
    assert.match(await statusWith(""), /drops the address of a\.node\.serf/);
    const working = await statusWith("--rebind-domain-ok=/serf/");
    assert.match(working, /"verified":true/);
    assert.doesNotMatch(working, /resolv\.conf/);

    folder.write(
      "resolv.conf",
      "nameserver 127.0.0.53\nnameserver 127.0.0.1\n",
    );
    const second = await statusWith("--rebind-domain-ok=/serf/");
    assert.match(second, /forwards serf first in \/etc\/resolv\.conf/);
    // An error would block the drains of all members.
    assert.match(second, /"verified":true/);
  },
);

Deno.test("inspect() finds the agent", async () => {
  await using cluster = await DnsCluster.start();
  const { host, port } = cluster.dns.at;
  const domain = "serf";
  const found = async (address: string) =>
    (await KIND.inspect?.({ address, domain }))?.[0]?.isGood;
  // The question or the answer may be lost.
  await until("an answer", async () => await found(`${host}:${port}`) === true);
  assert.equal(await found(cluster.takeAddress().text), false);
});

Deno.test("open() refuses an address or domain of the wrong form", () => {
  const tools = { log: () => {}, wake: () => {} };
  for (const address of ["127.0.0.1", "localhost:53"]) {
    assert.throws(() => KIND.open({ address, domain: "serf" }, tools), {
      name: "SyntaxError",
    });
  }
  const address = "127.0.0.1:53";
  assert.throws(() => KIND.open({ address, domain: "a b" }, tools), {
    name: "SyntaxError",
  });
});
