/** The notes for the README and the reference; see `notes.ts`. */

import {
  CONTINUES,
  eventually,
  on,
  RESTART_AGENT,
  statusSays,
} from "./guides.ts";
import type { Page } from "./notes.ts";
import { DENO } from "./sandbox.ts";

/** What `docs/reference/install.md` does. */
const INSTALLED = `
  useradd --system --home-dir /var/lib/serf --shell /usr/sbin/nologin serf
  install -d -o serf -g serf -m 711 /var/lib/serf
  install -D -m 644 serf/packaging/config/service.json /etc/serf/00-service.json`;

/** 16 bytes. */
const KEY = "AAECAwQFBgcICQoLDA0ODw==";
/** What the page about HTTP takes for granted. */
const HTTP_AGENT =
  `-event-log=/tmp/events -config-file=/root/web.json -encrypt=${KEY}`;
const BUILT = "builds the program that runs here";
const SIMULATED = "test/cmd/operations_test.ts makes these faults";
const PACKED = "test/packaging/npm_test.ts installs the package";
const EMBEDDED = "test/packaging/library_test.ts runs these programs";
const DOCKER = "test/packaging/docker/docker_test.ts types it";
const KUBERNETES = "test/packaging/kubernetes/real_cluster.ts types it";
const SYSTEMD = "needs systemd as process 1";

/** The effect of each recipe for a kind of plug-in, on the machine that has it. */
const RECIPES_WORK = `! serf plugin status | grep any-content` +
  on("lb", eventually("getent hosts web2 | grep ^10.0.0.3")) +
  on(
    "lb",
    eventually(
      `promtool query instant http://127.0.0.1:9090 'count(up{job="serf"})' | grep '=> 3 '`,
    ),
  ) +
  on(
    "web1",
    eventually("dig +short @127.0.0.1 web2.serf.example | grep -x 10.0.0.3"),
  ) +
  on(
    "web2",
    eventually("dig +short @127.0.0.1 web1.serf.example | grep -x 10.0.0.2"),
  ) +
  ` && ${
    eventually(
      "! serf plugin status | grep -E '^(hosts|dnsmasq|zone|prometheus): NOT'",
    )
  }`;

