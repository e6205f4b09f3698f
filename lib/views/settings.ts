/** When views follow the cluster, and when they wait. */

import type { SettingRow, ValuesOf } from "../kit/setting.ts";

const DURATION = { kind: "duration", min: 1, isReloaded: true } as const;
const PERCENT = {
  kind: "integer",
  default: 50,
  min: 1,
  takes: "a whole number of percent, such as 50",
  isReloaded: true,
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
      "Members, this one included, that must be alive after a start before views show any. If fewer are alive for a minute, there is an alarm. 0 to go by the seeds and the snapshot, without an alarm",
    isReloaded: true,
  },
  viewWaitMinMs: time(
    "views.wait_min",
    250,
    "Views show a joined member when nothing has changed for this long",
  ),
  viewWaitMaxMs: time("views.wait_max", 5_000, "Longest wait for that"),
  viewShrinkPercent: {
    ...PERCENT,
    key: "views.shrink_percent",
    effect:
      "If more of the members of a view or a role fail together, their failure is held back; 100 for no such guard",
  },
  viewShrinkWindowMs: time(
    "views.shrink_window",
    30_000,
    "Failures within this time count as together",
  ),
  viewAlonePercent: {
    ...PERCENT,
    key: "views.alone_percent",
    effect:
      "If this agent has lost more of the cluster, all views hold failures back; 100 for no such guard",
  },
  viewHoldMs: time(
    "views.hold",
    600_000,
    "Longest time for which failures are held back, unless no member would be left",
  ),
  viewFlapFailures: {
    kind: "integer",
    default: 3,
    min: 0,
    key: "views.flap_failures",
    takes: "a whole number, such as 3",
    effect:
      "A member that fails so often within `views.flap_window` stays out of views until it has been healthy for a while; 0 for none",
    isReloaded: true,
  },
  viewFlapWindowMs: time(
    "views.flap_window",
    600_000,
    "Failures within this time count for that",
  ),
  viewFlapWaitMinMs: time(
    "views.flap_wait_min",
    60_000,
    "For how long it must be healthy; twice as long each further time",
  ),
  viewFlapWaitMaxMs: time("views.flap_wait_max", 600_000, "Longest such time"),
} satisfies Readonly<Record<string, SettingRow>>;

export type ViewSettings = ValuesOf<typeof VIEW_SETTINGS>;
