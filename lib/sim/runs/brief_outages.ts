/**
 * Runs outages that are shorter than the suspicion timeout: no member may be declared failed
 * because of them.
 *
 *     calm ── a firewall rejects ── calm ── one node is cut off ── calm ── another one ...
 *
 * They follow the plan of a run, when all nodes agree again. During the plan, faults overlap,
 * and a live member may rightly be declared failed, so no rule could detect a premature failure
 * there.
 */

import { equalBytes } from "../../kit/bytes.ts";
import { Random } from "../../kit/random.ts";
import type { Action } from "../actions.ts";
import type { ReportViolation } from "../check/violation.ts";
import type { Cluster } from "../cluster.ts";
import { deriveSeed } from "../fingerprint.ts";

/** Length of an outage, as a share of the shortest suspicion. */
const OUTAGE_SHARE = 0.75;
/** Wait before the first outage, in minimal suspicion timeouts, so that delayed packets arrive. */
const SETTLING_SUSPICIONS = 3;
/** Nodes that are cut off one after the other. A suspicion may outlast one cut and meet the next. */
const CUTS = 3;

/** Runs the outages on a cluster without other faults, and reports each false failure. */
export function runBriefOutages(
  cluster: Cluster,
  { seed, report }: { readonly seed: number; readonly report: ReportViolation },
): void {
  const { profile } = cluster.configOf(cluster.node(0)).swim;
  const suspicionMs = profile.suspicionMult * profile.probeIntervalMs;
  const wait = (ms: number) => cluster.runUntil(cluster.nowMs + ms);
  wait(SETTLING_SUSPICIONS * suspicionMs);

  const serving = cluster.nodes.filter(({ isServing }) => isServing);
  new Random(deriveSeed(seed, 0x4252_46)).shuffle(serving);
  let rule = "";
  cluster.observers.push({
    onEvent(node, event) {
      if (rule === "" || event.type !== "member-failed") return;
      for (const { name, addr } of event.members) {
        const subject = cluster.byName(name);
        // A member may still be listed at an address that it has given up.
        if (!subject?.isServing || !equalBytes(subject.addr, addr)) continue;
        report(rule, `${node.name} calls ${name} failed, which runs`);
      }
    },
  });
  const outage = (begin: Action, end: Action) => {
    cluster.perform(begin);
    wait(OUTAGE_SHARE * suspicionMs);
    cluster.perform(end);
    wait(suspicionMs);
  };

  rule = "survives a firewall";
  const guarded = serving.at(-1);
  if (guarded !== undefined) {
    const firewall = { kind: "firewall", node: guarded.index } as const;
    outage({ ...firewall, isOn: true }, { ...firewall, isOn: false });
  }
  rule = "survives short cuts";
  for (const alone of serving.slice(0, CUTS)) {
    const groups = cluster.nodes.map((node) => Number(node === alone));
    outage({ kind: "partition", groups, fault: "isolation" }, { kind: "heal" });
  }
  // The run may go on with longer faults.
  rule = "";
}
