/**
 * Converts members into targets for Prometheus (`http_sd`).
 *
 * Failed members stay in the list, so that an alert on `up == 0` sees them. So
 * do members with critical checks, whose metrics may show the reason. Members
 * that have left are removed.
 *
 * Source: Prometheus, "HTTP Service Discovery".
 */

import { formatEndpoint } from "../kit/address.ts";
import type { ViewMember } from "./member.ts";
import { servicePortAt } from "./traffic.ts";

export interface PrometheusTarget {
  readonly targets: readonly [string];
  readonly labels: Readonly<Record<string, string>>;
}

/**
 * Returns a target for each member that has the port.
 *
 * @param port a number, the NAME of a `port.NAME` tag, or `undefined` for the `port` tag
 */
export function targetsOf(
  members: readonly ViewMember[],
  port: string | undefined,
): PrometheusTarget[] {
  return members.flatMap((each): PrometheusTarget[] => {
    const { service } = each;
    const number = servicePortAt(port ?? "")(each).port;
    if (each.status === "left" || number === undefined) return [];
    return [{
      targets: [formatEndpoint(service.address, number)],
      labels: {
        __meta_serf_name: each.name,
        __meta_serf_address: each.ip,
        __meta_serf_status: each.status,
        ...Object.fromEntries(
          [...each.tags].map(([key, value]) => [
            `__meta_serf_tag_${key.replace(/\W/g, "_")}`,
            value,
          ]),
        ),
      },
    }];
  });
}
