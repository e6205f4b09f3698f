/**
 * Collects what plug-ins, on this agent and on other members, know about their load balancers. A
 * member in a balancer's list may still get no traffic, because the balancer runs health checks of
 * its own.
 */

import { oneOf, openObject, schemaErrorIn, text } from "../../kit/schema.ts";
import { notesIn } from "../../serf/query/why_query.ts";
import type {
  FailingCheck,
  TrafficExplanation,
} from "../../views/traffic_text.ts";
import type { PluginFinding } from "../plugins/findings.ts";
import { listed } from "./check.ts";

export interface AgentFinding extends PluginFinding {
  /** The member that runs the plug-in. */
  readonly agent: string;
}

/** The maximum number of findings that are kept from one survey. Later findings are dropped. */
const FINDINGS_MAX = 1_000;

const FINDING = openObject({
  plugin: text("Its name"),
  level: oneOf(["ok", "warn", "fail"], "The severity"),
  text: text("For people"),
});

/** Collects the findings in the responses of other members to `_serf_why`. */
export class ReportedFindings {
  readonly #all: AgentFinding[] = [];

  /**
   * The findings of the originator are ignored, because it reads them directly.
   *
   * @param self the name of the agent that sent the query
   */
  constructor(readonly self: string) {}

  get all(): readonly AgentFinding[] {
    return this.#all;
  }

  /**
   * Adds the findings in one response. Malformed responses and findings are
   * ignored.
   */
  add(agent: string, payload: Uint8Array): void {
    if (agent === this.self) return;
    for (const note of notesIn(payload)) {
      if (this.#all.length >= FINDINGS_MAX) return;
      if (schemaErrorIn(FINDING.json, note) !== undefined) continue;
      const { plugin, level, text, isPool } = note as PluginFinding;
      this.#all.push({
        agent,
        plugin,
        level,
        text,
        ...(isPool === true && { isPool }),
      });
    }
  }
}

/**
 * Describes the first few findings, as in `HAProxy has w1 DOWN: connection
 * refused (plug-in web at lb)`.
 */
export function findingsText(findings: readonly AgentFinding[]): string {
  const texts = findings.map(({ agent, plugin, text }) =>
    `${text} (plug-in ${plugin} at ${agent})`
  );
  return listed(texts, "; ");
}

/** Whether a cache pool has the member that the findings are about. */
export function isInPool(findings: readonly AgentFinding[]): boolean {
  return findings.some(({ isPool }) => isPool);
}

/**
 * Corrects a verdict for a member of a cache pool, which gets its requests in spite of drains,
 * checks and flapping.
 */
export function verdictInPool(
  verdict: TrafficExplanation | undefined,
  check: Pick<FailingCheck, "name" | "isPending"> | undefined,
): TrafficExplanation | undefined {
  if (verdict === undefined || verdict.cause === "checkWarns") return verdict;
  if (verdict.cause === "flaps") return undefined;
  return {
    cause: "held",
    isCertain: true,
    detail: verdict.cause === "drained"
      ? verdict.detail
      : `its check ${check?.name} ${
        check?.isPending ? "has no result yet" : "fails"
      }`,
    advice:
      "A cache pool ignores drains and checks, so that no keys move. To remove the server, stop it and run `serf force-leave -prune NODE`.",
  };
}
