/** Checks the file of tokens before a start. `lib/access/access.ts` applies them. */

import { readTokensFile } from "../../access/access_file.ts";
import { setupText } from "../../net/start_error.ts";
import type { LoadedPart } from "../part.ts";
import type { TokensSettings } from "./part.ts";

export const part: LoadedPart<TokensSettings> = {
  failure: setupText(""),
  readers: { tokensFile: ({ tokensFile }) => readTokensFile(tokensFile) },
};
