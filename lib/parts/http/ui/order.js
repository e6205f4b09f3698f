/** The order in which the dashboard and `serf top` list members. */

/**
 * The states of a member. Those that need attention come first. The dashboard says `draining`
 * where `serf top` says `drained`, and each shows only some of the others.
 *
 * @type {readonly string[]}
 */
export const STATE_ORDER = [
  "failed",
  "unreachable",
  "critical",
  "deploy-failed",
  "down",
  "flapping",
  "leaving",
  "no-port",
  "warning",
  "recovered",
  "drained",
  "draining",
  "weight-0",
  "standby",
  "alive",
  "left",
  "none",
];
