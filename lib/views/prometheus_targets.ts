/**
 * The members as targets of Prometheus (`http_sd`).
 *
 * Failed members stay, so that an alarm on `up == 0` sees them, and so do those whose checks
 * are critical: their metrics tell why. Left ones go.
 *
 * Source: Prometheus, "HTTP Service Discovery".
 */

import { formatEndpoint } from "../kit/address.ts";
import type { ViewMember } from "./member.ts";
import { offerAt } from "./traffic.ts";

export interface PrometheusTarget {
  readonly targets: readonly [string];
  readonly labels: Readonly<Record<string, string>>;
}

/**
 * @param port a number, or the name of a `port.NAME` tag; `undefined` for the tag `port`.
 * Members without such a tag are left out
 */
export function targetsOf(
  members: readonly ViewMember[],
  port: string | undefined,
): PrometheusTarget[] {
  return members.flatMap((each): PrometheusTarget[] => {
    const { service } = each;
    const number = offerAt(port ?? "")(each).port;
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
