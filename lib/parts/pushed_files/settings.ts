/** The settings for pushed files. */

import { PATH, type ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  bodiesDir: {
    kind: "text",
    key: "bodies_dir",
    flag: "bodies-dir=FOLDER",
    takes: PATH,
    effect:
      "Directory for large event payloads and pushed files, up to 64 MiB in total. Without it, this member receives neither",
    limitsAccess: true,
    emptyStringDisables: true,
    needs: ["read", "write"],
    lock: { kind: "folder", name: "bodies" },
    appliedBy: "restart",
  },
  bodiesPort: {
    kind: "integer",
    min: 0,
    key: "bodies_port",
    flag: "bodies-port=PORT",
    takes: "a port, such as 7947",
    effect:
      "TCP port from which other members fetch large event payloads and pushed files, on the bind address. By default the gossip port plus 1",
    limitsAccess: true,
    appliedBy: "restart",
  },
} satisfies Part["settings"];

export type FileSettings = ValuesOf<typeof SETTINGS>;
