/** The notes for the guide "Run commands on a fleet"; see `notes.ts`. */

import { CONTINUES, eventually, on } from "./guides.ts";
import type { Page } from "./notes.ts";

/** Runs the line of the crontab as cron would. What it prints, cron would mail. */
const NIGHT = `env -i $(head -n 1 /etc/cron.d/cleanup) \\
  sh -c "$(tail -n 1 /etc/cron.d/cleanup | cut -d ' ' -f 7-)" > mail 2>&1`;

/** Starts a job that outlasts the drain, and waits until it runs. */
const SLOW_JOB = `
  sed -i '$i [ $target != slow ] || { touch /var/lib/serf/began; sleep 3; touch /var/lib/serf/ended; }' /etc/serf/job.sh
  (serf query -results -node=web1 job slow > /dev/null &)
  ${eventually("test -e /var/lib/serf/began")}`;

/** Waits until this machine knows so many members with a tag. */
function knows(count: number, tag: string): string {
  return eventually(`[ $(serf members -tag ${tag} | grep -c .) = ${count} ]`);
}

export const FLEET: Readonly<Record<string, Page>> = {
  "docs/guides/fleet.md": {
    ...CONTINUES,
    needs: ["jq"],
    before: "mkdir -p /etc/cron.d",
    notes: {
      "serf query -results -format=json": { first: knows(2, "worker=yes") },
      "cat > /etc/cron.d/cleanup": {
        last: `${NIGHT} && cat mail /var/log/cleanup.log && test ! -s mail &&
          serf rollout -status cleanup | grep web2 &&
          echo app | run-job -format=json | jq -e '.results[0].began == "yes"'`,
      },
      "serf drain -reason": { first: SLOW_JOB },
      "serf query -results -node=web1": { last: "test -e /var/lib/serf/ended" },
      "serf drain -undo": { last: knows(0, "drain=yes") },
    },
    after: [
      "true" + on(
        "web1",
        `sed -i 's/find .tmp.*-delete/false/' /etc/serf/worker.json && serf reload`,
      ),
      // A failed night is mailed in one line, and the other worker is still cleaned.
      "true" + on(
        "lb",
        `${
          knows(0, "drain=yes")
        } && ! ${NIGHT} && cat mail /var/log/cleanup.log &&
        [ $(wc -l < mail) = 1 ] && grep 'cleanup: web1 failed' mail && grep 'web2 ok' /var/log/cleanup.log`,
      ),
      "serf drain",
      "true" + on(
        "lb",
        `${
          knows(3, "drain=yes")
        } && ! run-job < /dev/null 2> said && grep 'No worker' said`,
      ),
    ],
  },
};
