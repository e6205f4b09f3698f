/** The warnings of the plug-in for HAProxy: where traffic may not go where the user expects. */

import { formatEndpoint } from "../../../kit/address.ts";
import { normalEndpoint, type Server } from "../servers.ts";
import { hasFlag } from "./haproxy_arguments.ts";
import type { Backend } from "./haproxy_config.ts";
import { wordsOf } from "./haproxy_grammar.ts";
import type { HaproxyServer, RunningServer } from "./haproxy_process.ts";

/** Finds errors in the backend. */
export function fileWarnings(
  { file, backend: name, server_args: args }: {
    readonly file: string;
    readonly backend: string;
    readonly server_args: string;
  },
  backend: Backend,
  servers: readonly Server[],
): string[] {
  const names = new Map(
    servers.map((each) => [formatEndpoint(each.address, each.port), each.name]),
  );
  const warnings = backend.servers.flatMap((listed) => {
    const member = names.get(normalEndpoint(listed.address));
    return member === undefined ? [] : [
      `${file} lists ${member} a second time. Delete the line ` +
      `"server ${listed.name}" and reload HAProxy, or it gets requests after it has left`,
    ];
  });
  if (backend.hasLateDefaults) {
    warnings.push(
      `${file} has "default-server" below the generated block, where it has no effect on the ` +
        "members. Move the block below it",
    );
  }
  if (backend.isBlockMisplaced) {
    warnings.push(
      `${file} has the generated block where HAProxy does not read it as part of backend ${name}, ` +
        "so each reload loses the members for a moment. Move the block",
    );
  }
  if (backend.cookies === "named" && !wordsOf(args).includes("cookie")) {
    warnings.push(
      `"cookie" in backend ${name} has no effect on the members without "dynamic" and ` +
        'a line "dynamic-cookie-key"',
    );
  }
  return warnings;
}

/**
 * Warns if a reload would change which backup gets the traffic. HAProxy uses the first backup in
 * its list, and always adds a server at the end.
 *
 * @param running in HAProxy's order
 */
export function backupOrderWarnings(
  { servers, usesAllBackups }: Backend,
  wanted: readonly HaproxyServer[],
  running: ReadonlyMap<string, RunningServer>,
): string[] {
  if (usesAllBackups) return [];
  const byHand = servers.filter(({ isBackup }) => isBackup);
  const inFile = [
    ...byHand.filter(({ isBeforeBlock }) => isBeforeBlock),
    ...wanted.filter(({ allArgs }) => hasFlag(allArgs, "backup")),
    ...byHand.filter(({ isBeforeBlock }) => !isBeforeBlock),
  ].map(({ name }) => name).filter((name) => running.has(name));
  const backups = new Set(inFile);
  const now = [...running.keys()].filter((name) => backups.has(name));
  const at = now.findIndex((name, i) => name !== inFile[i]);
  return at === -1 ? [] : [
    `HAProxy prefers the backup ${now[at]} to ${inFile[at]}, ` +
    'and the opposite after a reload. Reload it, or add "option allbackups"',
  ];
}

/** Warns of a weight that HAProxy has refused, because its balancing method is static. */
export function staticWeightWarnings(
  wanted: readonly HaproxyServer[],
  running: ReadonlyMap<string, RunningServer>,
): string[] {
  const server = wanted.find(({ name, weight, mode }) =>
    mode === "ready" && running.get(name)?.weight !== weight
  );
  return server === undefined ? [] : [
    `${server.owner ?? server.name} gets the weight ${server.weight} only ` +
    "at HAProxy's next reload, because the balancing method is static",
  ];
}
