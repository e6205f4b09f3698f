/**
 * `serf rtt`: estimates the round trip time between two nodes. Source: serf,
 * `command/rtt.go`.
 */

import {
  type Coordinate,
  CoordinateError,
  distanceNs,
  isValid,
  secondsOf,
} from "../lib/coordinate/coordinate.ts";
import { quoteText } from "../lib/kit/quote.ts";
import { oneLine } from "../lib/kit/visible.ts";
import { agentCommand, type Command } from "./cli/command.ts";

export const command: Command = agentCommand({
  help: `rtt [options] node1 [node2]
    Estimates the latency between two nodes, as a round trip time, from their
    network coordinates; nothing is sent between them. Without a second name,
    the second node is the agent's own.

    An agent knows the coordinates of the members that it has probed, which
    takes it about a second for each member of the cluster.
    $ serf rtt web1 web2`,
  takesArguments: true,

  // As in HashiCorp's Serf, the arguments are checked only after connecting.
  run: (call) =>
    call.withClient("Error getting coordinates", async (client) => {
      const [first, second] = call.positionals;
      if (first === undefined || call.positionals.length > 2) {
        return call.failUsage("One or two node names must be specified");
      }
      let other = second;
      try {
        other ??= (await client.stats()).get("agent")?.get("name") ?? "";
      } catch (error) {
        return call.fail(`Error querying agent: ${(error as Error).message}`);
      }
      const coordinates: Coordinate[] = [];
      for (const name of [first, other]) {
        const coordinate = await client.coordinate(name);
        if (coordinate === undefined) {
          return call.fail(
            `Could not find a coordinate for node ${quoteText(name)}`,
          );
        }
        if (!isValid(coordinate)) {
          throw new CoordinateError("coordinate is invalid");
        }
        coordinates.push(coordinate);
      }
      const [a, b] = coordinates as [Coordinate, Coordinate];
      const rttNs = distanceNs(a, b);
      return call.print({
        text: rttText(first, other, rttNs),
        json: { nodes: [first, other], rtt_ms: rttNs / 1e6 },
      });
    }),
});

/** Formats the result. `rttNs` is in whole nanoseconds. */
export function rttText(first: string, second: string, rttNs: number): string {
  const ms = threeDecimals(secondsOf(rttNs) * 1_000);
  return `Estimated ${oneLine(`${first} <-> ${second}`)} rtt: ${ms} ms\n`;
}

/**
 * Formats a number like Go's `%.3f`, which rounds ties to even, whereas
 * `toFixed` rounds them up.
 */
function threeDecimals(value: number): string {
  // Ties are odd multiples of 1/2000. Since 2000 is 16 times 125, the only ties
  // that a double represents exactly are the odd multiples of 1/16.
  const isMiddle = Number.isInteger(value * 16) && value * 16 % 2 !== 0;
  if (!isMiddle) return value.toFixed(3);
  const below = Math.floor(value * 1_000);
  return ((below % 2 === 0 ? below : below + 1) / 1_000).toFixed(3);
}
