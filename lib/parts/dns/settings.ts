/** The settings for the DNS port. */

import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  dnsAddr: {
    kind: "text",
    key: "dns_addr",
    flag: "dns-addr=ADDRESS",
    takes: 'an address with a port, such as "127.0.0.1:7353"',
    effect:
      "Address where this agent answers DNS queries about members, over UDP and TCP. Off by default",
    limitsAccess: true,
    emptyStringDisables: true,
    appliedBy: "reopening",
  },
  dnsDomain: {
    kind: "text",
    default: "serf",
    key: "dns.domain",
    takes: 'a domain, such as "serf" or "serf.example.com"',
    effect: "Domain that the DNS port serves",
    appliedBy: "reopening",
  },
  dnsTtlMs: {
    kind: "duration",
    min: 0,
    key: "dns.ttl",
    effect: "How long resolvers may cache an answer, in whole seconds",
    appliedBy: "reopening",
  },
  dnsNegativeTtlMs: {
    kind: "duration",
    default: 1_000,
    min: 0,
    key: "dns.negative_ttl",
    effect:
      "How long resolvers may cache that a name or record is missing, in whole seconds",
    appliedBy: "reopening",
  },
  dnsTransfer: {
    kind: "list",
    key: "dns.transfer",
    takes: 'a list of addresses and networks, such as ["10.0.0.53"]',
    effect: "Name servers that may transfer the zone",
    limitsAccess: true,
    appliedBy: "reopening",
  },
  dnsNotify: {
    kind: "list",
    key: "dns.notify",
    takes: 'a list of IP addresses, such as ["10.0.0.53"]',
    effect: "Name servers that are notified of changes. The default port is 53",
    appliedBy: "reopening",
  },
} satisfies Part["settings"];

export type DnsSettings = ValuesOf<typeof SETTINGS>;
