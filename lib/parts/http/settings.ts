/** The settings for the HTTP port. */

import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  httpAddr: {
    kind: "text",
    key: "http_addr",
    flag: "http-addr=ADDRESS",
    takes:
      'an address with a port, such as "127.0.0.1:7380", or "unix:///run/serf/http.sock"',
    effect:
      "Address of the HTTP port: HOST:PORT, or unix:///PATH for a socket that only its owner may use. Off by default",
    limitsAccess: true,
    emptyStringDisables: true,
    appliedBy: "reopening",
  },
  httpAllowHosts: {
    kind: "list",
    key: "http.allow_hosts",
    takes: 'a list of names, such as ["serf.example.com"]',
    effect:
      "Host names that browsers may use for the HTTP port, besides IP addresses, `localhost` and the machine's name",
    appliedBy: "reload",
  },
  httpTrustLocal: {
    kind: "boolean",
    key: "http.trust_local",
    effect:
      "Whether HTTP requests from this machine may, without a token, do all that RPC clients may. Never set it behind a proxy that sends no `X-Forwarded-For`",
    limitsAccess: true,
    appliedBy: "reload",
  },
  httpMaxStreams: {
    kind: "integer",
    default: 256,
    min: 1,
    key: "http.max_streams",
    takes: "a whole number, such as 1000",
    effect:
      "Maximum number of concurrent streams and blocking requests on the HTTP port; more are refused",
    appliedBy: "reopening",
  },
} satisfies Part["settings"];

export type HttpSettings = ValuesOf<typeof SETTINGS>;
