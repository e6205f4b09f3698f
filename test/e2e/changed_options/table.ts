/** The table of changed options: all kinds with their rows, and the options that have no row. */

import type { Target } from "./row.ts";
import { HAPROXY, NGINX } from "./rows/balancers.ts";
import { NAGIOS, PROMETHEUS } from "./rows/monitors.ts";
import { DNSMASQ, HOSTS, ZONE } from "./rows/names.ts";
import {
  CONFIG_SYNC,
  EXEC,
  SERVERS_FILE,
  TEMPLATE,
} from "./rows/own_programs.ts";
import { TWEMPROXY } from "./rows/twemproxy.ts";

/** Each group has its own file of tests, so that the groups can run at the same time. */
export const TABLE = {
  balancers: [HAPROXY, NGINX],
  monitors: [PROMETHEUS, NAGIOS],
  names: [HOSTS, DNSMASQ, ZONE],
  own_programs: [TEMPLATE, SERVERS_FILE, CONFIG_SYNC, EXEC],
  twemproxy: [TWEMPROXY],
} satisfies Record<string, readonly Target[]>;

const ONLY_ASKS =
  "The plug-in changes no program. It only asks the machine's own resolver";

/** The reason for each `KIND.OPTION` without a row. */
export const EXEMPTIONS: Readonly<Record<string, string>> = {
  "config-sync.where":
    "It changes no program, but whether the member has the plug-in; see `config_where_test.ts`",
  "dns-forward.address": ONLY_ASKS,
  "dns-forward.domain": ONLY_ASKS,
  "dns-forward.where": ONLY_ASKS,
};
