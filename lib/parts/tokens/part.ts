/** A file of tokens, each with its own permissions. */

import type { Part } from "../part.ts";
import { SETTINGS } from "./settings.ts";

export const tokens = {
  stage: "access",
  opens: "always",
  mainSetting: "tokensFile",
  settings: SETTINGS,
  load: () => import("./open.ts"),
} as const satisfies Part;
