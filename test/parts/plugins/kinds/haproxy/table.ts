/** The configurations in which `haproxy/traffic_test.ts` compares where requests go. */

import { CERTIFICATES, type Name, type Service } from "./services.ts";

export interface Row {
  /** The lines of the backend. */
  readonly lines: readonly string[];
  /**
   * What must be the same in each set-up, besides the servers that are UP:
   *
   * - `counts`: how many requests each server gets. This is the default.
   * - `reached`: which servers get any, for methods that depend on chance or load.
   * - `keys`: the server of each key.
   * - `sticky`: the cookie of each server, if any, and that each client returns to its server.
   */
  readonly compare?: "counts" | "reached" | "keys" | "sticky";
  /** The service of the members; "http" unless given. */
  readonly service?: Service;
  /** The option `server_args`; "check" unless given. */
  readonly args?: string;
  readonly slots?: number;
  /** Set if the backend has no check that finds the sick member. */
  readonly isSickUp?: true;
  /** Set if the check does not suit the service, so that HAProxy must take all servers out. */
  readonly areAllDown?: true;
  /** The servers that get requests; all that are UP unless given. */
  readonly reaches?: readonly Name[];
  /** Set if the frontend has the name of the backend. */
  readonly hasSameName?: true;
  /** The condition, as after `.if`, under which HAProxy itself accepts the hand-written file. */
  readonly needs?: string;
}

export type Table = Readonly<Record<string, Row>>;

/**
 * The server ids of the members, for the hand-written file. They must never change: other ids would
 * move the keys of every user of consistent hashing.
 */
export const IDS: Readonly<Record<Name, number>> = {
  web1: 896749,
  web2: 970886,
  web3: 252548,
  web4: 451343,
  web5: 843337,
};

const ROUND_ROBIN = "balance roundrobin";
const HTTP_CHECK = "option httpchk GET /health";
const TLS = "ssl verify none";
const COOKIE = [
  "cookie SRV insert indirect nocache dynamic",
  "dynamic-cookie-key secret",
];
const STICK_TABLE = "stick-table type string size 1k";
const STICK_RULE = "stick on req.hdr(x-key)";

/** A backend with the HTTP check of the guide. */
function web(lines: readonly string[], more: Partial<Row> = {}): Row {
  return { lines: [ROUND_ROBIN, HTTP_CHECK, ...lines], ...more };
}

/** A backend in TCP mode with another check. */
function tcp(service: Service, ...lines: string[]): Row {
  return { lines: ["mode tcp", ROUND_ROBIN, ...lines], service };
}

const HASH_METHODS = [
  "source",
  "uri",
  "url_param key",
  "hdr(x-key)",
  "hash req.hdr(x-key)",
];

const METHODS: Table = {
  "roundrobin": web([]),
  "the default method": { lines: [HTTP_CHECK], compare: "reached" },
  "leastconn": web(["balance leastconn"], { compare: "reached" }),
  "random": web(["balance random"], { compare: "reached" }),
  "random(1)": web(["balance random(1)"], { compare: "reached" }),
  "first": web(["balance first", "default-server maxconn 9"], {
    compare: "keys",
    reaches: ["web3"],
  }),
  "static-rr with slots": web(["balance static-rr"], { slots: 7 }),
  "rdp-cookie, consistent": {
    ...tcp("http", HTTP_CHECK, "balance rdp-cookie", "hash-type consistent"),
    compare: "reached",
  },
  ...Object.fromEntries(HASH_METHODS.flatMap((method) => [
    [
      `${method}, consistent`,
      web([`balance ${method}`, "hash-type consistent"], { compare: "keys" }),
    ],
    [
      `${method} with slots`,
      web([`balance ${method}`], { compare: "keys", slots: 7 }),
    ],
  ])),
  "uri, consistent with slots": web(["balance uri", "hash-type consistent"], {
    compare: "keys",
    slots: 7,
  }),
};

