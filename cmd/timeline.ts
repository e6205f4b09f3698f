/** `serf timeline`: prints an agent's journal as readable lines. */

import { oneLine, shortList, visibleEntry } from "../lib/kit/visible.ts";
import type { RpcEventPage } from "../lib/control/protocol.ts";
import { agentCommand, type Command } from "./command.ts";
import { pagesOf, RETENTION_HELP, retentionText, shownTime } from "./events.ts";
import { textFlag } from "./flags.ts";

/** Parses a line of the audit log; see `docs/access.md`. */
const CHANGE = /^token=(\S+) from=(\S+) change="(.*)" result=(\w+|".*")$/s;

const MEMBER_TEXTS: Readonly<Record<string, string>> = {
  "member-join": "joined",
  "member-leave": "left",
  "member-failed": "failed",
  "member-update": "changed tags",
  "member-reap": "forgotten",
};

export const command: Command = agentCommand({
  help: `timeline [options]
    Tells what happened in the cluster, as this agent saw it.

    ${RETENTION_HELP}
    $ serf timeline -since=1h`,
  flags: {
    "since": textFlag(
      `
      How far to go back, such as 1h or 2d, a time such as
      '2026-12-20 12:21Z', or the cursor of a record.`,
      "24h",
    ),
  },

  async run(call) {
    const { format, since } = call.values;
    if (/^\+?0\D*$/.test(since)) {
      call.terminal.err(`-since=${since} reaches back no time; try 1h.\n`);
    }
    return await call.withClient("Error reading events", async (client) => {
      const records: TimelineRecord[] = [];
      let lost = 0;
      let retention: Pick<RpcEventPage, "inMemorySince"> = {};
      for await (const page of pagesOf(client, since)) {
        retention = page;
        lost += page.lost;
        for (const json of page.records) {
          const record = JSON.parse(json) as TimelineRecord;
          if (format === "json") records.push(record);
          else call.terminal.out(`${timelineLine(record)}\n`);
        }
      }
      if (format === "json") {
        const { inMemorySince } = retention;
        const json = {
          lost,
          ...(inMemorySince && { in_memory_since: inMemorySince }),
          records,
        };
        return call.print({ text: "", json });
      }
      if (lost > 0) call.terminal.err(`${lost} records are no longer there\n`);
      call.terminal.err(retentionText(retention));
      return 0;
    });
  },
});

export interface TimelineRecord {
  readonly [field: string]: string | number | boolean | null;
}

interface MemberRecord {
  readonly name: string;
  readonly tags?: Readonly<Record<string, string>>;
}

export function timelineLine(record: TimelineRecord): string {
  const at = shownTime(String(record["at"]));
  return visibleEntry(oneLine(`${at}  ${whatHappened(record)}`));
}

function whatHappened(record: TimelineRecord): string {
  const type = String(record["type"]);
  const told = MEMBER_TEXTS[type];
  const members = record["members"] as unknown as readonly MemberRecord[];
  // A record that was damaged on disk may lack the field.
  if (told !== undefined && Array.isArray(members)) {
    const names = shortList(members.map(({ name }) => name));
    const checks = Object.entries(members[0]?.tags ?? {})
      .filter(([tag]) => /^check(\.|$)/.test(tag))
      .map((pair) => pair.join("="));
    const isAboutChecks = type === "member-update" && members.length === 1 &&
      checks.length > 0;
    return `${names} ${told}${isAboutChecks ? `: ${checks.join(", ")}` : ""}`;
  }
  switch (type) {
    case "user":
      return `event ${record["name"]} ${record["payload"] ?? ""}`.trimEnd();
    case "query":
      return `query ${record["name"]} from ${record["from"]}`;
    case "start":
      return "this agent started";
    case "change":
      return changeLine(String(record["text"]));
    default:
      return `${type}: ${record["text"] ?? ""}`;
  }
}

/** Rewrites a line of the audit log as a readable sentence. */
function changeLine(text: string): string {
  const [, token, from, change, result] = CHANGE.exec(text) ?? [];
  if (change === undefined) return `change: ${text}`;
  const by = token === "-" ? from : `${from} with token ${token}`;
  return `${change}, by ${by}${result === "ok" ? "" : `: ${result}`}`;
}
