/** Runs the user's scripts for events. */

import type { Part } from "../part.ts";
import { handlerWarnings } from "./script_problems.ts";
import {
  HANDLER_FIELDS,
  type HandlerEntry,
  type ParsedHandlers,
  parseHandler,
} from "./spec.ts";
import { validEntries } from "./valid_entries.ts";

const SETTINGS = {
  eventHandlers: {
    kind: "handlers",
    key: "event_handlers",
    foreignKeys: ["handlers"],
    flag: "event-handler=FILTER=SCRIPT",
    takes:
      'a list of handlers, such as ["member-join=/etc/serf/join.sh"] or [{"filter": "user:deploy", "script": "deploy.sh"}]',
    fields: HANDLER_FIELDS,
    requiredField: "script",
    effect: "Scripts to run on events",
    help:
      "Script to run on all events, or on those that match a comma-separated filter: member-join, user:NAME, query:NAME and so on. May be given several times",
    appliedBy: "reload",
    needs: ["run"],
  },
} satisfies Part["settings"];

interface Settings {
  readonly eventHandlers: readonly HandlerEntry[];
}

export const handlers = {
  stage: "events",
  opens: "always",
  settings: SETTINGS,
  listedAfter: "replayOnJoin",
  dropInvalid: validEntries,
  parse: ({ eventHandlers }: Settings): ParsedHandlers => ({
    eventHandlers: eventHandlers.map(parseHandler),
  }),
  likelyProblems: {
    scripts: ({ eventHandlers }: Settings): Promise<string[]> =>
      handlerWarnings(eventHandlers),
  },
  load: () => import("./open.ts"),
} as const satisfies Part;
