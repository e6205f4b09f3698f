/** The settings for mDNS discovery. */

import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  discover: {
    kind: "text",
    key: "discover",
    flag: "discover=NAME",
    takes: 'a name for the cluster, such as "web"',
    effect:
      "Finds and joins agents on the local network that use the same name, by multicast DNS",
    appliedBy: "reopening",
  },
  mdnsInterface: {
    kind: "text",
    key: "mdns.interface",
    flag: "mdns-iface=NAME",
    takes: 'the name of a network interface, such as "eth0"',
    effect:
      "Network interface for discovery; by default the interface of '-iface'. Without either, discovery uses both the system's default interface and the interface of the '-bind' address",
    appliedBy: "reopening",
  },
  mdnsDisableIpv4: {
    kind: "boolean",
    key: "mdns.disable_ipv4",
    flag: "mdns-disable-ipv4",
    effect: "Uses only IPv6 for discovery",
    appliedBy: "reopening",
  },
  mdnsDisableIpv6: {
    kind: "boolean",
    key: "mdns.disable_ipv6",
    flag: "mdns-disable-ipv6",
    effect: "Uses only IPv4 for discovery",
    appliedBy: "reopening",
  },
} satisfies Part["settings"];

export type DiscoverySettings = ValuesOf<typeof SETTINGS>;
