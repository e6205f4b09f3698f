/** The DNS port of an agent: names and addresses of the members. */

import type { Part } from "../part.ts";
import { SETTINGS } from "./settings.ts";

export const dns = {
  stage: "ports",
  opens: "ifSet",
  mainSetting: "dnsAddr",
  settings: SETTINGS,
  outerKeys: { dns: '{"domain": "serf.example.com"}' },
  load: () => import("./dns_port.ts"),
} as const satisfies Part;
