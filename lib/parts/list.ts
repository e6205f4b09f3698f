/** All parts of an agent. `part.ts` describes their life cycle. */

import type { AnswersTo } from "../control/port/answers.ts";
import { checks } from "./checks/part.ts";
import { discovery } from "./discovery/part.ts";
import { dns } from "./dns/part.ts";
import { handlers } from "./handlers/part.ts";
import { http } from "./http/part.ts";
import { journal } from "./journal/part.ts";
import { keys } from "./keys/part.ts";
import { plugins } from "./plugins/part.ts";
import { pushedFiles } from "./pushed_files/part.ts";
import { rollout } from "./rollout/part.ts";
import { snapshot } from "./snapshot/part.ts";
import { syslog } from "./syslog/part.ts";
import { telemetry } from "./telemetry/part.ts";
import { tlsControl } from "./tls_control/part.ts";
import { tokens } from "./tokens/part.ts";
import { why } from "./why/part.ts";

/** The parts by the names of their folders, in the order in which they open. */
export const PARTS = {
  syslog,
  telemetry,
  tokens,
  pushedFiles,
  snapshot,
  journal,
  plugins,
  handlers,
  discovery,
  tlsControl,
  http,
  dns,
  // These open on demand.
  checks,
  keys,
  rollout,
  why,
};

export type PartName = keyof typeof PARTS;

/** The settings that parts declare, in the order of the help and the manual. */
export const PART_ROWS = {
  ...syslog.settings,
  ...snapshot.settings,
  ...journal.settings,
  ...tokens.settings,
  ...pushedFiles.settings,
  ...discovery.settings,
  ...tlsControl.settings,
  ...http.settings,
  ...dns.settings,
  ...checks.settings,
  ...rollout.settings,
};

/** The requests of clients that parts answer. */
export const PART_REQUESTS = { ...checks.requests, ...why.requests };

/** A function for each of these requests. */
export type PartAnswers = AnswersTo<typeof PART_REQUESTS>;
