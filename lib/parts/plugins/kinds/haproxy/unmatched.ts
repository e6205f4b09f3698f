/**
 * Tells `serf plugin install haproxy` about the hand-written servers that the status does not
 * compare with the members: lines that match no member, and each `server-template`. Drains do not
 * stop these servers.
 *
 * An unmatched line may be another machine, or a member by another address, such as `localhost`.
 * Only the user knows, so such a line stops no installation. There is one exception: while no member is
 * known, as in the build of an image, a protocol or an unknown argument that all active lines have
 * counts as that of the members.
 */

import { formatEndpoint, parseIp } from "../../../../kit/address.ts";
import { oneLine, shortList } from "../../../../kit/visible.ts";
import { gapFindings, tagGaps } from "../../lists/hand_written.ts";
import type { InspectionFinding } from "../../plugin.ts";
import { isOfTemplate, type ListedServer } from "./config.ts";
import { wordsOf } from "./grammar.ts";
import {
  type Comparison,
  differsInProtocol,
  type ExistingSite,
  gapsOf,
  type HaproxyLine,
  linesOf,
  MOVES_KEYS,
  templateName,
} from "./hand_written.ts";
import {
  argumentsIn,
  isNeeded,
  isUnknown,
  keywordList,
  keywordsOf,
} from "./line_arguments.ts";
import type { RunningServer } from "./process.ts";

export function unmatchedFindings(
  site: ExistingSite,
  { lines, templates, movedNames }: {
    /** All lines `server`. */
    readonly lines: readonly HaproxyLine[];
    /** The `templateLines` of each template. */
    readonly templates: readonly (readonly HaproxyLine[])[];
    /** The lines that list members at another port, which have a finding already. */
    readonly movedNames: ReadonlySet<string>;
  },
  comparison: Comparison,
): InspectionFinding[] {
  const { servers, given } = site;
  const all = [...lines, ...templates.flat()];
  const others = [
    ...lines.filter(({ server }) => !server),
    ...templates.flatMap((each) => hasMember(each) ? [] : each.slice(0, 1)),
  ].filter(({ name }) => !movedNames.has(name));
  const listed = new Set(all.flatMap(({ server }) => server ?? []));
  const mayHideMembers = servers.length === 0 || listed.size < servers.length;
  return [
    ...otherFindings(others, site, mayHideMembers),
    ...(given.has("server_args") || !mayHideMembers
      ? []
      : uncopiedFindings(others, site, comparison)),
    ...templates.filter(hasMember).flatMap((each) =>
      templateFindings(each, all, comparison, given.has("server_args"))
    ),
  ];
}

function hasMember(lines: readonly HaproxyLine[]): boolean {
  return lines.some(({ server }) => server);
}

/**
 * Returns a line for each server that HAProxy has made from a template, or else one without an
 * address. They all have the template's name, but the weight and state of the running server: SRV
 * records and commands on the socket override the file.
 */
export function templateLines(
  template: ListedServer,
  { backend, servers, running }: ExistingSite,
): HaproxyLine[] {
  const written = new Set(backend.servers.map(({ name }) => name));
  const name = templateName(template);
  const linesAt = (addresses: readonly string[]): HaproxyLine[] => {
    const listed = addresses.map((address) => ({ ...template, name, address }));
    return linesOf({ ...backend, servers: listed }, servers, new Map());
  };
  const made = [...running]
    .filter(([name]) => isOfTemplate(name, template) && !written.has(name))
    .map(([, server]) => server)
    // A spare server has no address, and gets no requests.
    .filter(({ ip }) => parseIp(ip)?.some((byte) => byte !== 0));
  if (made.length === 0) return linesAt([""]);
  return linesAt(made.map(({ ip, port }) => formatEndpoint(ip, port)))
    .map((line, i) => {
      const { weight, mode } = made[i] as RunningServer;
      return { ...line, weight, isOff: mode !== "ready" || weight === 0 };
    });
}

/** @param mayHideMembers false if each member has a line, so that these are other machines */
function otherFindings(
  others: readonly HaproxyLine[],
  { backend: { usesHash }, servers }: ExistingSite,
  mayHideMembers: boolean,
): InspectionFinding[] {
  if (others.length === 0) return [];
  const states = others.map(stateOf);
  const labels = others
    .map(({ name }, i) => states[i] ? `${name} (${states[i]})` : name);
  // Without HAProxy, nobody knows the servers of a template, or of a name that only it resolves.
  const isCompared = servers.length > 0 &&
    others.every(({ endpoint, listed }) => endpoint ?? parseIp(listed.address));
  const text =
    (isCompared
      ? "Drains cannot stop these servers, which match no known member: "
      : "These servers could not be compared with members: ") +
    shortList(labels);
  const otherServers = others.map(({ name }) => name);
  if (!mayHideMembers) return [{ isGood: true, text, otherServers }];
  const advice = servers.length === 0
    ? ["'serf plugin status' compares them once the members have joined"]
    : [
      "If a line lists a member, put the member's IP address into it, once the service answers there. " +
      "'serf plugin status' then says when to delete it",
    ];
  if (
    servers.length > 0 &&
    others.some(({ name }) => name.startsWith("server-template "))
  ) {
    advice.push("If a template does, write its servers out as such lines");
  }
  if (states.some(Boolean)) {
    advice.push(
      "Give a line's member the tag backup=yes or its weight now, in its settings or tags file, " +
        "and reload its agent; drain it if it is disabled",
    );
  }
  if (usesHash) advice.push(MOVES_KEYS);
  return [{ isGood: false, text, advice: advice.join(". "), otherServers }];
}

