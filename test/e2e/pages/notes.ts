/**
 * What a test must know to follow the pages, beyond what it reads in them: what a reader
 * has done before, what the page tells in prose, and why a command cannot run here.
 *
 * A command without a note runs as it is, and must succeed. So a new one in a page needs
 * a note only if it cannot.
 */

import type { ProgramName } from "../../tools/programs.ts";

export interface Page {
  readonly needs?: readonly ProgramName[];
  /** Whether the reader has the files of a release. */
  readonly needsRelease?: boolean;
  /** Whether the commands need a machine that has booted with systemd. */
  readonly hasSystemd?: boolean;
  /**
   * The host names of several such machines, see `tools/debian_cluster.ts`. Each has our
   * package in the reader's folder. Commands run on all of them until a note says `on`.
   */
  readonly machines?: readonly string[];
  /** What the reader has done before, as commands; on each of the `machines`. */
  readonly before?: string;
  /** By the beginning of a block or a command. */
  readonly notes?: Readonly<Record<string, Note>>;
  /** What must work at the end; on each of the `machines`. */
  readonly after?: string;
}

export interface Note {
  /** Why it does not run. */
  readonly skipped?: string;
  /** Those of the page's `machines` on which this block and the following ones run. */
  readonly on?: readonly string[];
  /** What is done directly before. */
  readonly first?: string;
  /** Flags of the agent that the page names in prose, or in its settings. */
  readonly more?: string;
  /** What a reader writes in the place of words. */
  readonly fill?: Readonly<Record<string, string>>;
  /** The file into which the page puts a text. */
  readonly file?: string;
  /** It runs in a terminal of its own, and says this. */
  readonly stays?: RegExp;
}

/** What `docs/reference/service.md` does. */
const INSTALLED = `
  useradd --system --home-dir /var/lib/serf --shell /usr/sbin/nologin serf
  install -d -o serf -g serf -m 711 /var/lib/serf
  install -D -m 644 serf/packaging/config/service.json /etc/serf/00-service.json`;

/** Our package, whose agent is a service of the user `serf`. */
const PACKAGE = `
  dpkg --install /mnt/serf_*.deb
  until serf info -ready; do sleep 0.1; done`;

const THREE_ALIVE =
  "until [ $(serf members -status=alive -tag role=web | wc -l) = 3 ]; do sleep 0.1; done";

/** 16 bytes. */
const KEY = "AAECAwQFBgcICQoLDA0ODw==";
/** What the page about HTTP takes for granted. */
const HTTP_AGENT =
  `-event-log=/tmp/events -config-file=/root/web.json -encrypt=${KEY}`;
const BUILT = "builds the program that runs here";
const SIMULATED = "test/cmd/operations_test.ts makes these faults";
const PACKED = "test/packaging/npm_test.ts installs the package";
const EMBEDDED = "test/packaging/library_test.ts runs these programs";
const SYSTEMD = "needs systemd as process 1";

