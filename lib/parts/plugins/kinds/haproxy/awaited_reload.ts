/**
 * Finds the differences that the runtime API cannot correct safely. The file has the right values, so
 * a reload does. Until then the plug-in is not in sync, but it goes on following the members.
 *
 * | Difference                    | Why it needs a reload                                      |
 * | ----------------------------- | ---------------------------------------------------------- |
 * | weight, with a static method  | HAProxy refuses the command                                |
 * | weight, with an agent check   | its answer is a share of the weight in the file            |
 * | the port of a health check    | it may work only together with other new arguments         |
 * | arguments of a tracked server | a replacement would take down the servers that track it    |
 */

import { PluginError } from "../../plugin.ts";
import type { Backend } from "./config.ts";
import { hasStartedWith, wantedCheckPort } from "./differences.ts";
import { needsReplacement } from "./names.ts";
import type { ObservedProcess } from "./observed.ts";
import type { HaproxyServer } from "./process.ts";
import { shown } from "./refusals.ts";

/** Returns the error for the status; `undefined` if nothing needs a reload. */
export function awaitedReload(
  wanted: readonly HaproxyServer[],
  observed: ObservedProcess,
  backend: Backend | undefined,
): PluginError | undefined {
  const texts = wanted.flatMap((server) => {
    const text = differenceOf(server, observed, backend);
    return text === undefined ? [] : `${server.owner ?? server.name} ${text}`;
  });
  if (texts.length === 0) return undefined;
  return new PluginError(`In HAProxy, ${shown(texts).join("; ")}`, {
    next: "Reload HAProxy; that cannot be changed safely while it runs",
  });
}

function differenceOf(
  server: HaproxyServer,
  observed: ObservedProcess,
  backend: Backend | undefined,
): string | undefined {
  const { name, weight, mode, isTracked } = server;
  const actual = observed.running.get(name);
  if (actual === undefined) return undefined;
  if (isTracked && needsReplacement(server, observed, backend?.balancing)) {
    return "has other arguments, and another server tracks it";
  }
  if (mode !== "ready") return undefined;
  if (actual.weight !== weight) {
    if (observed.hasStaticWeights) {
      return `has the weight ${actual.weight}, not ${weight}, and the balancing method is static`;
    }
    if (actual.agentCheck === "on" && actual.initialWeight !== weight) {
      return `has the weight ${actual.initialWeight}, not ${weight}, and an agent check`;
    }
  }
  if (backend === undefined || backend.doubt !== undefined) return undefined;
  const port = wantedCheckPort(server, actual);
  if (port === undefined || hasStartedWith(server, observed)) return undefined;
  return `is checked at the port ${actual.checkPort || actual.port}, ` +
    `not ${port || actual.port}`;
}
