/**
 * The one place that opens TLS as a client, and that decides which servers are trusted.
 *
 * A server is trusted if its certificate is signed by an authority that the runtime knows, that
 * the caller names, or that the machine trusts. The system's trust store takes 5 MB of memory with
 * the code that reads it. So we read it when a certificate is refused for the first time, try
 * again, and keep it from then on.
 *
 * Certificates are verified by the runtime's own TLS. Deno's `node:tls` is not fit for that: in
 * 2.9.6 it accepts a certificate of version 1 that names a trusted authority as its issuer
 * without being signed by it.
 */

import type { HostPort } from "../kit/address.ts";
import type { Conn, TcpConn } from "../platform/contract.ts";
import {
  fetchWith,
  hasProxy,
  machineCertificates,
  startTls,
} from "../platform/mod.ts";

/** Matches Deno's error for a rejected certificate. */
const REFUSED = /invalid peer certificate/;
/**
 * Matches Deno's error for a server certificate that is marked as a CA. `openssl req -x509`
 * makes such certificates, and curl, OpenSSL and Node accept them as server certificates.
 */
const SELF_SIGNED = /CaUsedAsEndEntity/;
/** Matches Deno's error for a certificate whose issuer is not trusted. */
const UNKNOWN_ISSUER = /UnknownIssuer/;

export interface TlsTarget extends HostPort {
  /** The server name (SNI), which the certificate must match. */
  readonly name: string;
  /** Further certificates in PEM: of authorities, or of the server itself. */
  readonly ca?: string | undefined;
  /** With `false`, any certificate is accepted. */
  readonly verifies?: boolean | undefined;
}

/** The certificates that the machine trusts, in PEM, once they were needed. */
let systemCertificates: readonly string[] | undefined;

/**
 * Opens a TLS connection, and verifies the server by the rules at the top of this file.
 *
 * @param dial connects to the target; it is called again for each attempt
 * @param signal ends the attempts; the caller closes the result
 * @throws {Error} if there is no connection, or the certificate is refused
 */
export async function connectTls(
  target: TlsTarget,
  dial: () => Promise<TcpConn>,
  signal: AbortSignal,
): Promise<Conn> {
  const { host, port, name, ca, verifies = true } = target;
  if (!verifies) {
    const { connectUnverified } = await import("./unverified_tls.ts");
    return await connectUnverified({ host, port }, name, signal);
  }
  try {
    return await withTrust(ca, async (certificates) => {
      const options = { hostname: name, certificates, signal };
      return await startTls(await dial(), options);
    });
  } catch (error) {
    const isSelfSigned = mentions(error, SELF_SIGNED);
    const mayBeInCa = ca !== undefined && mentions(error, UNKNOWN_ISSUER);
    if (!isSelfSigned && !mayBeInCa) throw error;
    const { connectTrusted } = await import("./unverified_tls.ts");
    const trusted = trustedWith(ca).join("\n");
    return await connectTrusted({ host, port }, name, trusted, signal)
      .catch((reason) => {
        throw isSelfSigned ? reason : error;
      });
  }
}

/**
 * Like `fetch`, but on dedicated connections that close when the response is read or cancelled.
 *
 * @param ca further certificates of authorities, in PEM
 */
export function fetchUnpooled(
  url: string,
  init: RequestInit,
  ca?: string,
): Promise<Response> {
  return withTrust(
    ca,
    (certificates) => fetchWith(url, forBun(url, init), certificates),
  );
}

/** Like `fetch`, with pooled connections as long as the runtime's CAs and its choice of proxy will do. */
export function fetchPooled(url: string, init: RequestInit): Promise<Response> {
  return withTrust(
    undefined,
    (certificates) =>
      certificates.length > 0 && /^https:/i.test(url) ||
        hasProxy() && isLoopbackUrl(url)
        ? fetchWith(url, init, certificates)
        : fetch(url, forBun(url, init)),
  );
}

/**
 * Runs `attempt`. If the certificate is refused, loads the machine's certificates and tries
 * once more. That is safe, because a server whose certificate is refused gets no request.
 */
async function withTrust<Result>(
  ca: string | undefined,
  attempt: (certificates: readonly string[]) => Promise<Result>,
): Promise<Result> {
  const hasSystemCertificates = systemCertificates !== undefined;
  try {
    return await attempt(trustedWith(ca));
  } catch (error) {
    if (hasSystemCertificates || !mentions(error, REFUSED)) throw error;
    // If the list cannot be read, this attempt fails, and the next one reads it again.
    systemCertificates ??= await machineCertificates().catch(() => undefined);
    if (systemCertificates === undefined) throw error;
    return await attempt(trustedWith(ca));
  }
}

function isLoopbackUrl(url: string): boolean {
  const hostname = URL.parse(url)?.hostname ?? "";
  return /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
}

/** Adds Bun's option against a proxy to a request for this machine. Other runtimes ignore it. */
function forBun(url: string, init: RequestInit): RequestInit {
  return { ...init, ...(isLoopbackUrl(url) && { proxy: false }) };
}

function trustedWith(ca: string | undefined): readonly string[] {
  return [...(ca ? [ca] : []), ...systemCertificates ?? []];
}

/** Whether the message of an error or of one of its causes matches. */
function mentions(error: unknown, pattern: RegExp): boolean {
  return error instanceof Error &&
    (pattern.test(error.message) || mentions(error.cause, pattern));
}
