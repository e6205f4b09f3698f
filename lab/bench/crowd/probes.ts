/** Waits for the port probes that follow a failure, because they are part of its cost. */

import { pause } from "../../../test/tools/until.ts";
import type { MeasuredAgent } from "./agent.ts";

/** An agent starts its first probe within this time for each member (`lib/views/port_probes.ts`). */
const SPREAD_MS_PER_MEMBER = 1;
/** A refused probe is repeated after a second, so a longer silence is the end. */
const SILENCE_MS = 1_500;
const STEP_MS = 250;

/** Waits until the agent no longer tries the closed ports of failed members. */
export async function endOfProbes(
  agent: MeasuredAgent,
  members: number,
): Promise<void> {
  await pause(SPREAD_MS_PER_MEMBER * members);
  let refused = refusedConnections();
  for (let silentMs = 0; silentMs < SILENCE_MS;) {
    await pause(STEP_MS);
    // Time in which the agent is stalled must not count as silence.
    await agent.rpc.coordinate("agent");
    const before = refused;
    refused = refusedConnections();
    silentMs = refused > before ? 0 : silentMs + STEP_MS;
  }
}

/** How many connections have failed in the benchmark's network. Source: RFC 4022. */
function refusedConnections(): number {
  const [names = [], values = []] = Deno
    .readTextFileSync("/proc/thread-self/net/snmp").split("\n")
    .filter((line) => line.startsWith("Tcp:")).map((line) => line.split(" "));
  return Number(values[names.indexOf("AttemptFails")]);
}