const CHECKS: Table = {
  "no check": web([], { args: "", isSickUp: true }),
  "a check that only connects": tcp("closed"),
  "check in default-server": web(["default-server check"], { args: "" }),
  "http-check": web([
    "option httpchk",
    "http-check send meth GET uri /health ver HTTP/1.1 hdr host example",
    "http-check expect status 200",
  ]),
  "tcp-check": tcp(
    "redis",
    "option tcp-check",
    "tcp-check send PING\\r\\n",
    "tcp-check expect string +PONG",
  ),
  "redis-check": tcp("redis", "option redis-check"),
  "smtpchk": tcp("smtp", "option smtpchk"),
  "mysql-check": tcp("mysql", "option mysql-check"),
  "pgsql-check": tcp("pgsql", "option pgsql-check user check"),
  "ldap-check": tcp("ldap", "option ldap-check"),
  "ssl-hello-chk": { ...tcp("http", "option ssl-hello-chk"), areAllDown: true },
  "external-check with slots": {
    ...tcp(
      "closed",
      "option external-check",
      "external-check path .",
      "external-check command probe",
    ),
    slots: 7,
    // 3.4.0 crashes at its start with any external check.
    needs: "version_before(3.4)",
  },
  "agent-check": web(['default-server agent-send "state\\n"'], {
    args: "check agent-check agent-port {agent}",
  }),
  "observe": web(["default-server observe layer7 on-error mark-down"]),
  "disabled in default-server": web(["default-server disabled"]),
  "enabled in default-server": web([
    "default-server disabled",
    "default-server enabled",
  ]),
};

const TRANSPORTS: Table = {
  "ssl in default-server": web([`default-server ${TLS}`], { service: "tls" }),
  "ssl in server_args": web([], { service: "tls", args: `check ${TLS}` }),
  "ssl with check-ssl": web([`default-server ${TLS} check-ssl`], {
    service: "tls",
  }),
  "ssl with no-check-ssl": web([`default-server ${TLS} no-check-ssl`], {
    service: "tls",
    areAllDown: true,
  }),
  "ssl with a plain check port": web([`default-server ${TLS}`], {
    service: "tls",
    args: "check port {http}",
    isSickUp: true,
  }),
  "ssl without httpchk, to servers without TLS": {
    lines: [ROUND_ROBIN, `default-server ${TLS}`],
    areAllDown: true,
  },
  "ssl with a verified name": web([
    `default-server ssl verify required ca-file "${CERTIFICATES}/ca.pem" ` +
    "sni str(localhost) check-sni localhost",
  ], { service: "tls" }),
  "ssl with HTTP/2": web([
    `default-server ${TLS} alpn h2,http/1.1 check-alpn http/1.1`,
  ], {
    service: "tls",
  }),
  "ssl in http-check connect": web([
    `default-server ${TLS}`,
    "http-check connect ssl",
  ], { service: "tls" }),
  "ssl with slots": web([`default-server ${TLS}`], {
    service: "tls",
    slots: 7,
  }),
  "proto h2": web(["default-server proto h2"], { service: "h2" }),
  "send-proxy": web(["default-server send-proxy"], { service: "proxy" }),
  "send-proxy-v2": web([], { service: "proxy", args: "check send-proxy-v2" }),
  "send-proxy-v2-ssl over TLS": web([
    `default-server ${TLS} send-proxy-v2-ssl`,
  ], { service: "proxytls" }),
  "send-proxy, taken back": web(["default-server send-proxy"], {
    args: "check no-send-proxy",
  }),
  "check-send-proxy, taken back": web([
    "default-server check-send-proxy",
    "default-server no-check-send-proxy",
  ]),
};

const PERSISTENCE: Table = {
  "cookies": web(COOKIE, { compare: "sticky" }),
  "cookies with slots": web(COOKIE, { compare: "sticky", slots: 7 }),
  "a stick table": web([STICK_TABLE, STICK_RULE], { compare: "sticky" }),
  "a stick table by address": web([`${STICK_TABLE} srvkey addr`, STICK_RULE], {
    compare: "sticky",
  }),
  "a stick table with slots": web([STICK_TABLE, STICK_RULE], {
    compare: "sticky",
    slots: 7,
  }),
};

const SAME_NAME = { hasSameName: true, needs: "version_before(3.3)" } as const;
const SAME_NAMES: Table = {
  "a frontend with the backend's name": web([], SAME_NAME),
  "a frontend with the backend's name, and slots": web([], {
    ...SAME_NAME,
    slots: 7,
  }),
};

/** The rows for an HAProxy with one file. The backends of each table share one HAProxy. */
export const TABLES: Readonly<Record<string, Table>> = {
  "balancing methods": METHODS,
  "health checks": CHECKS,
  "TLS and the PROXY protocol": TRANSPORTS,
  "sticky clients, and equal names": { ...PERSISTENCE, ...SAME_NAMES },
};

/** The rows for each layout with several files or variables. */
export const FEW_ROWS: Table = {
  "roundrobin": web([]),
  "slots": web([], { slots: 7 }),
};
