/**
 * Logs a warning when the plug-in undoes a change that somebody else made at HAProxy's socket.
 *
 * A difference is such a change if the server was correct in the same process at the last
 * comparison, and its wanted settings are still the same. Servers with an agent check are ignored,
 * because that check sets the same flags as the socket.
 */

import type { PluginTools } from "../../plugin.ts";
import type { ServerDifference } from "./differences.ts";
import type { BackendReport, HaproxyServer } from "./process.ts";
import { shown } from "./refusals.ts";

/** The shortest time between two warnings. A script may repeat its change every second. */
const QUIET_MS = 60_000;

/** The result of one comparison of HAProxy with the wanted servers. */
export interface Observation extends BackendReport {
  /** When the request to HAProxy began, on the monotonic clock. */
  readonly askedMs: number;
  readonly wanted: readonly HaproxyServer[];
  readonly found: readonly ServerDifference[];
}

export class ForeignChanges {
  readonly #log: PluginTools["log"];
  #last: Observation | undefined;
  #quietUntilMs = -Infinity;

  constructor(log: PluginTools["log"]) {
    this.#log = log;
  }

  observe(next: Observation, nowMs: number): void {
    const last = this.#last;
    this.#last = next;
    if (next.found.length === 0 || nowMs < this.#quietUntilMs) return;
    if (last?.processId !== next.processId) return;
    // In a container, a restarted HAProxy has the same process id.
    if (nowMs - (next.uptimeSeconds - 1) * 1_000 > last.askedMs) return;
    const [before, now] = [wantedSettings(last), wantedSettings(next)];
    for (const { server } of last.found) before.delete(server);
    const texts = next.found.filter(({ server, commands }) =>
      commands.length > 0 && before.has(server) &&
      before.get(server) === now.get(server) &&
      last.running.get(server)?.agentCheck === "none"
    ).map(({ server, text }) => `${server} ${text}`);
    if (texts.length === 0) return;
    this.#quietUntilMs = nowMs + QUIET_MS;
    this.#log(
      "WARN",
      `Undoing a change made at HAProxy's socket: ${
        shown(texts).join("; ")
      }. ` +
        "Use 'serf drain' or the member's tags instead",
    );
  }
}

/** The settings that the socket can change, by the name of the server. */
function wantedSettings({ wanted }: Observation): Map<string, string> {
  return new Map(wanted.map((
    { name, ip, port, weight, mode },
  ) => [name, `${ip} ${port} ${weight} ${mode}`]));
}
