/** The settings for access tokens. */

import { PATH, type ValuesOf } from "../../kit/setting.ts";
import type { Part } from "../part.ts";

export const SETTINGS = {
  tokensFile: {
    kind: "text",
    key: "tokens_file",
    flag: "tokens-file=FILE",
    takes: PATH,
    effect:
      "File of additional tokens, each with its own scopes, written by `serf token`. A reload reads it again",
    guard: "tokens",
    appliedBy: "reload",
    needs: ["read"],
    holds: "the hashes of the tokens",
  },
} satisfies Part["settings"];

export type TokensSettings = ValuesOf<typeof SETTINGS>;
