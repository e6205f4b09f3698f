/** The settings for the RPC port with TLS. */

import type { ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  rpcTlsAddr: {
    kind: "text",
    key: "rpc_tls_addr",
    flag: "rpc-tls-addr=ADDRESS",
    takes: 'an address with a port, such as "0.0.0.0:7374"',
    effect: "Address of a second RPC port, encrypted with TLS. Off by default",
    limitsAccess: true,
    emptyStringDisables: true,
    appliedBy: "reopening",
  },
} satisfies Part["settings"];

export type TlsControlSettings = ValuesOf<typeof SETTINGS>;
