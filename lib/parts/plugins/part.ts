/** Keeps other programs in sync with the cluster. */

import * as requests from "../../rpc/requests.ts";
import type { Part } from "../part.ts";
import { parsePlugins, pluginWarnings, writtenFiles } from "./configured.ts";

const SETTINGS = {
  plugins: {
    kind: "objects",
    key: "plugins",
    item: "plug-in",
    takes:
      'a list of objects, such as [{"use": "nginx", "where": {"role": "web"}}]',
    effect:
      "Programs to keep in sync with the cluster, see [plug-ins](plugins.md)",
    appliedBy: "reload",
  },
} satisfies Part["settings"];

export const plugins = {
  stage: "agent",
  opens: "always",
  settings: SETTINGS,
  listedAfter: "eventHandlers",
  parse: parsePlugins,
  likelyProblems: { files: pluginWarnings },
  writtenFiles,
  requests: {
    plugins: requests.plugins,
    releasePlugin: requests.releasePlugin,
    retryPlugins: requests.retryPlugins,
  },
  queries: ["serf-addresses"],
  load: () => import("./open.ts"),
} as const satisfies Part;
