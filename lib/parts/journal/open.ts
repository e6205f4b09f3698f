/** Opens the journal of an agent. The code for the disk is loaded only with `event_log`. */

import type { RpcHandlers } from "../../rpc/port/rpc_handlers.ts";
import type { AgentLog } from "../../log/log.ts";
import { wallMs } from "../../system/clock.ts";
import {
  type LoadedPart,
  nothingToReload,
  type ProcessContext,
} from "../part.ts";
import { Journal } from "./journal.ts";
import type { EventLogSettings } from "./settings.ts";

/**
 * The log lines that the journal records: changes that clients have made through this agent, and
 * the state of its views. The pattern is anchored, because only the beginning of a line says who
 * wrote it. Names of members and events can contain the same words.
 */
const RECORDED_LINE =
  /^\S+ \S+ \[\w+\] agent(?:\.(access))?: ((?:token=|View of ).*)$/;

export const part: LoadedPart<EventLogSettings, ProcessContext, Journal> = {
  failure: "Error opening the event log: ",
  validators: {
    async eventLog({ eventLog }) {
      const { checkEventLog } = await import("./disk.ts");
      await checkEventLog(eventLog);
    },
  },

  async open({ log }, settings) {
    const journal = await openJournal(settings, log);
    return {
      service: journal,
      answers: answersOf(journal),
      reload: nothingToReload,
      close: () => journal.close(),
    };
  },
};

function answersOf(journal: Journal): Pick<RpcHandlers, "readEvents"> {
  return {
    readEvents({ bytesMax = Infinity, ...query }) {
      return journal.read({
        ...query,
        bytesMax: Math.min(bytesMax, journal.pageBytesMax),
      });
    },
  };
}

/**
 * Opens the journal, and records that the agent has started.
 *
 * @throws {Error} if the directory of the event log cannot be used
 */
export async function openJournal(
  { eventLog: directory, eventLogMib }: EventLogSettings,
  log: AgentLog,
): Promise<Journal> {
  const openDisk = async () => {
    const { JournalDisk } = await import("./disk.ts");
    return await JournalDisk.open({
      directory,
      bytesMax: eventLogMib * 1_048_576,
      log: (level, text) => log.log(level, `agent.events: ${text}`),
    });
  };
  const disk = directory === "" ? undefined : await openDisk();
  const journal = new Journal({ now: wallMs, disk });
  journal.addNote({ type: "start" });
  log.subscribe("INFO", (line) => {
    const [, source, text] = RECORDED_LINE.exec(line) ?? [];
    if (text === undefined) return;
    journal.addNote({ type: source === "access" ? "change" : "view", text });
  });
  return journal;
}
