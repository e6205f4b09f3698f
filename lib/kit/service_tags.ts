/**
 * The values of tags that describe a service, as people write them: `port=8080`, `drain=yes`.
 * `lib/views/member.ts` has their meaning.
 */

import { formatIp, parseIp } from "./address.ts";
import { quoteText } from "./quote.ts";

/** A host name. It must not begin with "-", which programs would interpret as a flag. */
const HOST = /^\w[\w.-]{0,252}$/;
/** The accepted spellings of yes and no. */
const YES = ["yes", "true", "1", "on"];
const NO = ["no", "false", "0", "off", ""];
/** The largest port, and the largest weight of a DNS record. */
const UINT16_MAX = 65_535;

/** Whether the value of a tag such as `drain` means yes. */
export function isYes(text: string | undefined): boolean {
  return text !== undefined && YES.includes(text.trim().toLowerCase());
}

/**
 * Whether a string is a host name or an IP address, as the `addr` tag requires. `0.0.0.0` and `::`
 * are not, because a service only listens on them.
 */
export function isAddress(text: string): boolean {
  const ip = parseIp(text);
  if (ip === undefined) return HOST.test(text);
  return !["0.0.0.0", "::"].includes(formatIp(ip));
}

/**
 * Returns warnings for service tags whose values load balancers and DNS will ignore.
 *
 * @returns a sentence for each such tag, without its period
 */
export function serviceTagWarnings(
  tags: ReadonlyMap<string, string>,
): string[] {
  return [...tags].flatMap(([tag, value]) => {
    const isPort = tag === "port" || tag.startsWith("port.");
    const takes = isPort && !(readNumber(value) > 0)
      ? "a number from 1 to 65535"
      : tag === "weight" && !(readNumber(value) >= 0)
      ? "a whole number up to 65535, such as 3"
      : tag === "addr" && !isAddress(value.trim())
      ? "the address of one machine without a port, such as 10.0.0.9"
      : ["drain", "backup"].includes(tag) && !isYes(value) &&
          !NO.includes(value.trim().toLowerCase())
      ? "yes or no"
      : undefined;
    return takes === undefined ? [] : [
      `Load balancers and DNS ignore the tag ${
        quoteText(`${tag}=${value}`)
      }, which takes ${takes}`,
    ];
  });
}

/** A whole number from 0 to 65,535, or NaN. */
export function readNumber(given: string | undefined): number {
  const text = given?.trim() ?? "";
  if (!/^\d{1,5}$/.test(text)) return NaN;
  const number = Number(text);
  return number <= UINT16_MAX ? number : NaN;
}
