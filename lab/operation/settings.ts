/** The configuration of the site: what the packages ship, and the recipe of the guide for HAProxy. */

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

/** For the files that no full disk affects. It goes away with the sandbox. */
export const FOLDER = "/run/site";
export const HAPROXY_SOCKET = `${FOLDER}/haproxy.sock`;
export const DEPLOY_LOG = `${FOLDER}/deploys`;
export const DEPLOY_SCRIPT = `${FOLDER}/deploy.sh`;

/**
 * The handler of rollouts. It leaves the service alone, so a deploy is no fault. It
 * writes a line when it begins, and a longer one when it ends.
 */
export const DEPLOY_SCRIPT_TEXT = `read release
from=$(date +%s%3N)
echo "$SERF_SELF_NAME $release $from" >> ${DEPLOY_LOG}
sleep 1
echo "$SERF_SELF_NAME $release $from $(date +%s%3N)" >> ${DEPLOY_LOG}
echo "$release runs"
`;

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
export function agentSettings(name: Name, disk: string): object {
  const where = { role: "web" };
  const plugins: object[] = [
    { use: "config-sync", config: "app", file: `${disk}/app.conf` },
  ];
  const isReader = READERS.some((reader) => reader === name);
  if (isReader) {
    const file = `${disk}/servers`;
    plugins.push({ use: "servers-file", where, file, format: "lines" });
  }
  if (name === "lb") {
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
    retry_join: READERS.map(ipOf),
    allow_drain: true,
    plugins,
    ...(isReader && {
      dns_addr: `${ipOf(name)}:${PORTS.dns}`,
      http_addr: `${ipOf(name)}:${PORTS.http}`,
    }),
    ...(isServer(name) && {
      checks: [{ name: "web", http: `http://127.0.0.1:${PORTS.web}/health` }],
      event_handlers: [`query:deploy=sh ${DEPLOY_SCRIPT}`],
    }),
  };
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
