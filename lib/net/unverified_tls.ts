/**
 * Connects with TLS to servers whose certificate the usual check refuses. Deno has no call for
 * that, so this loads Node's TLS. Only `tls_client.ts` uses it.
 */

import { X509Certificate } from "node:crypto";
import type { LookupFunction } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { type HostPort, parseIp } from "../kit/address.ts";
import type { Conn } from "../platform/contract.ts";
import { reportError } from "../platform/mod.ts";
import { opened } from "../platform/node/conn.ts";
import { lookupAddresses, needsNoNameServer } from "./lookup.ts";
import { NOT_TRUSTED } from "../kit/wording.ts";

/**
 * Connects with TLS, and accepts any certificate.
 *
 * @param name the server name (SNI)
 */
export async function connectUnverified(
  to: HostPort,
  name: string,
  signal?: AbortSignal,
): Promise<Conn> {
  return await opened(connectTo(to, name, signal), "secureConnect", signal)
    .catch((error) => {
      // If all addresses of a name fail, the error has no message of its own.
      throw error instanceof AggregateError ? error.errors.at(-1) : error;
    });
}

/**
 * Connects with TLS, and accepts only a server whose own certificate is one of `trusted`,
 * matches the name, and is currently valid. No chain of signatures is followed.
 *
 * @param trusted certificates in PEM
 * @throws {Error} if the server's certificate fails any of these checks
 */
export async function connectTrusted(
  to: HostPort,
  name: string,
  trusted: string,
  signal?: AbortSignal,
): Promise<Conn> {
  const socket = connectTo(to, name, signal);
  const conn = await opened(socket, "secureConnect", signal);
  try {
    const certificate = socket.getPeerX509Certificate();
    const reason = rejectionReason(certificate, name, trusted);
    if (reason === undefined) return conn;
    throw new Error(`invalid peer certificate: ${reason}`);
  } catch (error) {
    conn.close();
    throw error;
  }
}

function connectTo(
  to: HostPort,
  name: string,
  signal: AbortSignal | undefined,
): TLSSocket {
  signal?.throwIfAborted();
  return connect({
    ...to,
    ...(!needsNoNameServer(to.host) && { lookup }),
    rejectUnauthorized: false,
    ...(parseIp(name) === undefined && { servername: name }),
  });
}

/** `lookupAddresses` in the form that Node's sockets take. */
const lookup: LookupFunction = (host, { all }, done) => {
  lookupAddresses(host).then((ips) => {
    const found = ips
      .map((address) => ({ address, family: address.includes(":") ? 6 : 4 }));
    if (all) done(null, found);
    else done(null, found[0]?.address ?? "", found[0]?.family);
  }, (error) => done(error, [])).catch(reportError);
};

const CERTIFICATES =
  /-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----/g;

/** Returns why the certificate is not accepted, or `undefined` if it is. */
function rejectionReason(
  certificate: X509Certificate | undefined,
  name: string,
  trusted: string,
): string | undefined {
  // We compare base64 strings, because the machine trusts too many certificates to parse each time.
  const known = [...trusted.matchAll(CERTIFICATES)]
    .map(([, base64 = ""]) => base64.replace(/\s/g, ""));
  if (!certificate || !known.includes(certificate.raw.toString("base64"))) {
    return NOT_TRUSTED;
  }
  const { validFrom, validTo } = certificate;
  const nowMs = Date.now();
  if (nowMs < Date.parse(validFrom)) return `it is valid from ${validFrom}`;
  if (nowMs > Date.parse(validTo)) return `it has expired on ${validTo}`;
  const isForName = parseIp(name) === undefined
    ? certificate.checkHost(name)
    : certificate.checkIP(name);
  return isForName === undefined ? `it is not for ${name}` : undefined;
}
