/** Waits for the port probes that follow a failure, because they are part of its cost. */

import { pause } from "../../../test/tools/until.ts";

/** An agent starts its first probe within this time for each member (`lib/views/dials.ts`). */
const SPREAD_MS_PER_MEMBER = 1;
/** A refused probe is repeated after a second, so a longer silence is the end. */
const SILENCE_MS = 1_500;

/** Waits until the agent no longer tries the closed ports of failed members. */
export async function endOfProbes(members: number): Promise<void> {
  await pause(SPREAD_MS_PER_MEMBER * members);
  let before: number;
  do {
    before = refusedConnections();
    await pause(SILENCE_MS);
  } while (refusedConnections() > before);
}

/** How many connections have failed in the benchmark's network. Source: RFC 4022. */
function refusedConnections(): number {
  const [names = [], values = []] = Deno
    .readTextFileSync("/proc/thread-self/net/snmp").split("\n")
    .filter((line) => line.startsWith("Tcp:")).map((line) => line.split(" "));
  return Number(values[names.indexOf("AttemptFails")]);
}
