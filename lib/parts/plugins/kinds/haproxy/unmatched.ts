/**
 * Tells `serf plugin install haproxy` about the hand-written servers that the status does not
 * compare with the members: lines that match no member, and each `server-template`. Drains do not
 * stop these servers.
 *
 * An unmatched line may be another machine, or a member by another address, such as `localhost`.
 * Only the user knows, so such a line never stops an installation.
 */

import { formatEndpoint, parseIp } from "../../../../kit/address.ts";
import { oneLine } from "../../../../kit/visible.ts";
import { type Gap, tagGaps } from "../../lists/hand_written.ts";
import type { InspectionFinding } from "../../plugin.ts";
import {
  type ArgumentChange,
  reinstallAdvice,
  retryAdvice,
} from "./args_advice.ts";
import { isOfTemplate, type ListedServer } from "./config.ts";
import { wordsOf } from "./grammar.ts";
import {
  argumentGaps,
  cookieGaps,
  defaultGaps,
  type ExistingSite,
  type HaproxyLine,
  linesOf,
  MOVES_KEYS,
  portGaps,
  referenceGaps,
  templateName,
} from "./hand_written.ts";
import {
  argumentsIn,
  changesTraffic,
  isNeeded,
  keywordList,
  keywordsOf,
} from "./line_arguments.ts";
import type { RunningServer } from "./process.ts";

/**
 * @param lines all lines `server`
 * @param serverArgs the value that the installation will have
 */
