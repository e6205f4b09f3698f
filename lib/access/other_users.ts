/**
 * Recognizes the clients that run on this machine as neither root nor the agent's user. An agent
 * without tokens gives them only `OTHER_USERS_PERMISSIONS`. A tunnel or a proxy counts as its own
 * user.
 *
 * The kernel forgets the owner of a socket soon after `close`, so ask when a connection is accepted.
 */

import { userName } from "../disk/denial.ts";
import { SocketOwners } from "../net/socket_owners.ts";
import { plainHost } from "../net/system_address.ts";
import type { ConnectionEnds, OtherUser } from "./permissions.ts";

/** Present while the system tells who is calling. */
let known:
  | { readonly owners: SocketOwners; readonly neededUser: string }
  | undefined;

/**
 * Recognizes users until the result is disposed of. Call it before the process drops its permissions.
 *
 * @returns `undefined` if the system does not tell, so that all clients count as root
 */
export function recognizeUsers(): Disposable | undefined {
  const owners = SocketOwners.open();
  if (owners === undefined) return undefined;
  const { uid, outerUid = uid } = owners;
  const neededUser = (uid === 0 ? "root" : `root or the user ${userName()}`) +
    (outerUid === uid
      ? ""
      : ` in the agent's user namespace (outside it, the user ${outerUid})`);
  known = { owners, neededUser };
  return {
    [Symbol.dispose]() {
      known = undefined;
      owners[Symbol.dispose]();
    },
  };
}

export function areUsersRecognized(): boolean {
  return known !== undefined;
}

/**
 * Returns `undefined` for root, the agent's user, a Unix socket and another machine.
 *
 * @param isWanted false spares the search, and counts the client as an unknown user
 */
export function otherUserOf(
  { localAddr, remoteAddr }: ConnectionEnds,
  isWanted: boolean,
): OtherUser | undefined {
  if (!known || !("port" in localAddr && "port" in remoteAddr)) return;
  const { owners, neededUser } = known;
  if (!isWanted) return { neededUser, isKnown: false };
  const from = { host: plainHost(remoteAddr.hostname), port: remoteAddr.port };
  const to = { host: plainHost(localAddr.hostname), port: localAddr.port };
  let uid = owners.ownerOf(from, to);
  if (uid === undefined && !/^(127\.|::1$)/.test(from.host)) {
    const own = Deno.networkInterfaces()
      .find(({ address }) => address === from.host);
    if (own === undefined) return undefined;
    // A socket with a link-local address is bound to its interface.
    uid = owners.ownerOf(from, to, own.scopeid ?? 0);
  }
  if (uid === 0 || uid === owners.uid) return undefined;
  return { neededUser, isKnown: uid !== undefined };
}
