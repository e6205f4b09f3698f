/** The parts in this folder by the settings that turn them on, in the order in which they open. */

import { tokens } from "./tokens/part.ts";
import { checks } from "./checks/part.ts";
import { tlsControl } from "./tls_control/part.ts";
import { discovery } from "./discovery/part.ts";
import { dns } from "./dns/part.ts";
import { encryption } from "./keys/part.ts";
import { http } from "./http/part.ts";
import { eventLog } from "./journal/part.ts";
import { syslog } from "./syslog/part.ts";
import { pushedFiles } from "./pushed_files/part.ts";
import { rollouts } from "./rollout/part.ts";
import { snapshot } from "./snapshot/part.ts";
import { why } from "./why/part.ts";
import type { AnswersTo } from "../control/port/answers.ts";
import type { Part } from "./part.ts";

export const PARTS = {
  enableSyslog: syslog,
  snapshotPath: snapshot,
  eventLog,
  tokensFile: tokens,
  bodiesDir: pushedFiles,
  discover: discovery,
  rpcTlsAddr: tlsControl,
  httpAddr: http,
  dnsAddr: dns,
  checks,
  encryption,
  rollouts,
  why,
};

type AnyPart = (typeof PARTS)[keyof typeof PARTS];

/** All types of a union at once. */
type All<Union> = (Union extends unknown ? (one: Union) => void : never) extends
  (all: infer Each extends object) => void ? Each : never;

/** The settings of all parts. */
export const PART_ROWS: All<AnyPart["settings"]> = Object.assign(
  {},
  ...Object.values<Part>(PARTS).map((part) => part.settings),
);

/** The requests of clients that parts answer. */
export const PART_REQUESTS: All<
  Extract<AnyPart, { requests: unknown }>["requests"]
> = Object.assign(
  {},
  ...Object.values<Part>(PARTS).map((part) => part.requests),
);

/** What the parts do for clients. */
export type PartAnswers = AnswersTo<typeof PART_REQUESTS>;

/** What the parts need of their agent, all together. */
export type AgentOfParts = All<
  Parameters<
    NonNullable<Awaited<ReturnType<AnyPart["load"]>>["part"]["open"]>
  >[0]
>;
