/** The configuration of the site: what the packages ship, and the recipes of the guides. */

import shipped from "../../packaging/config/service.json" with { type: "json" };
import { ipOf, isServer, type Name, READERS, SERVERS } from "./names.ts";

export const PORTS = {
  web: 8080,
  rpc: 7373,
  dns: 7353,
  http: 7380,
  /** HAProxy with the recipe. */
  recipe: 80,
  /** HAProxy with fixed servers, its own checks and Debian's defaults. */
  withoutSerf: 81,
} as const;

/** The ports of gossip and of pushed files. */
export const AGENT_PORTS = [7946, 7947] as const;

/** For the files of a real site. It goes away with the sandbox. */
export const REAL_FOLDER = "/run/site";
export const HAPROXY_SOCKET = `${REAL_FOLDER}/haproxy.sock`;

export const PUSHED_FILE = "app.conf";
/** The release and the content of the file with which the servers begin. */
export const FIRST_VERSION = "v0";

const HTTP_CHECK = {
  name: "web",
  http: `http://127.0.0.1:${PORTS.web}/health`,
};

/** The checks that a server can have. It begins with `http`. */
export const CHECKS = {
  http: [HTTP_CHECK],
  tcp: [HTTP_CHECK, { name: "port", tcp: `127.0.0.1:${PORTS.web}` }],
  exec: [{ name: "web", exec: ["site", "health"] }],
  /** It only warns if the service fails. */
  lenient: [{ name: "web", exec: ["site", "health", "WARNING"] }],
  /** The service reports every few seconds. */
  ttl: [HTTP_CHECK, { name: "job", ttl: "15s" }],
  /** A job has reported once, and will do so again tomorrow. */
  nightly: [HTTP_CHECK, { name: "job", ttl: "25h" }],
} as const;

export type CheckKind = keyof typeof CHECKS;

/** The default of `-settle`, which bad releases are deployed with. */
export const SETTLE_MS = 10_000;

/**
 * The only departure from the defaults. These timers take one to ten minutes, and a run
 * is to see what happens when they end.
 */
export const SHORT_TIMERS = {
  views: { hold: "15s", flap_wait_min: "10s", flap_wait_max: "20s" },
} as const;

/** Where machines come and go, the end of `views.hold` would hide a list that keeps them. */
export const SCALING_TIMERS = {
  views: { ...SHORT_TIMERS.views, hold: "10m" },
} as const;

/** Further settings of all agents, for the directory with an agent's state. */
export type MoreSettings = (disk: string) => object;

/** An event log, and a second handler of the events, which has `resume`. */
export function jobSettings(disk: string): object {
  return {
    event_log: `${disk}/events`,
    event_handlers: [{
      filter: "user:note",
      script: "site job",
      resume: "job",
    }],
  };
}

/** The paths of the state that an agent must not take for missing if one read fails. */
export const STATE_FILES = {
  drain: /\.drain$/,
  events: /\/events$/,
  segment: /\/events\/.*\.jsonl$/,
  cursor: /\/events\/handler-/,
  table: /\/bodies\/configs\.json$/,
  body: /\/bodies\/.*[0-9a-f]{64}/,
} as const;

/** The agent of another service that has got the address of a machine. */
export function tenantSettings(
  nodeName: string,
  key: string,
): object {
  return {
    node_name: `api-${nodeName}`,
    encrypt_key: key,
    retry_join: [ipOf("lb")],
    tags: { role: "api", port: `${PORTS.web}` },
  };
}

/** @param disk the directory for the state of the agent */
export function agentSettings(
  name: Name,
  disk: string,
  hasHaproxy: boolean,
): object {
  const where = { role: "web" };
  const plugins: object[] = [];
  const handlers: (string | object)[] = ["user:note=site event"];
  const isReader = READERS.some((reader) => reader === name);
  if (isServer(name)) {
    plugins.push({
      use: "config-sync",
      config: "app",
      file: `${disk}/${PUSHED_FILE}`,
      check: ["site", "validate", "{file}"],
      reload: ["site", "restart"],
    });
    handlers.push(
      "query:deploy=site deploy",
      { filter: "query:report", script: "site query", timeout: "1m" },
    );
  }
  if (isReader) {
    const file = `${disk}/servers`;
    plugins.push({ use: "servers-file", where, file, format: "lines" });
  }
  if (name === "mon") {
    handlers.push(
      "member-failed=site member failed",
      "member-leave=site member left",
    );
  }
  if (name === "lb" && hasHaproxy) {
    plugins.push({
      use: "haproxy",
      where,
      backend: "web",
      file: `${disk}/haproxy.cfg`,
      socket: HAPROXY_SOCKET,
    });
  }
  return {
    ...shipped,
    // The test asks from outside the machine.
    rpc_addr: `0.0.0.0:${PORTS.rpc}`,
    snapshot_path: `${disk}/snapshot`,
    keyring_file: `${disk}/keyring.json`,
    bodies_dir: `${disk}/bodies`,
    allow_drain: true,
    plugins,
    event_handlers: handlers,
    ...(isReader && {
      dns_addr: `${ipOf(name)}:${PORTS.dns}`,
      http_addr: `${ipOf(name)}:${PORTS.http}`,
    }),
  };
}

export function joinSettings(isMember: boolean): object {
  return isMember
    ? { retry_join: READERS.map(ipOf) }
    : { rejoin_after_leave: false };
}

/** @param revision a tag that changes with each reload */
export function tagSettings(
  name: Name,
  revision: string,
  isBackup: boolean,
): object {
  const service = isServer(name)
    ? { role: "web", port: `${PORTS.web}` }
    : { role: name };
  return { tags: { ...service, revision, ...(isBackup && { backup: "yes" }) } };
}

/** The configuration of HAProxy before the plug-in has written servers into it. */
export function haproxyConfig(): string {
  const fixedServers = SERVERS.map((name) =>
    `    server ${name} ${ipOf(name)}:${PORTS.web} check`
  );
  return `global
    stats socket ${HAPROXY_SOCKET} mode 660 level admin
    nbthread 1
    maxconn 1000

defaults
    mode http
    timeout connect 5000
    timeout client 50000
    timeout server 50000

frontend recipe
    bind :${PORTS.recipe}
    default_backend web

frontend without_serf
    bind :${PORTS.withoutSerf}
    default_backend fixed

backend fixed
${fixedServers.join("\n")}

${recipeBackend()}`;
}

/** The backend as the page has it, so that the test follows the page. */
function recipeBackend(): string {
  const page = new URL("../../docs/guides/haproxy.md", import.meta.url);
  const backend = /^backend web\n(?: .*\n)*/m.exec(Deno.readTextFileSync(page));
  if (backend === null) throw new Error(`Cannot find "backend web" in ${page}`);
  return backend[0];
}
