/**
 * Judges the history of a run by the end-to-end guarantees of `RELIABILITY.md`.
 *
 * The checkers use only what the test did and what a user can see. Each excuse in them is a limit
 * that the manual states, and its comment names the page. `ground_truth.ts` has the grace periods.
 */

import type { History } from "../history.ts";
import { checkCommands, checkOutcomes } from "./commands.ts";
import { checkDeploys, checkFinalFiles } from "./deploys.ts";
import { checkEvents } from "./events.ts";
import { Findings } from "./findings.ts";
import { checkDeployOrder } from "./deploy_order.ts";
import { checkLists } from "./lists.ts";

/** The exit code of a rollout that has missed absent members. Source: `docs/reference/rollouts.md`. */
const MISSED_MEMBERS = 3;

/** The violations are in the order of their times. One that lasts is reported once. */
export function judge(recorded: History): Findings {
  const history = withSuccesses(recorded);
  const findings = checkEnd(history);
  checkLists(history, findings);
  checkCommands(history, findings);
  checkDeploys(history, findings);
  checkDeployOrder(history, findings);
  findings.violations.sort((a, b) => a.atMs - b.atMs);
  return findings;
}

/** Whether nothing is wrong that more time could put right. */
export function isSettled(history: History): boolean {
  return checkEnd(withSuccesses(history)).violations.every(({ rule }) =>
    rule === "drain ended" || rule === "event repeated"
  );
}

/**
 * Gives the exit code 0 to the rollouts that have succeeded wherever they came. The checkers ask of
 * each success that it names the members that it has missed.
 */
function withSuccesses(history: History): History {
  const commands = history.commands.map((command) =>
    command.args[0] === "rollout" && command.code === MISSED_MEMBERS
      ? { ...command, code: 0 }
      : command
  );
  return { ...history, commands };
}

function checkEnd(history: History): Findings {
  const findings = new Findings();
  checkOutcomes(history, findings);
  checkFinalFiles(history, findings);
  checkEvents(history, findings);
  return findings;
}
