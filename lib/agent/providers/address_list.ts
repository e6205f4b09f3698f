/**
 * Reads the addresses that a file, a command or a web server returns, in four forms:
 *
 *     10.0.0.1                one per line; empty lines and comments are skipped
 *     web2.example.com:7946   # like this one
 *
 *     ["10.0.0.1", "web2.example.com:7946"]
 *
 *     [{"targets": ["10.0.0.1:7946"], "labels": {}}]       Prometheus service discovery
 *
 *     {"members": [{"addr": "10.0.0.1:7946"}]}             from `serf members -format=json`
 *
 * A response is accepted whole or not at all: an error page must not replace good addresses, even
 * if one of its lines looks like a host name.
 */

import { readPlainJson } from "../../kit/json_reader.ts";
import { quoteText } from "../../kit/quote.ts";
import { TextSyntaxError } from "../../kit/text_file.ts";
import { cutText } from "../../kit/short_text.ts";
import { addressProblem, addressWarning } from "../../net/seed_address.ts";

/** The maximum number of addresses that are taken from one response. Further ones are ignored. */
export const ADDRESSES_MAX = 1_000;
/** The maximum number of characters of a response that an error message quotes. */
const QUOTED_MAX = 80;

/** Receives a warning about a probable error, phrased as the end of a sentence. */
export type Warn = (text: string) => void;

/**
 * Parses a response in any of the four forms.
 *
 * @throws {SyntaxError} unless the text has addresses and nothing else
 */
export function parseAddressList(text: string, warn?: Warn): string[] {
  // An IPv6 address with a port begins with a bracket, too.
  const isJson = /^\s*(\{|\[(?![\da-f:]))/i.test(text);
  return isJson
    ? checkAddresses(targetsIn(text), warn)
    : limitAddresses(readLines(text), warn);
}

/**
 * Validates addresses, removes duplicates, and limits their number.
 *
 * @throws {SyntaxError} if the list is empty, or an item is not an address
 */
export function checkAddresses(
  addresses: readonly string[],
  warn?: Warn,
): string[] {
  for (const address of addresses) {
    const syntaxError = addressProblem(address);
    if (syntaxError !== undefined) {
      throw new SyntaxError(`${quoted(address)} ${syntaxError.what}`);
    }
  }
  return limitAddresses(addresses, warn);
}

function limitAddresses(
  addresses: readonly string[],
  warn: Warn = () => {},
): string[] {
  // An empty list is an error, because a broken source is far more likely than an empty cluster.
  if (addresses.length === 0) throw new SyntaxError("it contains no address");
  const all = [...new Set(addresses)];
  const used = all.slice(0, ADDRESSES_MAX);
  if (all.length > used.length) {
    warn(`only the first ${used.length} of ${all.length} addresses are used`);
  }
  const warning = used.map(addressWarning).find((text) => text !== undefined);
  if (warning !== undefined) warn(warning);
  return used;
}

/**
 * Reads one address from each line.
 *
 * @throws {TextSyntaxError} for the first line that is neither an address nor a comment
 */
function readLines(text: string): string[] {
  const addresses: string[] = [];
  for (const [i, line] of text.split(/\r\n?|\n/).entries()) {
    const address = line.replace(/(^|\s)#.*/, "").trim();
    if (address === "") continue;
    const { what, remedy } = addressProblem(address) ??
      // A seed may begin with a member's name, which may have spaces, but only in the settings.
      (/\s/.test(address)
        ? {
          what: "is not an address",
          remedy: "write one address in each line",
        }
        : {});
    if (what !== undefined) {
      const column = line.indexOf(address) + 1;
      throw new TextSyntaxError(
        `${quoted(address)} ${what}`,
        i + 1,
        column,
        remedy,
      );
    }
    addresses.push(address);
  }
  return addresses;
}

function quoted(text: string): string {
  return quoteText(cutText(text, QUOTED_MAX));
}

function fieldOf(
  value: unknown,
  name: "addr" | "members" | "targets",
): unknown {
  return (value as Record<string, unknown> | null)?.[name];
}

/** Reads the address of a member as `serf members -format=json` prints it. */
function addressOfMember(member: unknown): string {
  const address = fieldOf(member, "addr");
  if (typeof address === "string") return address;
  throw new SyntaxError('a member in its JSON has no "addr"');
}

/**
 * Reads the addresses in any of the three JSON forms.
 *
 * @throws {TextSyntaxError} if the text is not JSON
 * @throws {SyntaxError} if it has another shape
 */
function targetsIn(text: string): string[] {
  const value = readPlainJson(text);
  const members = fieldOf(value, "members");
  if (Array.isArray(members)) return members.map(addressOfMember);
  const entries = Array.isArray(value) ? value : [value];
  return entries.flatMap((entry: unknown): string[] => {
    if (typeof entry === "string") return [entry];
    const targets = fieldOf(entry, "targets");
    if (
      Array.isArray(targets) &&
      targets.every((target) => typeof target === "string")
    ) return targets;
    throw new SyntaxError(
      'its JSON is not a list of addresses or of {"targets": [...]}',
    );
  });
}
