/**
 * Takes over a site with TLS as `docs/guides/haproxy.md` says, with the package, systemd and
 * `serf-root`, while requests run. `test/e2e/takeover_test.ts` has other sites.
 */

import assert from "node:assert/strict";
import { CERTIFICATES } from "../parts/plugins/kinds/haproxy/services.ts";
import { DebianCluster } from "../tools/debian_cluster.ts";
import { lacksBootedMachine } from "../tools/debian_machine.ts";
import { lacks } from "../tools/programs.ts";
import { untilTrue } from "../tools/until.ts";

const CONFIG = "/etc/haproxy/haproxy.cfg";
/** Root accepts `ca-file` only if its list has these arguments, or a line has them exactly so. */
const TLS = "ssl verify required ca-file /etc/haproxy/ca.pem";

const WEB_SERVER = `cat >> ${CONFIG} << END
frontend app
    bind :8443 ssl crt /etc/haproxy/one.pem
    http-request return content-type text/plain string $(hostname)
END
systemctl start haproxy`;

const BALANCER = `cat >> ${CONFIG} << END
frontend http
    bind :80
    default_backend web
backend web
    server s1 web1:8443 ${TLS} check maxconn 10
    server s2 web2:8443 ${TLS} check maxconn 20
END
systemctl start haproxy`;

const CLIENT = `systemd-run --unit=client sh -c \\
  'while sleep 0.02; do echo $(curl -fs http://127.0.0.1/ || echo failed); done > /root/answers'`;

Deno.test({
  name:
    "a site with TLS is taken over with the package, without a failed request",
  ignore: lacksBootedMachine() || lacks("haproxy", "curl"),
  async fn() {
    await using cluster = await DebianCluster.boot(["lb", "web1", "web2"]);
    const read = (name: string): string =>
      Deno.readTextFileSync(`${CERTIFICATES}/${name}`);
    for (const [name, machine] of cluster.machines) {
      const tags = name === "lb" ? {} : { role: "web", port: "8443" };
      const settings = JSON.stringify({ retry_join: ["10.0.0.1"], tags });
      await machine.call(`set -e
        echo '${read("ca.pem")}' > /etc/haproxy/ca.pem
        echo '${read("one.pem")}${read("one.key")}' > /etc/haproxy/one.pem
        apt install /root/serf_*.deb
        echo '${settings}' > /etc/serf/serf.json
        systemctl restart serf
        ${name === "lb" ? BALANCER : WEB_SERVER}`);
    }
    const lb = cluster.at("lb");
    const prints = (command: string, pattern: RegExp): Promise<void> =>
      untilTrue(`${command} prints ${pattern}`, async () => {
        const output = await lb.call(`${command} || [ $? = 3 ]`);
        return pattern.test(output) || output;
      }, { withinMs: 120_000 });
    const bothAnswer = (): Promise<void> =>
      prints("curl -s 'http://127.0.0.1/?[1-2]'", /^(web1web2|web2web1)$/);
    await bothAnswer();
    await prints("serf members -status=alive | wc -l", /^3/);
    await lb.call(CLIENT);

    const said = await lb.call(`set -e
      systemctl enable --now serf-root.socket
      echo haproxy -c -f /etc/haproxy/.haproxy.cfg.serf.new >> /etc/serf/root-commands
      usermod -aG haproxy serf
      systemctl restart serf
      serf plugin install haproxy -where role=web -set backend=web || [ $? = 3 ]`);
    assert.ok(said.includes(`server_args=${TLS} check'`), said);

    // The running HAProxy has the members, but a reload without the lines would have no server.
    await prints("serf plugin status", /the file cannot be updated/);
    const status = await lb.call("serf plugin status || [ $? = 3 ]");
    assert.match(
      status,
      /Keep the lines "server s1", .* until the plug-in is in/,
    );
    assert.doesNotMatch(status, /Delete the line/);

    const [allowed] = /server-args .*/.exec(said) ?? [];
    await lb.call(`echo '${allowed}' >> /etc/serf/root-commands`);
    await prints(
      "serf plugin status",
      /Delete the lines "server s1", "server s2"/,
    );
    await lb.call(
      `sed -i '/server s[12] /d' ${CONFIG} && systemctl reload haproxy`,
    );
    await prints("serf plugin status", /^haproxy: in step(?!.*warning)/s);
    await lb.call(
      ": > /root/mark; until [ /root/answers -nt /root/mark ]; do sleep 0.1; done",
    );
    await lb.call("systemctl stop client");
    assert.equal((await lb.call("sort -u /root/answers")).trim(), "web1\nweb2");
    await bothAnswer();
  },
});
