/** The notes for `docs/start.md` and the guides, which run on three machines; see `notes.ts`. */

import type { Note, Page } from "./notes.ts";

const MACHINES = ["lb", "web1", "web2"];
const CONTINUES = { machines: MACHINES, continuesStart: true };

const WEB_SERVERS_ALIVE = `
  until [ $(serf members -status=alive -tag role=web | wc -l) = 2 ]; do sleep 0.1; done`;

/** The reader's service. It runs as another user, and reads its files when it starts. */
const WEB_SERVICE = `
  if [ $(hostname) != lb ]; then
    mkdir /srv/web && echo ok > /srv/web/health
    printf '%s\\n' [Service] User=nobody RuntimeDirectory=web \\
      'ExecStartPre=-cp -r /srv/web/. /var/lib/serf/web.json /run/web' \\
      'ExecStart=python3 -m http.server 8080 -d /run/web' > /etc/systemd/system/web.service
    systemctl start web
    until curl -fs http://127.0.0.1:8080/health; do sleep 0.1; done
  fi`;

/** Commands for one machine, in a script that runs on all. An earlier failure remains one. */
function on(machine: string, commands: string): string {
  return `\n[ $? = 0 ] && if [ $(hostname) = ${machine} ]; then ${commands}; fi`;
}

const START_NOTES: Readonly<Record<string, Note>> = {
  "npx ": { skipped: "test/packaging/release_test.ts builds the package" },
  "serf keygen": { copied: ["keyring.json"] },
};

/** The steps of `docs/start.md` that the guides rest on. `dpkg` is faster than `apt`. */
export const SET_UP: Page & { readonly endsBefore: string } = {
  endsBefore: "\n## 6. ",
  notes: {
    ...START_NOTES,
    "apt install": { fill: { "apt install": "dpkg --install" } },
  },
  after: WEB_SERVERS_ALIVE,
};

export const GUIDES: Readonly<Record<string, Page>> = {
  "docs/start.md": {
    needs: ["curl"],
    machines: MACHINES,
    notes: {
      ...START_NOTES,
      "serf query": { first: WEB_SERVERS_ALIVE },
    },
    after: `${WEB_SERVERS_ALIVE}
      curl -fs $(serf ui) | grep '<title>' &&
        serf keys -status | grep 'All members encrypt'`,
  },
  "docs/guides/haproxy.md": {
    ...CONTINUES,
    needs: ["curl", "haproxy", "python3"],
    before: WEB_SERVICE + on("lb", "systemctl start haproxy"),
    // When a service has died, and nobody has noticed yet, only the retries save requests.
    after: on(
      "lb",
      `until serf plugin status | grep '2 of 2 get traffic$'; do sleep 0.1; done
       grep 'server web2 10.0.0.3:8080' /etc/haproxy/haproxy.cfg && systemctl reload haproxy`,
    ) + on(
      "web2",
      `systemctl stop web && curl -fs --fail-early 'http://lb/health?[1-4]' &&
       until serf why web2 | grep 'check web'; do sleep 0.2; done`,
    ),
  },
  "docs/guides/nginx.md": {
    ...CONTINUES,
    needs: ["curl", "nginx", "python3"],
    before: WEB_SERVICE + on("lb", "systemctl start nginx"),
    // No advice that the reader has followed is repeated.
    after: on(
      "lb",
      `! serf reload 2>&1 | grep 'permission denied' &&
      ! serf plugin install nginx -dry-run | grep root-commands`,
    ),
  },
  "docs/guides/dns.md": {
    ...CONTINUES,
    needs: ["dig", "unbound"],
    // The file may be a link, or a mount of this machine.
    before:
      "rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 > /etc/resolv.conf",
    after: on(
      "lb",
      "until serf plugin status | grep 'dns-forward: in step'; do sleep 0.1; done",
    ),
  },
  "docs/guides/deploys.md": {
    ...CONTINUES,
    needs: ["curl", "pkaction", "python3"],
    before: `${WEB_SERVICE}
      printf '%s\\n' [Service] 'ExecStart=sleep 600' > /etc/systemd/system/other.service
      echo '{ "event_handlers": ["query:restart=systemctl restart web",
        "query:stop=systemctl stop web", "query:other=systemctl restart other"] }' \\
        > /etc/serf/more.json
      serf reload` + on(
      "web2",
      // Without the rule, the failure points to a page that the package has.
      `test -f $(serf query -results -node=web2 restart |
        sed -n 's/^web2 .*authentication required. See //p' | grep . || echo none)`,
    ),
    notes: {
      "apt install polkitd": { skipped: "the machines have it" },
      "serf rollout": { first: WEB_SERVERS_ALIVE },
    },
    // The rule allows no other verb, unit or user.
    after: on(
      "web2",
      `grep -x v42 /run/web/release &&
        serf query -results -where role=web stop | grep -x '0 of 2 succeeded.*' &&
        serf query -results -where role=web other | grep -x '0 of 2 succeeded.*' &&
        systemctl is-active web &&
        ! setpriv --reuid=nobody --clear-groups --regid=nogroup systemctl restart web`,
    ),
  },
  "docs/guides/pushed-files.md": {
    ...CONTINUES,
    needs: ["curl", "python3"],
    before: WEB_SERVICE,
    notes: { "serf config push web": { first: WEB_SERVERS_ALIVE } },
    after: on("web1", "grep '\"workers\": 4' /run/web/web.json"),
  },
  "docs/guides/monitoring.md": {
    ...CONTINUES,
    needs: ["prometheus", "promtool"],
    notes: { "scrape_configs:": { file: "jobs.yml" } },
    // The job for all agents, which require a token.
    after: `
      echo '{ "rpc_auth": "secret", "http_addr": "0.0.0.0:7380" }' > /etc/serf/z.json
      serf reload` + on(
      "lb",
      `{ echo 'global: { scrape_interval: 1s }'; sed s/TOKEN/secret/ jobs.yml; } \\
         > /etc/prometheus/prometheus.yml && systemctl restart prometheus`,
    ) + on(
      "web2",
      `until promtool query instant http://lb:9090 'sum(up{instance=~"10.0.0.*:7380"})' |
         grep '=> 3 '; do sleep 0.3; done`,
    ),
  },
  "docs/guides/keys-and-tokens.md": {
    ...CONTINUES,
    notes: {
      "serf token create root": {
        copied: ["/root/serf-token", "/etc/serf/tokens"],
      },
    },
    after: `! SERF_RPC_AUTH= serf members && serf members` +
      on("lb", "! SERF_RPC_AUTH=$(cat ci-token) serf members"),
  },
  "docs/guides/from-hashicorp.md": {
    needs: ["jq"],
    machines: MACHINES,
    hasDebiansSerf: true,
    before: `
      echo '{ "encrypt_key": "AAECAwQFBgcICQoLDA0ODw==", "retry_interval": "1s",
        "retry_join": ["10.0.0.1"] }' > /etc/serf/serf.json
      systemctl enable --now serf
      until serf members | grep '^lb .* alive'; do sleep 0.1; done`,
    after: `
      until [ $(serf members -status=alive | wc -l) = 3 ]; do sleep 0.1; done
      [ $(ps -o user= -p $(systemctl show -P MainPID serf)) = serf ]` +
      on(
        "web2",
        "serf keys -install=$(serf keygen) && ! serf keys -status | grep ' no '",
      ),
  },
};
