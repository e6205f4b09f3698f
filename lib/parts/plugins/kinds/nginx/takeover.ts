/**
 * Tells `serf plugin install nginx` which members would be served differently than by their
 * hand-written lines. `lists/hand_written.ts` has the rule.
 *
 * nginx refuses to include a missing file, so the `include` usually comes after the installation. Then
 * the upstream is not known, and all that list the members are compared. The installation stops only
 * if none of them would stay as it is.
 */

import { splitHostPort } from "../../../../kit/address.ts";
import { fileNameOf } from "../../../../disk/paths.ts";
import { readForeignFile } from "../../../../disk/read_user_file.ts";
import { gapFindings, otherPortGaps } from "../../lists/hand_written.ts";
import { proxyServers, type Server } from "../../lists/servers.ts";
import type { InspectionFinding, Installation } from "../../plugin.ts";
import { filesAt } from "../../programs/inspect.ts";
import {
  type Directive,
  type NginxConfig,
  type NginxConfigFile,
  type Placed,
  readFile,
} from "./config.ts";
import {
  gapsOf,
  linesOf,
  listedServer,
  type NginxLine,
  resolverOf,
  useOf,
} from "./hand_written.ts";

/** The first line of each file that a plug-in writes. */
export const HEADING = "# Written by serf. Your changes would be lost.";
/** How many host names an installation looks up, and for how long. */
const HOSTS = { countMax: 200, msMax: 5_000 };

export interface Upstream {
  readonly name: string;
  readonly body: readonly Placed[];
  /** Whose list it includes: this plug-in's, another one, or none. */
  readonly includes: "ours" | "other" | "none";
}

/** @param own our file, as nginx has printed it */
export function upstreamsIn(
  config: NginxConfig,
  own: readonly NginxConfigFile[],
): Upstream[] {
  return config.upstreams().map(({ name, body }) => ({
    name,
    body,
    includes: body.some(({ file }) => own.includes(file))
      ? "ours"
      : body.some(({ file }) => file.text.startsWith(HEADING))
      ? "other"
      : "none",
  }));
}

/**
 * Reads the upstreams from files, where `nginx -T` fails. It follows no `include`.
 *
 * @param locations files, and directories with files
 * @param ownPath the plug-in's file
 */
export async function upstreamsAt(
  locations: readonly string[],
  ownPath: string,
): Promise<Upstream[]> {
  const found: Upstream[] = [];
  const collect = (directive: Directive, file: NginxConfigFile): void => {
    const { words: [keyword, name = ""], block } = directive;
    if (keyword !== "upstream") {
      for (const each of block) collect(each, file);
      return;
    }
    const included = block.filter(({ words }) => words[0] === "include")
      .map(({ words: [, path = ""] }) => fileNameOf(path));
    const other = included.length > 0 ? "other" : "none";
    found.push({
      name,
      body: block.map((each) => ({ ...each, file })),
      includes: included.includes(fileNameOf(ownPath)) ? "ours" : other,
    });
  };
  for (const path of (await Promise.all(locations.map(filesAt))).flat()) {
    const text = await readForeignFile(path).catch(() => "");
    if (!text.includes("upstream")) continue;
    const file = readFile(path, text);
    for (const each of file.directives) collect(each, file);
  }
  return found;
}

/** Compares the members with the lines of the upstreams that have their list, or may get it. */
export async function takeoverFindings(
  upstreams: readonly Upstream[],
  options: { readonly port: string; readonly server_args: string },
  { given, members }: Installation,
): Promise<InspectionFinding[]> {
  const { ours, none = [] } = Object.groupBy(
    upstreams,
    ({ includes }) => includes,
  );
  const written = (ours ?? none).flatMap((upstream) =>
    upstream.body.filter(({ words }) => words[0] === "server")
      .map((line) => ({ upstream, line, address: line.words[1] ?? "" }))
  );
  // Without hand-written lines, the installation need not wait for members.
  if (written.length === 0) return [];
  const { servers } = proxyServers(await members(), options);
  if (servers.length === 0) {
    return ours === undefined ? [] : [{
      isGood: false,
      text: "No member is known, so the upstream's lines were not compared",
      advice:
        'Give the member of a "backup" line the tag backup=yes, and drain that of a "down" line',
    }];
  }
  const resolved = await resolverOf(written, HOSTS)();
  const compared = [...Map.groupBy(resolved, ({ upstream }) => upstream)]
    .map(([{ name }, found]) => {
      const listed = found.map(({ endpoint, line }) => {
        const server = listedServer(name, line, endpoint);
        // `drain` lets only sticky clients in.
        const isOff = server.isOff || line.words.includes("drain");
        return [endpoint, { ...server, isOff }] as const;
      });
      // If a server has several lines, the one that gets the most requests takes precedence.
      listed.sort(([, a], [, b]) => useOf(a) - useOf(b));
      return { name, lines: linesOf(new Map(listed), servers) };
    });
  const hasPort = given.has("port");
  const findings = (ours ? compared : likelyTargets(compared, servers, hasPort))
    .map(({ name, lines }) => {
      const where = ` of upstream ${name}`;
      return [
        ...gapFindings(otherPortGaps(lines, servers, hasPort), where)
          .map((each) =>
            ours || hasPort ? each : ({
              ...each,
              advice: `${each.advice}. If that upstream is another service, ` +
                `install it with -set port=${servers[0]?.port}`,
            })
          ),
        ...gapFindings(gapsOf(lines, options.server_args), where)
          .map((each) => ({ ...each, isInStatus: ours !== undefined })),
      ];
    });
  const mayStop = ours !== undefined ||
    findings.every((some) => some.some(({ stops }) => stops));
  return findings.flat().map((each) =>
    mayStop ? each : { ...each, stops: false }
  );
}

/**
 * Selects the upstreams that list a member. If there is none, it selects those that have exactly the
 * members' machines, at another port. These are other services if the user has named the port.
 */
function likelyTargets<T extends { readonly lines: readonly NginxLine[] }>(
  upstreams: readonly T[],
  servers: readonly Server[],
  hasPort: boolean,
): T[] {
  const listing = upstreams
    .filter(({ lines }) => lines.some(({ server }) => server));
  if (listing.length > 0 || hasPort) return listing;
  const machines = new Set(servers.map(({ address }) => address));
  const hostOf = ({ endpoint }: NginxLine): string =>
    splitHostPort(endpoint).host;
  return upstreams.filter(({ lines }) =>
    machines.isSubsetOf(new Set(lines.map(hostOf))) &&
    lines.every((line) =>
      line.isOff || line.isBackup || machines.has(hostOf(line))
    )
  );
}
