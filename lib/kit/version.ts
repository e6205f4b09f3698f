/** Our own version, as `serf version` and the agent's statistics report it. */
export const VERSION = "0.4.0";

/** `build/bundle.ts` replaces this with the commit when it builds an executable. */
const COMMIT_MARK = "@commit-of-the-build@";

/** The commit that an executable was built from; `undefined` when run from source. */
export const COMMIT: string | undefined = COMMIT_MARK.startsWith("@")
  ? undefined
  : COMMIT_MARK;
