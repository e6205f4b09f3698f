/** The lines with which `serf keys -rotate` and `-encrypt` report their steps. */

import type { AgentCall } from "../cli/command.ts";

const ARROW = "==> ";

/** Puts the arrow before a step. On a terminal, further lines begin below the step's first word. */
export function progressText({ terminal }: AgentCall, step: string): string {
  return `${terminal.wrap(ARROW + step, ARROW.length)}\n`;
}
