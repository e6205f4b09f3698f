/** The settings for logging to syslog. */

import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  enableSyslog: {
    kind: "boolean",
    key: "enable_syslog",
    flag: "syslog",
    effect: "Also writes the log to syslog",
    appliedBy: "reopening",
  },
  syslogFacility: {
    kind: "text",
    default: "LOCAL0",
    key: "syslog_facility",
    takes: 'the name of a facility, such as "LOCAL0" or "DAEMON"',
    effect: "Syslog facility of the log lines",
    appliedBy: "reopening",
  },
} satisfies Part["settings"];

export type SyslogSettings = ValuesOf<typeof SETTINGS>;