export const PAGES: Readonly<Record<string, Page>> = {
  "README.md": {
    // In the place of the one that would download Deno, and of what it compiles.
    before: `cd serf
      install -D /usr/local/bin/serf dist/serf
      install -m 755 /dev/stdin /usr/local/bin/npx << 'END'
#!/bin/sh
shift 2
exec deno "$@"
END`,
    notes: {
      "npx -y deno@2.9.6 task demo": { stays: /n5 sees n1, n2, n3, n4, n5/ },
      "npx -y deno@2.9.6 task compile": { skipped: BUILT },
      "npx -y deno@2.9.6 task test": { skipped: "this is one of the tests" },
    },
    after: `
      pkill -9 -f node=web2
      until ./dist/serf members | grep 'web2 .* failed'; do sleep 0.1; done
      ./dist/serf why web2`,
  },
  "docs/reference/access.md": {
    before: INSTALLED,
    notes: {
      '{ "tokens_file"': { file: "/etc/serf/access.json" },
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
  "docs/reference/executable.md": {
    before: "cd serf; install -D /usr/local/bin/serf dist/serf",
    notes: {
      "deno task compile": { skipped: BUILT },
    },
  },
  "docs/guides/deploys.md": {
    needs: ["pkaction"],
    machines: ["web1", "web2", "web3"],
    // A cluster, and a service that reads its release when it starts, as another user.
    before: `
      apt install ./serf_*.deb
      echo '{ "retry_join": ["10.0.0.1", "10.0.0.2"], "retry_interval": "1s",
        "tags": { "role": "web" }, "event_handlers": [
          "query:restart=systemctl restart web", "query:stop=systemctl stop web",
          "query:other=systemctl restart other" ] }' > /etc/serf/serf.json
      printf '%s\\n' [Service] User=nobody RuntimeDirectory=%N 'ExecStart=sleep 600' \\
        'ExecStartPre=-cp /srv/web/release /run/%N/' |
        tee /etc/systemd/system/other.service > /etc/systemd/system/web.service
      systemctl daemon-reload && systemctl start web other && systemctl restart serf`,
    notes: {
      "serf query -results restart": { on: ["web1"], first: THREE_ALIVE },
      "apt install polkitd": { on: ["web1", "web2", "web3"] },
      "serf rollout": {
        on: ["web1"],
        first: THREE_ALIVE,
        // Without the pauses of ten seconds.
        fill: { v42: "v42 -settle 0s" },
      },
    },
    after: `
      grep -x v42 /run/web/release &&
        serf query -results stop | grep -x '0 of 3 succeeded.*' &&
        serf query -results other | grep -x '0 of 3 succeeded.*' &&
        systemctl is-active web &&
        ! setpriv --reuid=nobody --clear-groups --regid=nogroup systemctl restart web`,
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
    needs: ["curl", "python3", "systemd-analyze"],
    needsRelease: true,
    hasSystemd: true,
    before: `${PACKAGE}
      mkdir /tmp/site && echo ok > /tmp/site/health
      python3 -m http.server 8080 --directory /tmp/site > /tmp/http.log 2>&1 &
      echo '{"node_name": "web1", "checks": [{"name": "jobs", "ttl": "30s"}],
        "http_addr": "127.0.0.1:7380"}' > /etc/serf/jobs.json
      systemctl restart serf`,
  },
  "docs/reference/pushed-files.md": {
    notes: {
      "serf config push -canary": {
        skipped: "test/agent/config_push_test.ts has members that refuse",
      },
      "serf config rollback nginx": {
        first: `
          for n in 1 2 3 4; do
            echo $n > nginx.conf
            serf config push nginx nginx.conf
          done`,
      },
    },
  },
  "docs/reference/keys.md": {
    needs: ["systemd-analyze"],
    needsRelease: true,
    hasSystemd: true,
    before: PACKAGE,
    notes: {
      "install -m 600 keyring": { first: "cp /var/lib/serf/keyring.json ." },
      '{ "keyring_file"': { file: "/etc/serf/keys.json" },
      "serf keys -rotate": {
        first: `
          systemctl restart serf
          for n in 2 3; do
            cp keyring.json $n.json
            machine n$n $n -keyring-file=$n.json -join=10.0.0.1
          done`,
      },
      "serf keys -encrypt": {
        first: `
          pkill -9 -f node=n
          while pgrep -f node=n; do sleep 0.1; done
          rm /tmp/n?.log
          mv /etc/serf/keys.json .
          systemctl restart serf
          for n in 2 3; do
            echo '{}' > $n.conf
            machine n$n $n -config-file=$n.conf -join=10.0.0.1
            cp keyring.json $n.json
            echo "{\\"keyring_file\\": \\"$n.json\\"}" > $n.conf
          done
          install -o serf -g serf -m 600 keyring.json /var/lib/serf/
          mv keys.json /etc/serf/`,
      },
    },
  },
  "docs/reference/diagnosis.md": {
    notes: {
      "serf why": { skipped: SIMULATED },
      "serf doctor": { skipped: SIMULATED },
      "serf keys": { skipped: SIMULATED },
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
  "docs/reference/library.md": {
    notes: {
      "npm ": { skipped: PACKED },
      "node ": { skipped: EMBEDDED },
    },
  },
  "docs/reference/plugins.md": {
    needs: ["haproxy", "systemd-analyze"],
    needsRelease: true,
    hasSystemd: true,
    before:
      "dpkg --install /mnt/serf_*.deb; until serf info -ready; do sleep 0.1; done",
    notes: {
      "serf tags": {
        first: `
          printf 'frontend all\\n bind :80\\n default_backend web\\nbackend web\\n' \\
            >> /etc/haproxy/haproxy.cfg
          systemctl restart haproxy`,
      },
      "serf plugin render": {
        first: `serf plugin render haproxy -dir=/etc/serf \\
          -members=three_servers.json > expected`,
      },
    },
    // The page lists the steps for the rights in prose. The restart drops the tags, and the
    // plug-in waits for a member that it selects.
    after: `
      systemctl enable --now serf-root.socket
      echo haproxy -c -f /etc/haproxy/.haproxy.cfg.serf.new >> /etc/serf/root-commands
      usermod -aG haproxy serf
      systemctl restart serf
      until serf tags -set role=web -set port=8080; do sleep 0.2; done
      until serf plugin status | grep '^haproxy: in step'; do sleep 0.2; done
      grep 'server .* 10.0.0.1:8080' /etc/haproxy/haproxy.cfg &&
        systemctl reload haproxy`,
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
      ln -s /bin/true /usr/local/bin/systemctl
      mkdir /etc/serf`,
    notes: {
      "#!/bin/sh\n# /etc/serf/deploy.sh": { file: "/etc/serf/deploy.sh" },
      '{\n  "tags": { "role": "web" }': { file: "/etc/serf/web.json" },
      "serf rollout -resume -retry": {
        // The cause is repaired.
        first: "sed -i '/no space left/d' /usr/local/bin/install-release",
      },
      // Without the pauses of ten seconds.
      "serf rollout deploy v41": { fill: { v41: "v41 -settle 0s" } },
      "serf rollout -abort": {
        skipped: "test/cmd/rollout_test.ts has a handler that hangs",
      },
      "serf rollout -resume deploy": {
        skipped:
          "test/operator/steering_test.ts kills the command in the middle",
      },
      "serf rollout deploy v42": {
        first: `
          chmod +x /etc/serf/deploy.sh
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
      "apt ": { skipped: "test/packaging/debian_test.ts installs the package" },
      "rm /etc/systemd": { skipped: SYSTEMD },
      "systemctl": { skipped: SYSTEMD },
      "npm ": { skipped: PACKED },
    },
  },
  "docs/reference/service.md": {
    needsRelease: true,
    before: `cp /mnt/* .
      tar -xzf serf_*.tar.gz
      cd serf_*/`,
    notes: {
      "systemctl": { skipped: SYSTEMD },
      "systemd-sysusers": { skipped: SYSTEMD },
      "serf agent -check -user": { skipped: SYSTEMD },
      "sudo ": { skipped: "is for macOS" },
      "docker ": { skipped: "needs Docker and the images of a registry" },
      "address=$(docker": { skipped: "needs Docker" },
      'echo "{\\"encrypt_key': { skipped: "needs Kubernetes" },
      "kubectl ": { skipped: "needs Kubernetes" },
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
  "docs/guides/haproxy.md": {
    needs: ["curl", "haproxy", "python3", "systemd-analyze"],
    needsRelease: true,
    hasSystemd: true,
    before: `
      hostname lb
      systemctl start haproxy
      cp /mnt/* .
      mkdir /tmp/web`,
    notes: {
      '{\n  "retry_join"': { file: "/tmp/web/web.json" },
      "frontend https": { file: "/tmp/lines" },
      "systemctl reload haproxy": {
        first: "cat /tmp/lines >> /etc/haproxy/haproxy.cfg",
      },
      "curl ": {
        // Two web servers, each with the files that its machine has on the page.
        first: `
          echo 10.0.0.1 www.example.com >> /etc/hosts
          mkdir /tmp/site && echo well > /tmp/site/health
          for n in 2 3; do
            others python3 -m http.server 8080 --bind 10.0.0.$n \\
              --directory /tmp/site > /tmp/http$n.log 2>&1 &
            cp -r /tmp/web /tmp/web$n
            cp /etc/serf/key.json /tmp/web$n
            sed -i "s/127.0.0.1/10.0.0.$n/" /tmp/web$n/web.json
            machine web$((n - 1)) $n -config-dir=/tmp/web$n
          done
          until serf plugin status -format=json | grep '"up": *2'; do sleep 0.2; done`,
      },
      "serf members": {
        // Nobody has noticed yet, so only the retries save these requests.
        first: `
          pkill -f 'bind 10.0.0.3'
          curl --fail --fail-early --cacert site.crt \\
            'https://www.example.com/health?[1-4]'`,
      },
    },
    after: `
      for i in 1 2 3 4; do
        curl --cacert site.crt https://www.example.com/health
      done
      serf why web2 | grep 'check web'`,
  },
  "docs/reference/views.md": {
    before: `
      echo '{"allow_drain": true}' > drain.json
      machine web1 1
      machine web2 2 -join=10.0.0.1 -config-file=drain.json`,
  },
};