export function unmatchedFindings(
  site: ExistingSite,
  lines: readonly HaproxyLine[],
  serverArgs: string,
): InspectionFinding[] {
  const { backend, servers, given } = site;
  const templates = backend.templates.map((each) => templateLines(each, site));
  const all = [...lines, ...templates.flat()];
  const matched = all.filter(({ server }) => server);
  const ofMembers = templates.filter(hasMember);
  const others = [
    ...lines.filter(({ server }) => !server),
    ...templates.flatMap((each) => hasMember(each) ? [] : each.slice(0, 1)),
  ];
  // A line without a fixed port may list another service of its member.
  const portless = lines.filter((each) => each.server && !each.hasFixedPort);
  const listed = new Set(matched.map(({ server }) => server));
  const mayHideMembers = servers.length === 0 || listed.size < servers.length;
  const uncopied = mayHideMembers ? [...portless, ...others] : portless;
  return [
    ...otherFindings(others, { mayHideMembers, usesHash: backend.usesHash }),
    ...(given.has("server_args")
      ? []
      : uncopiedFindings(uncopied, matched, serverArgs)),
    ...ofMembers.flatMap((each) =>
      templateFindings(each, { site, all, serverArgs })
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
function templateLines(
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
  { mayHideMembers, usesHash }: Record<"mayHideMembers" | "usesHash", boolean>,
): InspectionFinding[] {
  if (others.length === 0) return [];
  const states = others.map(stateOf);
  const labels = others
    .map(({ name }, i) => states[i] ? `${name} (${states[i]})` : name);
  const text = "Drains cannot stop these servers, which match no known " +
    `member: ${labels.join(", ")}`;
  if (!mayHideMembers) return [{ isGood: true, text }];
  const advice = [
    "If a line lists a member, put the member's IP address into it, once the service answers there. " +
    "'serf plugin status' then says when to delete it",
  ];
  if (others.some(({ name }) => name.startsWith("server-template "))) {
    advice.push("If a template does, write its servers out as such lines");
  }
  if (states.some(Boolean)) {
    advice.push(
      "Give such a member the tag backup=yes or its weight now, in its settings or tags file, " +
        "and reload its agent; drain it if it is disabled",
    );
  }
  if (usesHash) advice.push(MOVES_KEYS);
  return [{ isGood: false, text, advice: advice.join(". ") }];
}

/** What a member would need a tag for. */
function stateOf({ isOff, isBackup, weight }: HaproxyLine): string | undefined {
  if (isOff) return "disabled";
  if (isBackup) return "backup";
  return weight === 1 ? undefined : `weight ${weight}`;
}

/** Names the needed arguments of the lines that may list members, but are not copied from. */
function uncopiedFindings(
  uncopied: readonly HaproxyLine[],
  matched: readonly HaproxyLine[],
  serverArgs: string,
): InspectionFinding[] {
  const memberArgs = argumentsIn(wordsOf(serverArgs));
  const isLost = (keyword: string): boolean =>
    isNeeded(keyword) && !memberArgs.has(keyword);
  const losing = uncopied.filter(({ args }) => args.keys().some(isLost));
  if (losing.length === 0) return [];
  const keywords = keywordsOf(losing.map(({ args }) => args)).filter(isLost);
  const names = losing.map(({ name }) => name).join(", ");
  const lines = [...losing, ...matched].map(({ args }) => args);
  return [{
    isGood: false,
    text: `Members do not get the ${keywordList(keywords)} of ${names}`,
    advice: reinstallAdvice({ serverArgs, keywords, lines }),
  }];
}

/**
 * Compares a template with the members among its servers. The status never does, so the advice to
 * delete it or to keep it is given here.
 *
 * @param all the lines of the whole backend, including those of templates
 */
function templateFindings(
  lines: readonly HaproxyLine[],
  { site: { backend, given }, all, serverArgs }: {
    readonly site: ExistingSite;
    readonly all: readonly HaproxyLine[];
    readonly serverArgs: string;
  },
): InspectionFinding[] {
  const ofMembers = lines.filter(({ server }) => server);
  const [first] = ofMembers as [HaproxyLine];
  const members = { defaults: backend.defaults, serverArgs };
  const change = {
    serverArgs,
    lines: all.flatMap(({ server, args }) => server ? [args] : []),
  };
  const warnings = [
    ...referenceGaps([first]),
    ...portGaps([first]),
    ...cookieGaps(backend, [first]),
  ];
  const isGiven = given.has("server_args");
  const ofArguments = isGiven
    ? argumentGaps(
      [first],
      members,
      (keywords) => reinstallAdvice({ ...change, keywords }),
    )
    : uncopiedGaps(first, change);
  const gaps = [...ofArguments, ...defaultGaps([first], members), ...warnings];
  // A template's servers can change, so they are no reason to advise a tag.
  const ofTags = tagGaps(all);
  const differs = ofTags.some(({ name }) => name === first.name) ||
    ofMembers.some(({ isOff, server }) =>
      !isOff && server?.member.service.isDraining
    );
  const mustStay = gaps.length > 0 ||
    ofTags.some(({ needsOtherLines }) => needsOtherLines);
  const names = new Set(ofMembers.map(({ server }) => server?.member.name));
  return [
    {
      isGood: false,
      text: oneLine(
        `Drains fail while "${first.name}" lists ${[...names].join(", ")}`,
      ),
      advice: differs
        ? "Keep it: its servers differ from these members in weight, state or backup. " +
          "The members also get requests as their own tags say, so one without backup=yes is active. To replace it, " +
          'write its servers out as lines with its arguments, such as "backup", and their present weights and states. Reload HAProxy. ' +
          "'serf plugin status' then says what the members lack"
        : mustStay
        ? "Keep it until this command, with -dry-run, says to delete it"
        : "Delete a template, and reload HAProxy, once all of its servers are members, " +
          "the plug-in is in step, and HAProxy has the members UP" +
          (backend.usesHash ? `. ${MOVES_KEYS}` : ""),
    },
    ...gaps.map((gap) => ({
      isGood: false,
      stops: !isGiven && gap.isForbidden === true && !warnings.includes(gap),
      text: `The line "${gap.name}" ${gap.text}`,
      advice: gap.remedy,
    })),
  ];
}

/** Nothing is copied from a template, because its servers may be other machines tomorrow. */
function uncopiedGaps(
  { name, args, hasFixedPort }: HaproxyLine,
  change: Omit<ArgumentChange, "keywords">,
): Gap[] {
  const memberArgs = argumentsIn(wordsOf(change.serverArgs));
  const keywords = [...args.keys()].filter((each) => !memberArgs.has(each));
  if (keywords.length === 0) return [];
  const isForbidden = hasFixedPort &&
    keywords.some((each) => changesTraffic(each) && !each.startsWith("no-"));
  const advise = isForbidden ? retryAdvice : reinstallAdvice;
  return [{
    name,
    text: `has ${keywordList(keywords)}, but the members do not`,
    remedy: advise({ ...change, keywords }),
    isForbidden,
  }];
}
