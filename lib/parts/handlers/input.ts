/**
 * The input of a handler script: environment variables and standard input.
 *
 *     member events     NAME<TAB>ADDRESS<TAB>ROLE<TAB>TAGS<LF> for each member
 *     events, queries   the payload, with a newline added if it does not end in one; a file as it is
 *
 * Source: serf, `cmd/serf/command/agent/invoke.go`.
 */

import type { RecordedEvent } from "../journal/journal.ts";
import { concatBytes, utf8Bytes } from "../../kit/bytes.ts";
import type { QueryEvent } from "../../serf/event.ts";
import type { Member } from "../../serf/member/member.ts";

const NEWLINE = utf8Bytes("\n");

/** An event as a script gets it, either live or from the journal. */
export type ScriptEvent = RecordedEvent["event"] | QueryEvent;

/** What a script learns about the member that runs it. */
export type SelfFacts = Pick<Member, "name" | "tags">;

/**
 * The variables that a script gets in addition to those of the agent.
 *
 * Only our own tags become variables. If two tags map to the same variable, the
 * later one counts.
 */
export function handlerEnvironment(
  event: ScriptEvent,
  self: SelfFacts,
): Record<string, string> {
  const variables: Record<string, string> = {
    SERF_EVENT: event.type,
    SERF_SELF_NAME: self.name,
    SERF_SELF_ROLE: self.tags.get("role") ?? "",
  };
  for (const [tag, value] of self.tags) variables[tagVariable(tag)] = value;
  switch (event.type) {
    case "user":
      variables.SERF_USER_EVENT = event.name;
      variables.SERF_USER_LTIME = `${event.ltime}`;
      break;
    case "query":
      variables.SERF_QUERY_NAME = event.name;
      variables.SERF_QUERY_LTIME = `${event.ltime}`;
      break;
  }
  return variables;
}

/** The standard input of a script for an event. */
export function handlerInput(event: ScriptEvent): Uint8Array {
  if ("members" in event) {
    return utf8Bytes(event.members.map(memberLine).join(""));
  }
  const { payload } = event;
  if ("isVerbatim" in event) return payload;
  const isTerminated = payload.length === 0 || payload.at(-1) === NEWLINE[0];
  return isTerminated ? payload : concatBytes([payload, NEWLINE]);
}

function memberLine(
  { name, ip, tags }: Pick<Member, "name" | "ip" | "tags">,
): string {
  const pairs = [...tags].map(([tag, value]) => `${tag}=${value}`).join(",");
  const fields = [name, ip, tags.get("role") ?? "", pairs];
  return `${fields.map(escapeField).join("\t")}\n`;
}

/** Escapes only tabs and newlines. As in HashiCorp's Serf, backslashes stay as they are. */
function escapeField(text: string): string {
  return text.replaceAll("\t", "\\t").replaceAll("\n", "\\n");
}

/**
 * The name of the variable for a tag. Each character of the tag gives exactly one character.
 *
 * JavaScript turns some letters into two upper-case ones, such as the German
 * sharp s. Go does not, but the result is `_` either way.
 */
function tagVariable(tag: string): string {
  let name = "SERF_TAG_";
  for (const char of tag) {
    const upper = char.toUpperCase();
    name += /^[A-Z0-9_]$/.test(upper) ? upper : "_";
  }
  return name;
}
