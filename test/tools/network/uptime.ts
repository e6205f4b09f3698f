/**
 * Gives a program an uptime of its own, through a time namespace. An agent without an ordinary IPv4
 * address waits after a boot, so a test of such an agent must not depend on the host's uptime.
 */

import { lacks, lacksAbility } from "../programs.ts";
import { lacksNamespaces } from "./namespace.ts";

/** The words before a command that is to see this uptime. */
export function withUptime(seconds: number): string[] {
  return ["unshare", "-T", `--boottime=${seconds - Deno.osUptime()}`];
}

/** Whether a test cannot have namespaces for the network and the time here, which is noted. */
export function lacksUptimes(): boolean {
  if (lacksNamespaces() || lacks("unshare")) return true;
  const [program = "", ...args] = [...withUptime(5), "cat", "/proc/uptime"];
  const { stdout } = new Deno.Command(program, { args }).outputSync();
  const seconds = parseInt(new TextDecoder().decode(stdout));
  return lacksAbility("time namespaces", seconds < 60);
}
