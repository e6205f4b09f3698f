/**
 * The settings that decide when views follow the cluster and when they wait.
 */

import type { SettingDefinition, ValuesOf } from "../kit/setting.ts";

const DURATION = { kind: "duration", min: 1, appliedBy: "reload" } as const;
const PERCENT = {
  kind: "integer",
  default: 50,
  min: 1,
  takes: "a whole number of percent, such as 50",
  appliedBy: "reload",
} as const;

function time(key: string, defaultMs: number, effect: string) {
  return { ...DURATION, default: defaultMs, key, effect };
}

export const VIEW_SETTINGS = {
  expect: {
    kind: "integer",
    min: 0,
    key: "expect",
    takes: "a whole number, such as 5",
    effect:
      "Number of members, including this one, that should be alive. After a start, plug-ins and DNS get no members until so many are alive. If fewer are alive for a minute, the agent [reports a split cluster](network.md#detecting-a-split-cluster). With 0, it reports nothing, and waits for one other member if it has an address to join",
    appliedBy: "reload",
  },
  viewWaitMinMs: time(
    "views.wait_min",
    250,
    "Views (the member lists behind plug-ins and DNS) add a new member once nothing has changed for this long",
  ),
  viewWaitMaxMs: time(
    "views.wait_max",
    5_000,
    "Longest time before views add a new member",
  ),
  viewShrinkPercent: {
    ...PERCENT,
    key: "views.shrink_percent",
    effect:
      "If more than this percentage of a list's servers are unhealthy, the list retains those whose agent is down but whose port responds. For 30 s after a time without a healthy server, it also retains critical servers; 100 turns both off",
  },
  viewShrinkWindowMs: time(
    "views.shrink_window",
    30_000,
    "If all servers are down, a server list retains the server that went down last, and those that went down at most this long before it",
  ),
  viewAlonePercent: {
    ...PERCENT,
    key: "views.alone_percent",
    effect:
      "Acts as a switch, despite its name. With any value below 100, an agent that is cut off from all other members retains the failed members in its views; with 100, it removes them",
  },
  viewHoldMs: time(
    "views.hold",
    600_000,
    "Longest time that server lists retain a server whose agent is down, unless no server is healthy",
  ),
  viewPortProbes: {
    kind: "boolean",
    default: true,
    key: "views.port_probes",
    effect:
      "Probes the ports of servers whose agent is down or whose check is critical, to remove dead servers from server lists; with false, every port counts as responsive",
    appliedBy: "reload",
  },
  viewFlapFailures: {
    kind: "integer",
    default: 3,
    min: 0,
    key: "views.flap_failures",
    takes: "a whole number, such as 3",
    effect:
      "A member that fails this often within `views.flap_window` stays out of views until it has been healthy for a while; 0 turns this off",
    appliedBy: "reload",
  },
  viewFlapWindowMs: time(
    "views.flap_window",
    600_000,
    "Time within which failures count as flapping",
  ),
  viewFlapWaitMinMs: time(
    "views.flap_wait_min",
    60_000,
    "How long a flapping member must stay healthy before it gets traffic again; the time doubles with each further failure",
  ),
  viewFlapWaitMaxMs: time(
    "views.flap_wait_max",
    600_000,
    "Longest time that a flapping member must stay healthy",
  ),
} satisfies Readonly<Record<string, SettingDefinition>>;

export type ViewSettings = ValuesOf<typeof VIEW_SETTINGS>;
