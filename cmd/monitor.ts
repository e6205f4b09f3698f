/** `serf monitor`: shows an agent's log and events as they happen. */

import { formatIp } from "../lib/kit/address.ts";
import { utf8Text } from "../lib/kit/bytes.ts";
import { type JsonValue, renderJson } from "../lib/kit/json_writer.ts";
import { oneLine, visibleEntry } from "../lib/kit/visible.ts";
import { waitAtMost } from "../lib/system/clock.ts";
import { RecordText, type RecordValue } from "../lib/rpc/records.ts";
import { agentCommand, type Command } from "./cli/command.ts";
import { textFlag } from "./cli/flags.ts";
import { formatFlag } from "./cli/format.ts";
import { fieldInGoSyntax } from "./monitor/go_syntax.ts";
import { untilInterrupted } from "./cli/watch.ts";
import { UNKNOWN_LOG_LEVEL } from "../lib/kit/wording.ts";

const REMOTE_ENDED_TEXT =
  "\nRemote side ended the monitor! This usually means that the\n" +
  "remote side has exited or crashed.\n";

const TOKEN_ENDED_TEXT = "Or your token has expired or was revoked.\n";

/** How long an interrupted monitor waits for the agent to confirm the stop. */
const STOP_WAIT_MS = 1_000;

export const command: Command = agentCommand({
  help: `monitor [options]
    Shows the recent log of an agent, and then new lines as they are logged,
    until interrupted. The level is independent of the agent's own: an agent
    that logs at INFO can be monitored at DEBUG. Events are shown with all
    their fields.
    $ serf monitor -log-level=debug`,
  flags: {
    "log-level": textFlag(
      `log-level=info
      The least important level to show: trace, debug, info,
      warn or err.`,
      "INFO",
    ),
    "format": formatFlag(
      "Either 'text' or 'json', which is one document per line.",
    ),
  },

  run: (call) =>
    call.withClient("Error starting stream", async (client) => {
      const { terminal, values: { format, "log-level": level } } = call;
      const isJson = format === "json";
      const streams: bigint[] = [];
      /**
       * Streams events and the log until the connection closes. Returns the
       * error if the agent refuses the log.
       */
      const follow = async (): Promise<Error | "closed"> => {
        const events = await client.stream("*", (event) => {
          terminal.out(isJson ? eventLine(event) : eventText(event));
        }).catch((error: Error) => {
          // The log needs the `admin` scope, so name that scope and not just
          // `stream`.
          const message = error.message.replace(/'stream'$/, "'admin'");
          throw new Error(message, { cause: error });
        });
        streams.push(events);
        const log = await client.monitor(level, (line) => {
          const shown = terminal.isTerminal ? visibleEntry(line) : line;
          terminal.out(isJson ? jsonLine({ log: line }) : `${shown}\n`);
        }).catch((error: Error) => error);
        if (log instanceof Error) return log;
        streams.push(log);
        await client.closed;
        return "closed";
      };
      // Install the signal listener before the first line is printed, since a
      // script may send SIGINT as soon as it sees output.
      const end = await untilInterrupted(terminal, follow);
      if (end instanceof Error) {
        call.fail(`Error starting monitor: ${end.message}`);
        if (end.message.startsWith(UNKNOWN_LOG_LEVEL)) {
          terminal.err(
            "    -log-level takes trace, debug, info, warn or err\n",
          );
        }
        return 1;
      }
      if (end === "interrupted") {
        // If the agent does not confirm it, the connection is simply closed.
        const stops = streams.map((seq) => client.stop(seq).catch(() => {}));
        await waitAtMost(STOP_WAIT_MS, Promise.all(stops));
        return 0;
      }
      if (isJson) return call.fail("Remote side ended the monitor!");
      terminal.out(REMOTE_ENDED_TEXT);
      if (call.connector.hasToken) terminal.out(TOKEN_ENDED_TEXT);
      return 1;
    }),
});

export function eventText(event: RecordValue): string {
  let text = "Event Info:\n";
  const fields = event instanceof Map ? event : new Map<string, RecordValue>();
  for (const [name, value] of fields) {
    text += `\t${oneLine(name)}: ${fieldInGoSyntax(value)}\n`;
  }
  return text;
}

/**
 * Renders an event as one line of JSON, with the field names of the RPC
 * protocol: `{"event": {"Event": "user", ...}}`.
 */
export function eventLine(event: RecordValue): string {
  return jsonLine({ event: jsonOf(event) });
}

/** JSON on one line. Line breaks in strings are escaped, so only the layout is removed. */
function jsonLine(value: JsonValue): string {
  return `${renderJson(value).replace(/\n */g, "")}\n`;
}

function jsonOf(value: RecordValue, field?: string): JsonValue {
  if (value instanceof RecordText) return value.toString();
  if (value instanceof Uint8Array) {
    return field === "Addr" ? formatIp(value) : utf8Text(value);
  }
  if (value instanceof Map) {
    return Object.fromEntries(
      [...value].map(([key, item]) => [key, jsonOf(item, key)]),
    );
  }
  return Array.isArray(value)
    ? value.map((item) => jsonOf(item))
    : value as JsonValue;
}
