/** `serf events`: the records of an agent's journal, for programs and pipes. */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import { oneLine } from "../lib/kit/visible.ts";
import type { RpcEventPage } from "../lib/control/protocol.ts";
import { agentCommand, type Command } from "./command.ts";
import { booleanFlag, textFlag } from "./flags.ts";
import { formatFlag } from "./format.ts";
import { untilInterrupted } from "./watch.ts";

/** How long the agent waits for new records before it answers with none, ms. */
const WAIT_MS = 30_000;
/** Most records that the agent is asked for at once. */
const PAGE_SIZE = 512;
/** Most bytes of them. A record about thousands of members comes alone. */
const PAGE_BYTES = 262_144;

/** For the help: how far back the records go. */
export const REACH =
  `An agent with an event log on disk (-event-log=DIR) keeps 64 MiB by default,
about two million events. Any other one keeps its newest 1,024 records, until
it ends.`;

/** Reads records a page at a time, up to the newest one. @param follow whether to go on then */
export async function* pagesOf(
  client: RpcClient,
  since: string,
  follow = false,
): AsyncGenerator<RpcEventPage> {
  const query = {
    max: PAGE_SIZE,
    bytesMax: PAGE_BYTES,
    waitMs: follow ? WAIT_MS : 0,
  };
  let page: RpcEventPage | undefined;
  do {
    page = await client.readEvents({ ...query, since: page?.next ?? since });
    yield page;
    // Earlier releases do not say whether there is more, and fill each page but the last.
  } while (follow || (page.hasMore ?? page.records.length === PAGE_SIZE));
}

/** Says how far back they go, if the agent has no event log on disk. */
export function reachText(
  { inMemorySince }: Pick<RpcEventPage, "inMemorySince">,
): string {
  return inMemorySince === undefined
    ? ""
    : `This agent keeps its newest records in memory, back to ${
      shownTime(inMemorySince)
    }. With -event-log=DIR it keeps more, on disk\n`;
}

export function shownTime(at: string): string {
  return at.replace("T", " ").replace(/\.\d+Z$/, "Z");
}

export const command: Command = agentCommand({
  help: `events [options]
    Shows what an agent has seen: members, events, queries, and changes by
    operators. Each line is a JSON object. Its "id" is a cursor: with -since=ID,
    a program that was restarted continues after the last line that it has
    handled, and misses nothing.

    ${REACH}
    $ serf events -since=1h
    $ serf events -follow`,
  flags: {
    "since": textFlag(`since=CURSOR
      Begin after the record with this "id", or with the
      records of the last time, such as 1h. By default all.`),
    "follow": booleanFlag("Wait for new records, until interrupted."),
    "format": formatFlag("'text' and 'json' are the same."),
  },

  run: (call) =>
    call.withClient("Error reading events", async (client) => {
      const { terminal, values: { follow, since } } = call;
      await untilInterrupted(terminal, async () => {
        // A program that continues knows how far the records go back.
        let isNew = !/^\w{8}-/.test(since);
        for await (const page of pagesOf(client, since, follow)) {
          if (page.lost > 0) {
            terminal.err(`${page.lost} records are no longer in the log\n`);
          }
          if (isNew) terminal.err(reachText(page));
          isNew = false;
          terminal.out(
            page.records.map((json) => `${oneLine(json)}\n`).join(""),
          );
        }
      });
      return 0;
    }),
});