export const REFERENCE: Readonly<Record<string, Page>> = {
  "README.md": {
    // This npx is in the place of the one that would download Deno.
    before: `cd serf
      ln -s ${DENO} /usr/local/bin/deno
      install -m 755 /dev/stdin /usr/local/bin/npx << 'END'
#!/bin/sh
shift 2
exec deno "$@"
END`,
    notes: {
      "npx -y deno@2.9.6 task demo": { stays: /n5 sees n1, n2, n3, n4, n5/ },
      "npx -y deno@2.9.6 task test": { skipped: "this is one of the tests" },
      "deno task compile --all": {
        skipped: "downloads a Deno for each system",
      },
      "deno task compile": { first: "rm -rf dist" },
      // The last terminal that was opened is that of web2.
      "dist/serf why web2": { first: "kill -9 -- -$!" },
    },
  },
  "docs/reference/access.md": {
    before: INSTALLED,
    notes: {
      '{\n  "rpc_tls_addr"': { file: "/etc/serf/tls.json" },
      "serf members -rpc-addr=tls:": {
        first: `
          echo 10.0.0.5 n1.example.com >> /etc/hosts
          openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=authority \\
            -keyout ca.key -out ca.pem
          openssl req -newkey rsa:2048 -nodes -subj /CN=n1.example.com \\
            -addext subjectAltName=DNS:n1.example.com \\
            -keyout /etc/serf/node.key -out node.csr
          openssl x509 -req -in node.csr -CA ca.pem -CAkey ca.key -days 365 \\
            -copy_extensions copy -out /etc/serf/node.pem
          serf token create -format=json reader -allow read | jq -r .token > token
          machine n1 5 -config-dir=/etc/serf`,
        fill: { TOKEN: "$(cat token)" },
      },
    },
    needs: ["jq"],
  },
  "docs/reference/dns.md": {
    needs: ["dig"],
    notes: {
      "dig +short @127.0.0.1 -p 7353 web.role": {
        first: `
          machine web2 2 -tag role=web -tag port=80 -tag dc=eu -join=10.0.0.1
          machine web3 3 -tag role=web -tag port=80 -tag dc=us -join=10.0.0.1`,
      },
    },
  },
  "docs/reference/http.md": {
    needs: ["curl"],
    // Answers with an error status count as failures.
    before: `
      printf 'fail-with-body\\nsilent\\nshow-error\\n' > .curlrc
      cat > web.json << 'END'
        { "plugins": [{ "use": "servers-file", "name": "web", "file": "/tmp/servers" }],
          "checks": [{ "name": "web", "tcp": "127.0.0.1:7380" },
                     { "name": "jobs", "ttl": "30s" }] }
END`,
    notes: {
      "serf agent": { more: HTTP_AGENT },
      "curl http://127.0.0.1:7380/openapi": {
        first: `
          machine n1 2 -tag role=web -join=10.0.0.1 -encrypt=${KEY}
          serf event deploy
          while sleep 1; do
            curl --json '{"name": "load", "timeout": "20s"}' \\
              http://127.0.0.1:7380/v1/queries > /dev/null 2>&1 &
          done &`,
      },
      "curl -N 'http://127.0.0.1:7380/v1/queries?": {
        stays: /event: query\nid: /,
      },
      [`curl --json '{"payload": "0.31"}'`]: {
        fill: {
          ID: "$(grep -A 1 'event: query' $terminal | tail -n 1 | cut -c5-)",
        },
      },
      "curl http://127.0.0.1:7380/v1/keys": {
        first: `
          machine web1 1 -http-addr=127.0.0.1:7380 -join=10.0.0.2 ${HTTP_AGENT}`,
      },
      'curl -H "Authorization': {
        first: `
          serf leave
          TOKEN=secret
          machine web1 1 -http-addr=127.0.0.1:7380 -rpc-auth=secret`,
      },
      [`curl --json '{"action"`]: { fill: { '"KEY"': `"${KEY}"` } },
    },
  },
  "docs/reference/checks.md": {
    needs: ["curl"],
    before: `
      echo '{"checks": [{"name": "jobs", "ttl": "30s"}]}' > jobs.json
      machine web1 1 -config-file=jobs.json -http-addr=127.0.0.1:7380`,
  },
  "docs/reference/pushed-files.md": {
    notes: {
      "serf config rollback nginx": {
        first: `
          for n in 1 2 3 4; do
            echo $n | serf config push nginx -
          done`,
      },
    },
  },
  "docs/reference/keys.md": {
    notes: {
      "serf keys -status": { skipped: SIMULATED },
      "serf keys -list": { skipped: SIMULATED },
      "serf keys -encrypt": {
        first: `
          serf keygen -keyring-file=keyring.json
          for n in 1 2 3; do
            echo '{}' > $n.conf
            machine n$n $n -config-file=$n.conf -retry-join=10.0.0.1
            cp keyring.json $n.json
            echo "{\\"keyring_file\\": \\"$n.json\\"}" > $n.conf
          done
          until [ $(serf members | wc -l) = 3 ]; do sleep 0.1; done`,
      },
    },
    after: "serf keys -status | grep 'All members encrypt'",
  },
  "docs/reference/diagnosis.md": {
    notes: {
      "serf timeline": {
        // An agent logs joins together that it sees within three seconds.
        first: `
          until_told() { until serf timeline | grep "$1"; do sleep 0.1; done; }
          machine n1 1 -event-log=/tmp/events
          until_told 'n1 joined'
          machine n2 2 -join=10.0.0.1
          until_told 'n2 joined'
          serf event deploy v42
          until_told 'deploy v42'
          pkill -9 -f node=n2`,
      },
    },
  },
  "docs/reference/library.md": { notes: { "npm ": { skipped: PACKED } } },
  "docs/reference/library-programs.md": {
    notes: { "node ": { skipped: EMBEDDED } },
  },
  "docs/reference/plugins.md": {
    before: "machine web1 1 -tag role=web -tag port=8080",
  },
  "docs/reference/plugin-kinds.md": {
    ...CONTINUES,
    continuesGuide: "docs/guides/twemproxy.md",
    needs: ["dig", "dnsmasq.service", "named", "prometheus", "promtool"],
    before: "true" + on("lb", "sed -i /web/d /etc/hosts") +
      on("web2", "systemctl start named"),
    notes: {
      "systemctl enable --now serf-root": {
        on: "lb",
        first: `serf plugin install hosts &&
          ${statusSays("root-commands: test -s /etc/.hosts.serf.new")} &&
          rm /etc/serf/plugin-hosts.json && serf reload`,
      },
      "serf plugin install dnsmasq": { on: "web1" },
      "usermod -aG bind": {
        on: "web2",
        first: `serf plugin install zone -set=zone=serf.example &&
          ${
          statusSays("usermod -aG bind serf")
        } && rm /etc/serf/plugin-zone.json`,
      },
      "serf plugin install prometheus": { on: "lb" },
      "scrape_configs:": { file: "jobs.yml" },
    },
    after: [
      "true" + on(
        "lb",
        `{ echo 'global: { scrape_interval: 1s }'; cat jobs.yml; } > /etc/prometheus/prometheus.yml &&
         systemctl restart prometheus`,
      ),
      RECIPES_WORK,
      RESTART_AGENT,
      RECIPES_WORK,
    ],
  },
  "docs/reference/root-commands.md": {
    before: "cd serf",
    notes: { "systemctl": { skipped: SYSTEMD } },
  },
  "docs/reference/queries.md": {
    needs: ["jq"],
    before: `
      install -m 755 /dev/stdin /usr/local/bin/systemctl << 'END'
#!/bin/sh
[ "$SERF_SELF_NAME" != web2 ] || { echo Unit web.service not found >&2; exit 5; }
END
      mkdir -p /etc/serf /opt/app
      echo 1.4 > /opt/app/VERSION`,
    notes: {
      '{\n  "event_handlers"': { file: "/etc/serf/handlers.json" },
      "serf query -results disk": {
        // The members share one disk, so web1 reads its version from a file of its own.
        first: `
          echo 1.5 > /opt/app/NEWER
          sed s/VERSION/NEWER/ /etc/serf/handlers.json > web1.json
          machine web1 1 -config-file=web1.json -tag role=web
          machine web2 2 -config-dir=/etc/serf -tag role=web -join=10.0.0.1
          machine db1 3 -config-dir=/etc/serf -tag role=db -join=10.0.0.1`,
      },
    },
  },
  "docs/reference/rollouts.md": {
    before: `
      install -m 755 /dev/stdin /usr/local/bin/install-release << 'END'
#!/bin/sh
[ "$SERF_SELF_NAME" != web3 ] || { echo no space left; exit 1; }
echo "$1 runs"
END
      mkdir /etc/serf
      echo '{ "tags": { "role": "web" }, "event_handlers":
        ["query:deploy=read release; install-release $release"] }' > /etc/serf/web.json`,
    notes: {
      "serf rollout -resume -retry": {
        // The cause is repaired.
        first: "sed -i '/no space left/d' /usr/local/bin/install-release",
      },
      // Without the pauses of ten seconds.
      "serf rollout deploy v41": { fill: { v41: "v41 -settle 0s" } },
      "serf rollout -abort": {
        skipped: "test/cmd/rollout_real_test.ts has a handler that hangs",
      },
      "serf rollout -resume deploy": {
        skipped:
          "test/parts/rollout/client/coordinator_test.ts kills the command in the middle",
      },
      "serf rollout deploy v42": {
        first: `
          machine web1 1 -config-dir=/etc/serf
          for n in 2 3 4; do
            machine web$n $n -config-dir=/etc/serf -join=10.0.0.1
          done`,
      },
    },
  },
  "docs/reference/seeds.md": {
    // A name server for example.com, which knows web2.
    before: `
      mkdir /etc/serf
      echo '{"dns": {"domain": "example.com"}}' > dns.json
      machine web2 2 -dns-addr=10.0.0.2:53 -config-file=dns.json
      echo nameserver 10.0.0.2 > /etc/resolv.conf`,
    notes: {
      "serf seeds": {
        skipped: "test/cmd/seeds_test.ts has sources that fail in these ways",
      },
    },
    after: "until serf members | grep web2; do sleep 0.1; done",
  },
  "docs/reference/install.md": {
    needsRelease: true,
    before: "cp /mnt/* .",
    notes: {
      "npx ": { skipped: BUILT },
      "npm ": { skipped: PACKED },
      "systemctl": { skipped: SYSTEMD },
      "systemd-sysusers": { skipped: SYSTEMD },
      "serf agent -check -user": { skipped: SYSTEMD },
    },
  },
  "docs/reference/containers.md": {
    notes: {
      "docker ": { skipped: DOCKER },
      "./deploy.sh": { skipped: DOCKER },
      "key=$(docker": { skipped: KUBERNETES },
      'echo "{\\"encrypt_key': { skipped: KUBERNETES },
      "kubectl ": { skipped: KUBERNETES },
    },
  },
  "docs/reference/templates.md": {
    needs: ["jq"],
    before: `${INSTALLED}
      ln -s /bin/true /usr/local/bin/systemctl
      ln -s /bin/true /usr/local/bin/poolctl
      machine web1 1 -config-dir=/etc/serf -tag role=web -tag port=8080
      machine web2 2 -tag role=web -tag port=8080 -tag weight=3 -join=10.0.0.1`,
    notes: {
      "# Written by serf. Changes are lost.\n{%-": { file: "pool.liquid" },
    },
  },
  "docs/reference/drains.md": {
    before: `
      echo '{"allow_drain": true}' > drain.json
      machine web1 1
      machine web2 2 -join=10.0.0.1 -config-file=drain.json`,
    // This machine's files are an overlay, on which only the second snapshot is mounted alone.
    after: `
      touch mounted /tmp/mounted && mount --bind /tmp/mounted mounted
      machine web3 3 -snapshot=plain
      machine web4 4 -snapshot=mounted
      ! serf drain -rpc-addr=10.0.0.3:7373 2>&1 | grep 'single file' &&
        serf drain -rpc-addr=10.0.0.4:7373 2>&1 | grep 'single file'`,
  },
  "docs/troubleshooting.md": {
    notes: {
      "serf why": { skipped: SIMULATED },
      "serf doctor": { skipped: SIMULATED },
    },
  },
};
