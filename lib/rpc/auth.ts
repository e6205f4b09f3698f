/**
 * Finds the holder of a token, for every port of the agent.
 *
 * The agent's tokens may change at a reload. The `Permissions` that these functions
 * return follow such changes: they are always the permissions that the client
 * would get if it connected now.
 */

import {
  ALL_PERMISSIONS,
  OTHER_USERS_PERMISSIONS,
  type OtherUser,
  type Permissions,
  type TokenHolder,
} from "../access/permissions.ts";
import type { TokenRegistry } from "../access/token_registry.ts";
import { utf8Bytes } from "../kit/bytes.ts";

/** The name of clients without a token. */
export const NO_TOKEN = "-";
/** The name of clients that know the `rpc_auth` setting. */
const OWNER = "rpc_auth";

/**
 * The current tokens of an agent. They may change, so read them again for each
 * decision.
 */
export interface KnownTokens {
  /** The token that allows everything (`rpc_auth`); empty if there is none. */
  readonly authKey: string;
  /** The tokens of the tokens file, which have their own permissions. */
  readonly tokens?: Pick<TokenRegistry, "anonymous" | "find"> | undefined;
}

/** Whether the agent has no tokens, so that no client needs one. */
export function isOpenToAll({ authKey, tokens }: KnownTokens): boolean {
  return authKey === "" && tokens === undefined;
}

/** Returns permissions that are looked up again for each request. */
function currentPermissions(find: () => Permissions | undefined): Permissions {
  return { allows: (scope) => find()?.allows(scope) ?? false };
}

/**
 * The holder for clients without a token; `undefined` if they may do nothing at
 * present.
 */
export function holderWithoutToken(
  knownTokens: KnownTokens,
  otherUser?: OtherUser,
): TokenHolder | undefined {
  const ifOpen = otherUser ? OTHER_USERS_PERMISSIONS : ALL_PERMISSIONS;
  const find = () =>
    isOpenToAll(knownTokens) ? ifOpen : knownTokens.tokens?.anonymous;
  return find() && {
    name: NO_TOKEN,
    permissions: currentPermissions(find),
    get otherUser() {
      return isOpenToAll(knownTokens) ? otherUser : undefined;
    },
  };
}

export function holderOf(
  token: string,
  knownTokens: KnownTokens,
): TokenHolder | "expired" | "wrong" {
  const { authKey } = knownTokens;
  if (authKey !== "" && isSameSecret(token, authKey)) {
    const find = () =>
      knownTokens.authKey === authKey ? ALL_PERMISSIONS : undefined;
    return { name: OWNER, permissions: currentPermissions(find) };
  }
  return knownTokens.tokens?.find(token) ?? "wrong";
}

/** Whether a client gains nothing from guessing tokens, because it knows `rpc_auth`, or there are none. */
export function hasNothingToGuess(
  { name, permissions }: TokenHolder,
  knownTokens: KnownTokens,
): boolean {
  return isOpenToAll(knownTokens) ||
    name === OWNER && permissions.allows("admin");
}

/**
 * Compares a guess with a secret in a time that does not depend on their
 * contents, so that the secret cannot be found byte by byte.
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
