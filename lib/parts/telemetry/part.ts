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
  listedAfter: "tombstoneTimeoutMs",
  likelyProblems: { addresses: addressWarnings },
  load: () => import("./open.ts"),
} as const satisfies Part;

/** Warns of a malformed address. Host names are not looked up, because they may resolve later. */
async function addressWarnings(settings: Settings): Promise<string[]> {
  const warnings: string[] = [];
  for (const name of ["statsdAddr", "statsiteAddr"] as const) {
    const address = settings[name];
    if (address === "") continue;
    try {
      await resolveDialAddress(address, () => Promise.resolve(["127.0.0.1"]));
    } catch {
      const { key } = SETTINGS[name];
      warnings.push(
        `No metrics are sent to '${address}', because '${key}' takes ${ADDRESS}`,
      );
    }
  }
  return warnings;
}