/** What a member would need a tag for. */
function stateOf({ isOff, isBackup, weight }: HaproxyLine): string | undefined {
  if (isOff) return "disabled";
  if (isBackup) return "backup";
  return weight === 1 ? undefined : `weight ${weight}`;
}

/** Names the needed arguments of the lines that may list members, but are not copied from. */
function uncopiedFindings(
  others: readonly HaproxyLine[],
  { servers }: ExistingSite,
  { backend, serverArgs, memberLines, advise }: Comparison,
): InspectionFinding[] {
  const memberArgs = argumentsIn(wordsOf(serverArgs));
  const isLost = (keyword: string): boolean =>
    isNeeded(keyword) && !memberArgs.has(keyword);
  const losing = others.filter(({ args }) => args.keys().some(isLost));
  if (losing.length === 0) return [];
  const lines = losing.map(({ args }) => args);
  const keywords = keywordsOf(lines).filter(isLost);
  const words = [...backend.defaults, ...wordsOf(serverArgs)];
  const active = others.filter(({ isOff, isBackup }) => !isOff && !isBackup);
  const stops = servers.length === 0 && active.length > 0 &&
    keywords.some((keyword) =>
      active.every(({ listed, args }) =>
        differsInProtocol(keyword, words, listed) ||
        isUnknown(keyword) && args.has(keyword)
      )
    );
  const names = shortList(losing.map(({ name }) => name));
  const change = { serverArgs, keywords, lines: [...lines, ...memberLines] };
  return [{
    isGood: false,
    stops,
    text: `Members do not get the ${keywordList(keywords)} of ${names}`,
    advice: advise(change, stops),
  }];
}

/**
 * Compares a template with the members among its servers. The status never does, so the advice to
 * delete it or to keep it is given here. Nothing is copied from it, because its servers may be other
 * machines tomorrow.
 *
 * @param all the lines of the whole backend, including those of templates
 * @param hasArgs whether the user has set `server_args`
 */
function templateFindings(
  lines: readonly HaproxyLine[],
  all: readonly HaproxyLine[],
  comparison: Comparison,
  hasArgs: boolean,
): InspectionFinding[] {
  const { backend, serverArgs, memberLines, advise } = comparison;
  const ofMembers = lines.filter(({ server }) => server);
  const [first] = ofMembers as [HaproxyLine];
  // A template's servers can change, so they are no reason to advise a tag.
  const gaps = gapsOf([first], comparison).filter(({ isOfTags }) => !isOfTags);
  const memberArgs = argumentsIn(wordsOf(serverArgs));
  const keywords = [...first.args.keys()].filter((each) =>
    !memberArgs.has(each)
  );
  if (!hasArgs && keywords.length > 0 && !keywords.some(isNeeded)) {
    gaps.push({
      name: first.name,
      text: `has ${keywordList(keywords)}, but the member does not`,
      remedy: advise({ serverArgs, keywords, lines: memberLines }, false),
    });
  }
  const ofTags = tagGaps(all);
  const own = ofTags.filter(({ name }) => name === first.name);
  const differs = own.length > 0 ||
    ofMembers.some(({ isOff, server }) =>
      !isOff && server?.member.service.isDraining
    );
  const mustStay = gaps.length > 0 ||
    ofTags.some(({ needsOtherLines }) => needsOtherLines);
  const stops = own.some(({ isForbidden }) => isForbidden);
  const names = new Set(ofMembers.map(({ server }) => server?.member.name));
  const writeOut =
    'write its servers out as lines with its arguments, such as "backup", and their present weights and states. Reload HAProxy';
  return [
    stops
      ? {
        isGood: false,
        stops,
        text:
          `"${first.name}" has members as backups or out of service, but they would get requests`,
        advice: `To compare each of them, ${writeOut}`,
      }
      : {
        isGood: false,
        text: oneLine(
          `Drains fail while "${first.name}" lists ${[...names].join(", ")}`,
        ),
        advice: differs
          ? "Keep it: its servers differ from these members in weight, state or backup. " +
            `To replace it, ${writeOut}. 'serf plugin status' then says what the members lack`
          : mustStay
          ? "Keep it until this command, with -dry-run, says to delete it"
          : `Delete a template (${first.place.path}:${first.place.line}), and reload HAProxy, once all of its servers are members, ` +
            "the plug-in is in step, and HAProxy has the members UP" +
            (backend.usesHash ? `. ${MOVES_KEYS}` : ""),
      },
    ...gapFindings(gaps),
  ];
}
