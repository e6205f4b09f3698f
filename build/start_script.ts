/** Fills in the scripts that start the bundled program. */

import { LIBC_PATHS } from "../lib/platform/libc.ts";
import { HIDDEN_VARIABLES } from "../lib/platform/launcher.ts";
import { CACHED_AGENT_FLAG, V8_FLAGS } from "./v8_flags.ts";
import { denoFlags } from "./permissions.ts";

/** Parts that several scripts have. */
const PARTS = { OWN: "own.sh", RUN: "run.sh" };
/** Everything above the code of such a part. */
const HEAD_OF_PART = /^(#.*\n)+\n*/;

/**
 * @param script such as `head.sh`, with `@OWN@` and `@RUN@` where these parts belong
 * @param values for the other places, by name
 */
export function startScript(
  script: string,
  values: Readonly<Record<string, string>> = {},
): string {
  const flags = denoFlags("$directory")
    .map((flag) => /[$*]/.test(flag) ? `"${flag}"` : flag);
  const all: Readonly<Record<string, string>> = {
    FLAGS: flags.join(" \\\n  "),
    LIBC: LIBC_PATHS.join(" "),
    HIDDEN: HIDDEN_VARIABLES.join(" "),
    ENGINE: V8_FLAGS,
    AGENT: CACHED_AGENT_FLAG,
    ...values,
  };
  return Object.entries(PARTS).reduce((text, [name, file]) => {
    const part = Deno.readTextFileSync(new URL(file, import.meta.url));
    return text.replace(`@${name}@\n`, () => part.replace(HEAD_OF_PART, ""));
  }, script).replaceAll(/@([A-Z]+)@/g, (gap, name) => all[name] ?? gap);
}
