/** The flags of `serf check`. */

import type { AgentCall } from "../cli/command.ts";
import { listFlag, textFlag } from "../cli/flags.ts";

export const FLAGS = {
  "http": textFlag(`http=URL
    For add: passes if the URL returns status 200 to 299.`),
  "tcp": textFlag(`tcp=HOST:PORT
    For add: passes if the port accepts connections.`),
  "exec": textFlag(`exec=COMMAND
    For add: passes if the command exits with status 0. Any
    other is critical, but 1 with the word WARNING only warns.`),
  "ttl": textFlag(`ttl=DURATION
    For add: the application must report this often.`),
  "set": listFlag(`set=KEY=VALUE
    For add: another option, such as interval=5s, timeout=2s,
    rise=2, fall=3 or service=admin. May be given several
    times.`),
  "dir": textFlag(`dir=FOLDER
    For add and remove: the agent's -config-dir, if no agent
    runs.`),
};

export type CheckCall = AgentCall<typeof FLAGS>;
