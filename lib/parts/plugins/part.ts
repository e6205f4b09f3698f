/** Keeps other programs in step with the cluster. */

import type { Part } from "../part.ts";
import { parsePlugins, pluginWarnings } from "./configured.ts";

const SETTINGS = {
  plugins: {
    kind: "objects",
    key: "plugins",
    item: "plug-in",
    takes:
      'a list of objects, such as [{"use": "nginx", "where": {"role": "web"}}]',
    effect:
      "Programs to keep in step with the cluster, see [plug-ins](plugins.md)",
    appliedBy: "reload",
  },
} satisfies Part["settings"];

export const plugins = {
  stage: "agent",
  opens: "always",
  settings: SETTINGS,
  parse: parsePlugins,
  likelyProblems: { plugins: pluginWarnings },
  load: () => import("./open.ts"),
} as const satisfies Part;
