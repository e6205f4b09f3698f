/** The settings for health checks. */

import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  checks: {
    kind: "objects",
    key: "checks",
    item: "check",
    takes:
      'a list of objects, such as [{"name": "web", "http": "http://127.0.0.1:8080/health"}]',
    effect:
      "Health checks that must pass for this member to get traffic, see [checks](checks.md)",
    appliedBy: "reload",
    needs: ["read", "run"],
  },
} satisfies Part["settings"];

export type ChecksSettings = ValuesOf<typeof SETTINGS>;
