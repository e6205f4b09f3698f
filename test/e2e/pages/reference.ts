/** The notes for the reference pages about installation, security and APIs; see `notes.ts`. */

import { INSTALLED, type Page, SIMULATED, SYSTEMD } from "./notes.ts";

/** 16 bytes. */
const KEY = "AAECAwQFBgcICQoLDA0ODw==";
/** What the page about HTTP takes for granted. */
const HTTP_AGENT =
  `-event-log=/tmp/events -config-file=/root/web.json -encrypt=${KEY}`;
const BUILT = "builds the program that runs here";

const PACKED = "test/packaging/npm_test.ts installs the package";
const DOCKER = "test/packaging/docker/docker_test.ts types it";
const KUBERNETES = "test/packaging/kubernetes/real_cluster.ts types it";

export const REFERENCE: Readonly<Record<string, Page>> = {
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
    needs: ["curl", "jq"],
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
            serf query -timeout=20s load > /dev/null 2>&1 &
          done &`,
      },
      [`curl -H "$AUTH" -N 'http://127.0.0.1:7380/v1/queries?`]: {
        stays: /event: query\nid: /,
      },
      [`curl -H "$AUTH" --json '{"payload": "0.31"}'`]: {
        fill: {
          ID: "$(grep -A 1 'event: query' $terminal | tail -n 1 | cut -c5-)",
        },
      },
      'curl -H "$AUTH" http://127.0.0.1:7380/v1/keys': {
        first: `
          machine web1 1 -http-addr=127.0.0.1:7380 -join=10.0.0.2 ${HTTP_AGENT}
          AUTH="Authorization: Bearer $(serf ui -format=json | jq -r .token)"`,
      },
      'curl -H "Authorization': {
        first: `
          serf leave
          TOKEN=secret
          machine web1 1 -http-addr=127.0.0.1:7380 -rpc-auth=secret`,
      },
      [`curl -H "$AUTH" --json '{"action"`]: { fill: { '"KEY"': `"${KEY}"` } },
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
  "docs/reference/library.md": { notes: { "npm ": { skipped: PACKED } } },
  "docs/reference/network.md": {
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
  "docs/reference/upgrade.md": {
    notes: {
      "new/usr/bin/serf": {
        skipped: "needs an installed service, and another version's package",
      },
    },
  },
  "docs/reference/containers.md": {
    notes: {
      "docker ": { skipped: DOCKER },
      "./deploy.sh": { skipped: DOCKER },
      "admin=$(docker": { skipped: KUBERNETES },
      "hash=$(printf": { skipped: KUBERNETES },
      "allow=": { skipped: KUBERNETES },
      "key=$(docker": { skipped: KUBERNETES },
      'echo "{\\"encrypt_key': { skipped: KUBERNETES },
      "kubectl ": { skipped: KUBERNETES },
    },
  },
};
