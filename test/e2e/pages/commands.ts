/** The notes for the reference pages about commands, handlers and settings; see `notes.ts`. */

import type { Page } from "./notes.ts";

export const COMMANDS: Readonly<Record<string, Page>> = {
  "docs/reference/commands.md": {
    notes: {
      "serf members -where role=web": {
        first: `
          machine web1 1 -tag role=web
          machine web2 2 -tag role=web -join=10.0.0.1
          machine db1 3 -tag role=db -join=10.0.0.1`,
      },
    },
  },
  "docs/reference/handlers.md": {
    notes: {
      "#!/bin/sh": { file: "/usr/local/bin/log-web-servers" },
      "cat /tmp/joins": {
        first: `
          machine web1 2 -tag role=web -tag dc=eu -join=10.0.0.1
          until grep web1 /tmp/joins; do sleep 0.1; done
          # The agent is the child of the job.
          kill -9 $(pgrep -P $!)`,
      },
    },
  },
  "docs/reference/json.md": {
    needs: ["jq"],
    before: "machine web1 1 -tag role=web",
  },
  "docs/reference/monitoring.md": {
    notes: {
      "serf why web2": {
        first: `
          # The agent of the example for OpenTelemetry has the port.
          unset OTEL_DENO
          serf leave
          while serf info; do sleep 0.1; done
          machine web1 1
          first=$!
          machine web2 2 -join=10.0.0.1
          # The agent is the child of the job.
          kill -9 $(pgrep -P $!)
          until serf members | grep failed; do sleep 0.1; done`,
      },
      "serf timeline": {
        // An agent logs joins together that it sees within three seconds.
        first: `
          kill $first; wait $first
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
      "serf query -results -group version": {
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
  "docs/reference/rollouts.md": {
    before: `
      install -m 755 /dev/stdin /usr/local/bin/install-release << 'END'
#!/bin/sh
[ "$SERF_SELF_NAME" != web3 ] || { echo no space left; exit 1; }
echo "$1 runs"
END
      mkdir /etc/serf
      echo '{ "tags": { "role": "web" }, "checks": [{ "name": "web", "exec": "true" }], "event_handlers":
        ["query:deploy=read release; install-release $release"] }' > /etc/serf/web.json`,
    notes: {
      "serf rollout -resume -retry": {
        // The cause is repaired.
        first: "sed -i '/no space left/d' /usr/local/bin/install-release",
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
};
