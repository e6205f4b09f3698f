/** `/v1/rtt` and `/v1/coordinates`: estimated round trip times, and the coordinates behind them. */

import { type Coordinate, distanceNs } from "../../../coordinate/coordinate.ts";
import type { App } from "../app.ts";
import { json } from "../message.ts";
import { HttpProblem } from "../problem.ts";
import {
  list,
  number,
  object,
  optional,
  record,
  text,
} from "../../../kit/schema.ts";

const COORDINATE = object({
  vec: list(number("Seconds"), "The Vivaldi vector"),
  error: number("How uncertain the vector is, from 0 to 1.5"),
  adjustment: number("Correction of every estimate, seconds"),
  height: number("Delay of the member's access to the network, seconds"),
});

export function addCoordinates(app: App): void {
  app.add("GET", "/v1/rtt", {
    about: "Estimate the round trip time between two members",
    scope: "read",
    query: {
      to: text("Name of a member"),
      from: optional(text("Name of the other member; default this agent's")),
    },
    answer: object({
      from: text("Name of a member"),
      to: text("Name of the other member"),
      rtt_ms: number("The estimate, ms"),
    }),
  }, ({ query: { to, from = app.agent.name } }) => {
    const [a, b] = [from, to].map((name) => {
      const coordinate = app.agent.coordinate(name);
      if (coordinate !== undefined) return coordinate;
      throw new HttpProblem(
        404,
        `This agent does not know the coordinate of ${name} yet`,
      );
    });
    const estimate = rttMs(a, b);
    if (estimate === undefined) {
      throw new HttpProblem(
        409,
        `The coordinates of ${from} and ${to} are incompatible`,
      );
    }
    return json({ from, to, rtt_ms: estimate });
  });

  app.add("GET", "/v1/coordinates", {
    about: "List the network coordinates of the members (Vivaldi)",
    scope: "read",
    answer: record(COORDINATE, "Coordinates by the name of the member"),
  }, () => {
    const known = app.agent.members().flatMap(({ name }) => {
      const coordinate = app.agent.coordinate(name);
      if (coordinate === undefined) return [];
      const { vec, error, adjustment, height } = coordinate;
      return [[name, { vec, error, adjustment, height }] as const];
    });
    return json(Object.fromEntries(known));
  });
}

/** Estimates a round trip time in ms, rounded to microseconds. Returns `undefined` if it cannot. */
export function rttMs(
  a: Coordinate | undefined,
  b: Coordinate | undefined,
): number | undefined {
  if (a === undefined || b === undefined || a.vec.length !== b.vec.length) {
    return undefined;
  }
  const ms = distanceNs(a, b) / 1e6;
  return Number.isFinite(ms) ? Math.round(ms * 1_000) / 1_000 : undefined;
}
