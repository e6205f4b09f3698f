/**
 * The certificate of the ports that speak TLS, which may be replaced while they are open.
 * Clients authenticate with tokens, because Deno's listener cannot ask for their certificates.
 */

/** A certificate chain and its private key, both in PEM. */
export interface Certificate {
  /** The server's certificate, followed by the intermediate certificates. */
  readonly cert: string;
  readonly key: string;
}

/** Supplies the current certificate, and each one that replaces it. */
export interface CertificateSource {
  readonly current: Certificate;
  /**
   * Calls the listener with each new certificate.
   *
   * @returns a function that ends the subscription
   */
  subscribe(listener: (next: Certificate) => void): () => void;
}

/**
 * Checks that a TLS listener could use the certificate.
 *
 * @throws {Error} if it could not, for example because the key belongs to another certificate
 */
export function checkCertificate(certificate: Certificate): void {
  // Deno checks certificates only when it listens.
  Deno.listenTls({ hostname: "127.0.0.1", port: 0, ...certificate }).close();
}
