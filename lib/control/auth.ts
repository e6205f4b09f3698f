/**
 * Whom a token belongs to, at every port of the agent.
 *
 * The tokens of an agent may change at a reload. The rights that are handed out here
 * follow: they always are those that the client would get if it came now.
 */

import { ALL_RIGHTS, type Holder, type Rights } from "../access/rights.ts";
import type { TokenBook } from "../access/token_book.ts";
import { utf8Bytes } from "../kit/bytes.ts";

/** The name of clients without a token. */
export const NO_TOKEN = "-";
/** The name of clients that know the setting `rpc_auth`. */
const OWNER = "rpc_auth";

/** The tokens of an agent now. Read them again for each decision. */
export interface KnownTokens {
  /** The token that allows everything; empty for none. */
  readonly authKey: string;
  /** Those that allow less. */
  readonly tokens?: Pick<TokenBook, "anonymous" | "find"> | undefined;
}

/** Whether an agent wants no token, so that everybody may do everything. */
export function isOpenToAll({ authKey, tokens }: KnownTokens): boolean {
  return authKey === "" && tokens === undefined;
}

/** Rights that are found anew for each request. */
function currentRights(find: () => Rights | undefined): Rights {
  return { allows: (scope) => find()?.allows(scope) ?? false };
}

/** What clients without a token are; `undefined` if they may do nothing now. */
export function holderWithoutToken(known: KnownTokens): Holder | undefined {
  const find = () => isOpenToAll(known) ? ALL_RIGHTS : known.tokens?.anonymous;
  return find() && { name: NO_TOKEN, rights: currentRights(find) };
}

export function holderOf(
  token: string,
  known: KnownTokens,
): Holder | "expired" | "wrong" {
  const { authKey } = known;
  // Without any token, the empty one is right, as in the original.
  const hasOwner = () =>
    known.authKey === authKey && (authKey !== "" || isOpenToAll(known));
  if (hasOwner() && isSameSecret(token, authKey)) {
    const find = () => hasOwner() ? ALL_RIGHTS : undefined;
    return { name: OWNER, rights: currentRights(find) };
  }
  return known.tokens?.find(token) ?? "wrong";
}

/**
 * Whether a client may do everything because it knows `rpc_auth`, or because the agent
 * wants no token. It then learns nothing from guessing tokens.
 */
export function hasFullAccess(
  { name, rights }: Holder,
  known: KnownTokens,
): boolean {
  return rights.allows("admin") && (name === OWNER || isOpenToAll(known));
}

/**
 * Whether a client knows the token. The time depends only on the length of the token, so it
 * cannot be found byte by byte.
 */
export function isSameSecret(guess: string, secret: string): boolean {
  const guessed = utf8Bytes(guess);
  const expected = utf8Bytes(secret);
  let difference = guessed.length ^ expected.length;
  for (let i = 0; i < expected.length; i++) {
    difference |= (expected[i] as number) ^ (guessed[i] ?? 0);
  }
  return difference === 0;
}
