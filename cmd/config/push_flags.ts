/** How `serf config push` and `rollback` go; what they do is loaded later. */

import type { AgentCall } from "../command.ts";
import { booleanFlag, durationFlag, textFlag } from "../flags.ts";

export const PUSH_FLAGS = {
  "canary": textFlag(`canary=NODE
    The member that tries it first, alone. If it refuses,
    nothing is pushed.`),
  "batch": textFlag(`batch=N
    Members that try it together before the next ones do: a
    number, or a share such as 1/3. Without it, all at once.`),
  "settle": durationFlag(
    `settle=10s
    Pause between two such waves.`,
    10_000,
  ),
  "timeout": durationFlag(
    `timeout=1m
    How long the members may take to use it.`,
    60_000,
  ),
  "displace": textFlag(`displace=NAMES
    Configs that all members may forget if there is no room,
    separated by commas. A push that needs this names them.`),
  "wait": booleanFlag(
    "Wait until the members use it. -wait=false does not.",
    true,
  ),
};

export type PushCall = AgentCall<typeof PUSH_FLAGS>;
