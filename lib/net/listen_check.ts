/**
 * Says beforehand whether the system would let us listen somewhere.
 *
 * Except for `checkFree`, it does not matter who holds the port now: the agent whose new
 * settings are checked does.
 */

import type { HostPort } from "../kit/address.ts";
import { bindError } from "./bind.ts";
import { folderOf } from "./disk/paths.ts";
import { checkWritable, isMadeByService } from "./disk/usable.ts";
import type { RpcEndpoint } from "./endpoint.ts";
import { listenHostOf } from "./system_address.ts";
import { listenErrorText, systemErrorText } from "./system_error.ts";

/** Ports below are only for root and some services. */
const FREE_PORT_MIN = 1_024;

/**
 * @throws {Error} the system's, if this machine does not have the address, or this user may
 * not use the port
 */
export function checkOwnAddress({ host, port }: HostPort): void {
  const hostname = listenHostOf(host);
  Deno.listen({ hostname, port: 0 }).close();
  if (port === 0 || port >= FREE_PORT_MIN) return;
  try {
    Deno.listen({ hostname, port }).close();
  } catch (error) {
    if (!(error instanceof Deno.errors.AddrInUse)) throw error;
  }
}

/** @throws {BindError} if this machine does not have the address, whoever holds its port */
export function checkBind(at: HostPort): void {
  try {
    checkOwnAddress(at);
  } catch (error) {
    throw bindError("tcp", at, error);
  }
}

/** @throws {Error} with the text of `listenFailure` */
export async function checkListen(
  at: RpcEndpoint,
  network: "tcp" | "udp" = "tcp",
): Promise<void> {
  try {
    if ("path" in at) await checkSocket(at.path);
    else checkOwnAddress(at);
  } catch (cause) {
    throw new Error(listenFailure(at, cause, network), { cause });
  }
}

/**
 * Like `checkListen`, and also fails if another program listens there now.
 *
 * @throws {Error} with the text of `listenFailure`
 */
export async function checkFree(at: RpcEndpoint): Promise<void> {
  await checkListen(at);
  try {
    if ("path" in at) await refuseLiveSocket(at.path);
    else {Deno.listen({ hostname: listenHostOf(at.host), port: at.port })
        .close();}
  } catch (cause) {
    throw new Error(listenFailure(at, cause), { cause });
  }
}

async function refuseLiveSocket(path: string): Promise<void> {
  using conn = await Deno.connect({ transport: "unix", path })
    .catch(() => undefined);
  if (conn === undefined) return;
  throw new Deno.errors.AddrInUse("address already in use");
}

/** Why we cannot listen there: `listen unix /run/serf.sock: bind: permission denied`. */
export function listenFailure(
  at: RpcEndpoint,
  error: unknown,
  network: "tcp" | "udp" = "tcp",
): string {
  return "path" in at
    ? `listen unix ${at.path}: bind: ${systemErrorText(error)}`
    : listenErrorText(network, at, error);
}

async function checkSocket(path: string): Promise<void> {
  const other = await Deno.lstat(path).catch(() => undefined);
  if (other !== undefined && !other.isSocket) {
    throw new Deno.errors.AddrInUse("address already in use");
  }
  try {
    await checkWritable(folderOf(path));
  } catch (error) {
    const isLater = error instanceof Deno.errors.NotFound &&
      isMadeByService(path);
    if (!isLater) throw error;
  }
}
