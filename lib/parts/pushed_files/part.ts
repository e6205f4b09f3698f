/**
 * Files and payloads that are too large for gossip. Settings, metrics, the log and the wire
 * call them bodies.
 */

import {
  configContent,
  configVersions,
  eventPart,
  keepConfig,
  releaseConfigs,
} from "../../rpc/requests.ts";
import type { Part } from "../part.ts";
import { SETTINGS } from "./settings.ts";
import { NO_FILES } from "../../kit/wording.ts";

export const pushedFiles = {
  stage: "files",
  opens: "ifSet",
  mainSetting: "bodiesDir",
  settings: SETTINGS,
  queries: ["serf-config"],
  requests: {
    eventPart,
    keepConfig,
    configVersions,
    configContent,
    releaseConfigs,
  },
  refusal: (request: string): string =>
    request === "eventPart"
      ? `${NO_FILES}, because it lacks the setting bodies_dir`
      : "This agent does not accept configs; set bodies_dir on each member, and restart them",
  load: () => import("./open.ts"),
} as const satisfies Part;
