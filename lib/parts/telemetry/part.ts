/** Collects metrics and sends them to statsd. */

import type { ValuesOf } from "../../kit/setting.ts";
import { resolveDialAddress } from "../../net/resolve.ts";
import type { Part } from "../part.ts";

const ADDRESS = 'an address with a port, such as "127.0.0.1:8125"';

const SETTINGS = {
  statsdAddr: {
    kind: "text",
    key: "statsd_addr",
    takes: ADDRESS,
    effect: "Address of a statsd server that gets the metrics, over UDP",
    appliedBy: "reload",
  },
  statsiteAddr: {
    kind: "text",
    key: "statsite_addr",
    takes: ADDRESS,
    effect: "Address of a statsite server that gets the metrics, over TCP",
    appliedBy: "reload",
  },
} satisfies Part["settings"];

type Settings = ValuesOf<typeof SETTINGS>;

export const telemetry = {
  stage: "process",
  opens: "always",
  settings: SETTINGS,
  likelyProblems: {
    statsdAddr: addressCheck("statsdAddr"),
    statsiteAddr: addressCheck("statsiteAddr"),
  },
  load: () => import("./open.ts"),
} as const satisfies Part;

/** Warns of an address that has the wrong form. Its name may be unknown now and known later. */
function addressCheck(
  name: keyof Settings,
): (settings: Settings) => Promise<string[]> {
  return async ({ [name]: address }) => {
    if (address === "") return [];
    try {
      await resolveDialAddress(address, () => Promise.resolve(["127.0.0.1"]));
      return [];
    } catch {
      const { key } = SETTINGS[name];
      return [
        `No metrics are sent to '${address}', because '${key}' takes ${ADDRESS}`,
      ];
    }
  };
}
