/** The second RPC port, which speaks TLS. */

import type { Part } from "../part.ts";
import { SETTINGS } from "./settings.ts";

export const tlsControl = {
  stage: "ports",
  opens: "ifSet",
  mainSetting: "rpcTlsAddr",
  settings: SETTINGS,
  load: () => import("./rpc_tls.ts"),
} as const satisfies Part;
