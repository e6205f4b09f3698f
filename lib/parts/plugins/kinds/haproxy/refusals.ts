/** Reads HAProxy's responses to our commands, and explains its refusals to the user. */

/** The remedy if HAProxy cannot add servers while it runs. */
export const SLOTS_ADVICE =
  `Set "slots" to the largest number of servers that you expect, run 'serf reload', and reload HAProxy once`;
/** The remedy if HAProxy answers commands with "Permission denied". */
export const LEVEL_ADVICE =
  'Add "level admin" to its line "stats socket", and reload HAProxy';
/** The start of the error message for a server that must not be added at runtime. */
export const NOT_ADDED = "cannot be added at runtime";

/** The maximum number of differences or servers that one message names. */
const SHOWN_MAX = 5;
/** Matches the lines with which HAProxy confirms a command. */
const SUCCESS =
  /^(|New server registered\.|IP changed from .*|port changed from .*|no need to change .*|nothing changed)$/;
/** Matches HAProxy's response if `add server` does not take an argument. */
const NOT_DYNAMIC = /'([\w-]+)' option is not accepted for dynamic server/;
/** Matches HAProxy's response if the weights of a backend can change only by a reload. */
const STATIC_WEIGHTS = /^Backend is using a static LB algorithm /;

export interface HaproxyResponse {
  readonly isAdded: boolean;
  /**
   * Whether a weight was refused because the balancing method is static. That does not count as an
   * `error`.
   */
  readonly hasStaticWeights: boolean;
  /** The argument that `add server` does not take. */
  readonly refusedArgument: string | undefined;
  /** Only the first error, because the later ones follow from it. */
  readonly error: string | undefined;
}

/** Reads the response to the commands for one server. */
export function parseResponse(text: string): HaproxyResponse {
  const lines = text.split("\n");
  return {
    isAdded: text.includes("New server registered."),
    hasStaticWeights: lines.some((line) => STATIC_WEIGHTS.test(line)),
    refusedArgument: NOT_DYNAMIC.exec(text)?.[1],
    error: lines
      .find((line) => !STATIC_WEIGHTS.test(line) && !SUCCESS.test(line))
      ?.replace(/\.$/, ""),
  };
}

/** Shortens a list to its first items and a count of the others. */
export function shown(texts: readonly string[]): string[] {
  const more = texts.length - SHOWN_MAX;
  return more > 0 ? [...texts.slice(0, SHOWN_MAX), `${more} more`] : [...texts];
}

/**
 * Names the refused servers, grouped by their reason, and the remedy.
 *
 * @param refusals the reason by the name of the server
 */
export function refusalText(refusals: ReadonlyMap<string, string>): string {
  const text = Map.groupBy(refusals, ([, reason]) => reason).entries()
    .map(([reason, all]) =>
      `${shown(all.map(([server]) => server)).join(", ")}: ${reason}`
    ).toArray().join("; ");
  const verb = text.includes(NOT_ADDED) ? "lacks" : "refuses";
  return `HAProxy ${verb} ${text}${adviceFor(text)}`;
}

/** Returns advice for errors whose remedy is not obvious from HAProxy's own message. */
function adviceFor(text: string): string {
  if (/unable to load|unable to open|can't open|No such file/i.test(text)) {
    return ". It reads such files only when it starts: reload it once";
  }
  if (text.includes("Permission denied")) return `. ${LEVEL_ADVICE}`;
  if (text.includes(NOT_ADDED) || NOT_DYNAMIC.test(text)) {
    return `. ${SLOTS_ADVICE}`;
  }
  return /dynamic load balancing/.test(text)
    ? `. Set "slots" and run 'serf reload', add "hash-type consistent", or use another "balance". Then reload HAProxy`
    : "";
}
