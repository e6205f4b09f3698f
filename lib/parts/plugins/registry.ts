/**
 * The kinds of plug-ins. Each is a module of its own, loaded when an entry uses it.
 *
 * Third-party code cannot be loaded. Instead, the kinds `template` and `exec` take a user's own
 * template or program.
 */

import { nearest } from "../../kit/nearest.ts";
import type { PluginKind } from "./plugin.ts";

/** The kinds are in the order in which `serf plugin list` shows them. */
const KINDS: Readonly<Record<string, () => Promise<{ KIND: PluginKind }>>> = {
  haproxy: () => import("./kinds/haproxy.ts"),
  nginx: () => import("./kinds/nginx.ts"),
  twemproxy: () => import("./kinds/twemproxy.ts"),
  template: () => import("./kinds/template.ts"),
  exec: () => import("./kinds/exec.ts"),
  "dns-forward": () => import("./kinds/dns_forward.ts"),
  "config-sync": () => import("./kinds/config_sync.ts"),
  "servers-file": () => import("./kinds/servers_file.ts"),
  hosts: () => import("./kinds/hosts.ts"),
  dnsmasq: () => import("./kinds/dnsmasq.ts"),
  zone: () => import("./kinds/zone.ts"),
  prometheus: () => import("./kinds/prometheus.ts"),
  nagios: () => import("./kinds/nagios.ts"),
};

export const KIND_NAMES: readonly string[] = Object.keys(KINDS);

/**
 * Imports the module of a kind.
 *
 * @throws {SyntaxError} if there is no such kind
 */
export async function loadKind(name: string): Promise<PluginKind> {
  const load = Object.hasOwn(KINDS, name) ? KINDS[name] : undefined;
  if (load !== undefined) return (await load()).KIND;
  const meant = nearest(name, KIND_NAMES);
  throw new SyntaxError(
    `There is no plug-in "${name}"` +
      (meant === undefined ? "" : `; did you mean "${meant}"?`),
  );
}
