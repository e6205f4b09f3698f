/**
 * Turns encryption on while the cluster runs, when `serf keys -encrypt` asks for it. `client/`
 * has the client side of that command, and key rotation. The keyring itself is in
 * `lib/access/keyring.ts`, because an agent needs it before any part opens.
 */

import { PATH } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

const SETTINGS = {
  encryptKey: {
    kind: "text",
    key: "encrypt_key",
    flag: "encrypt=KEY",
    takes: "16, 24 or 32 bytes in base64, as `serf keygen` prints them",
    effect:
      "Key that encrypts all gossip: 16, 24 or 32 bytes in base64, as `serf keygen` prints it. All members of a cluster need the same one",
    isSecret: true,
    limitsAccess: true,
    guard: "keys",
    appliedBy: "restart",
  },
  keyringFile: {
    kind: "text",
    key: "keyring_file",
    foreignKeys: ["keyring"],
    flag: "keyring-file=FILE",
    takes: PATH,
    effect: "File that stores the encryption keys across restarts",
    limitsAccess: true,
    needs: ["read", "write"],
    holds: "the encryption keys",
    guard: "keys",
    lock: {
      kind: "shared",
      effect: "its keys are saved only if that agent has the same",
    },
    appliedBy: "restart",
  },
} satisfies Part["settings"];

export const keys = {
  stage: "agent",
  opens: "onDemand",
  settings: SETTINGS,
  listedAfter: "protocolVersion",
  queries: ["serf-encrypt"],
  load: () => import("./encryption.ts"),
} as const satisfies Part;
