/**
 * What plug-ins have found, here and at other members: whether a load balancer really sends a
 * member traffic. To be in its list is not enough, since the balancer has checks of its own.
 */

import { mistakeIn, oneOf, openObject, text } from "../../kit/schema.ts";
import { notesIn } from "../../serf/query/why_query.ts";
import type { PluginFinding } from "../plugins/findings.ts";
import { listed } from "./check.ts";

export interface AgentFinding extends PluginFinding {
  /** The member that has the plug-in. */
  readonly agent: string;
}

/** Findings that one inquiry keeps; later ones are dropped. */
const FINDINGS_MAX = 1_000;

const FINDING = openObject({
  plugin: text("Its name"),
  level: oneOf(["ok", "warn", "fail"], "How bad it is"),
  text: text("For people"),
});

/** Collects the findings in the answers of other members to `_serf_why`. */
export class ReportedFindings {
  readonly all: AgentFinding[] = [];

  /** @param self the asker, which knows its own findings better */
  constructor(readonly self: string) {}

  /** @param payload may be anything */
  add(agent: string, payload: Uint8Array): void {
    if (agent === this.self) return;
    for (const note of notesIn(payload)) {
      if (this.all.length >= FINDINGS_MAX) return;
      if (mistakeIn(FINDING.json, note) !== undefined) continue;
      const { plugin, level, text } = note as PluginFinding;
      this.all.push({ agent, plugin, level, text });
    }
  }
}

/** `HAProxy has w1 DOWN: connection refused (plug-in web at lb)`, for the first of them. */
export function findingsText(findings: readonly AgentFinding[]): string {
  const texts = findings.map(({ agent, plugin, text }) =>
    `${text} (plug-in ${plugin} at ${agent})`
  );
  return listed(texts, "; ");
}
