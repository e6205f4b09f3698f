/** Reads the certificate of an agent from its files (`tls_cert_file`, `tls_key_file`). */

import type { KeyObject, X509Certificate } from "node:crypto";
import { shellWord } from "../kit/shell_words.ts";
import { wallMs } from "../system/clock.ts";
import {
  type Certificate,
  type CertificateSource,
  checkCertificate,
} from "../net/certificate.ts";
import { PemError, type PemKind, readPem } from "../net/pem.ts";
import {
  runStartupStep,
  SettingError,
  setupText,
} from "../system/start_error.ts";
import {
  type CertificateProblem,
  validityProblem,
} from "./certificate_validity.ts";

const CERTIFICATES =
  /^-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/gm;
const PRIVATE_KEY =
  /^-----BEGIN ([A-Z]+ )?PRIVATE KEY-----[^-]*-----END ([A-Z]+ )?PRIVATE KEY-----/m;

/** The settings that name the files. */
export interface CertificateFiles {
  readonly tlsCertFile: string;
  readonly tlsKeyFile: string;
}

/**
 * Reads both files, and checks that a TLS server accepts them.
 *
 * @throws {Error} with the reason and a remedy, for the user
 */
async function readCertificate(files: CertificateFiles): Promise<Certificate> {
  const { tlsCertFile, tlsKeyFile } = files;
  if (tlsCertFile === "" || tlsKeyFile === "") {
    throw new Error("TLS needs both 'tls_cert_file' and 'tls_key_file'");
  }
  const cert = await textOf(files, "tlsCertFile", "certificate");
  const key = await textOf(files, "tlsKeyFile", "private key");
  try {
    checkCertificate({ cert, key });
  } catch (cause) {
    await checkKey({ cert, key }, files);
    const { message } = cause as Error;
    const remedy = message.includes("UnsupportedCertVersion")
      ? "It has no host names; openssl adds them with -addext subjectAltName=DNS:HOST"
      : "If they were copied here, copy them again";
    throw new Error(
      `The certificate in ${tlsCertFile} with the key in ${tlsKeyFile} cannot be ` +
        `used: ${message}\n    ${remedy}`,
      { cause },
    );
  }
  return { cert, key };
}

async function textOf(
  files: CertificateFiles,
  setting: keyof CertificateFiles,
  kind: PemKind,
): Promise<string> {
  try {
    return await readPem(files[setting], kind);
  } catch (cause) {
    const { message } = cause as Error;
    const hint = cause instanceof PemError && cause.hasOtherKind
      ? "\n    Are 'tls_cert_file' and 'tls_key_file' the wrong way round?"
      : "";
    throw new SettingError(message + hint, { cause, setting });
  }
}

/**
 * Looks for a clearer reason after TLS has refused the files.
 *
 * @throws {SettingError} if the key does not belong to the first certificate
 */
async function checkKey(
  { cert, key }: Certificate,
  { tlsCertFile, tlsKeyFile }: CertificateFiles,
): Promise<void> {
  const { createPrivateKey } = await import("node:crypto");
  let chain: readonly X509Certificate[];
  let privateKey: KeyObject;
  try {
    chain = await certificatesIn(cert);
    // The file may have the certificate, too.
    privateKey = createPrivateKey(PRIVATE_KEY.exec(key)?.[0] ?? "");
  } catch {
    return;
  }
  const [first] = chain;
  const owner = chain.find((each) => each.checkPrivateKey(privateKey));
  if (first === undefined || owner === first) return;
  const name = nameOf(first);
  if (owner !== undefined) {
    throw new SettingError(
      `${tlsCertFile} begins with the certificate of ${name}, but the key belongs ` +
        `to that of ${nameOf(owner)}\n` +
        "    Put the agent's certificate first, and after it the one that signed it",
      { setting: "tlsCertFile" },
    );
  }
  throw new SettingError(
    `The key in ${tlsKeyFile} does not belong to the certificate of ${name} in ` +
      `${tlsCertFile}\n    For a matching pair, these commands print the same: ` +
      `openssl pkey -pubout -in ${shellWord(tlsKeyFile, Deno.build.os)}; ` +
      `openssl x509 -noout -pubkey -in ${
        shellWord(tlsCertFile, Deno.build.os)
      }`,
    { setting: "tlsKeyFile" },
  );
}

/**
 * Formats the subject on one line, such as `C=FR, O=Example, CN=n1.example.com`. A certificate
 * without a subject is named by its hosts.
 */
function nameOf({ subject, subjectAltName }: X509Certificate): string {
  return (subject || subjectAltName || "no name").replaceAll("\n", ", ");
}

async function certificatesIn(pem: string): Promise<X509Certificate[]> {
  const { X509Certificate } = await import("node:crypto");
  return (pem.match(CERTIFICATES) ?? [])
    .map((block) => new X509Certificate(block));
}

/**
 * Judges the dates of each certificate in a chain.
 *
 * @param where follows the name of a certificate
 */
async function problemsIn(
  pem: string,
  where = "",
): Promise<CertificateProblem[]> {
  return (await certificatesIn(pem)).flatMap((each, index) => {
    const what = `The certificate of ${nameOf(each)}${where}`;
    const problem = validityProblem(what, each, wallMs());
    if (problem === undefined) return [];
    // A client may trust the agent's own certificate by another path than this chain.
    return index === 0 ? problem : { ...problem, level: "warn" };
  });
}

/** Warns of certificates that clients refuse, or soon will. The agent starts all the same. */
export async function certificateWarnings(
  { tlsCertFile }: CertificateFiles,
): Promise<string[]> {
  try {
    const pem = await readPem(tlsCertFile, "certificate");
    const problems = await problemsIn(pem, ` in ${tlsCertFile}`);
    return problems.map(({ text }) => text);
  } catch {
    // The part's validators report a file that cannot be read.
    return [];
  }
}

/** The certificate with which one of the agent's ports currently answers. */
export interface CertificateInUse {
  problems(): Promise<CertificateProblem[]>;
}

/** Returns the problems of all ports. Two ports may have the same certificate. */
export async function certificateProblemsOf(
  certificates: Iterable<CertificateInUse>,
): Promise<CertificateProblem[]> {
  const all = await Promise.all(
    [...certificates].map((each) => each.problems()),
  );
  return [...new Map(all.flat().map((each) => [each.text, each])).values()];
}

/** The certificate of a TLS port, which a reload can replace while the port stays open. */
export class AgentCertificate implements CertificateSource, CertificateInUse {
  #current: Certificate;
  readonly #listeners = new Set<(next: Certificate) => void>();

  /** @throws {AgentStartError} if the files cannot be used */
  static async open(files: CertificateFiles): Promise<AgentCertificate> {
    const certificate = await runStartupStep(
      "tlsCertFile",
      setupText(""),
      () => readCertificate(files),
    );
    return new AgentCertificate(certificate);
  }

  private constructor(certificate: Certificate) {
    this.#current = certificate;
  }

  get current(): Certificate {
    return this.#current;
  }

  /** Judges the certificate in use. A newer one in the file does not count before a reload. */
  problems(): Promise<CertificateProblem[]> {
    // TLS has accepted the certificate, even if the runtime's other parser does not.
    return problemsIn(this.#current.cert).catch(() => []);
  }

  /**
   * Reads the files for a reload, and changes nothing yet.
   *
   * @returns a function that installs the certificate; see `ApplyReload` in `part.ts`
   * @throws {Error} if the files cannot be used
   */
  async read(files: CertificateFiles): Promise<() => readonly "tlsCertFile"[]> {
    const next = await readCertificate(files);
    return () => this.replace(next) ? ["tlsCertFile"] : [];
  }

  /**
   * Installs a certificate for new connections. Existing connections keep the old one.
   *
   * @returns whether it differs from the old one
   */
  replace(next: Certificate): boolean {
    const { cert, key } = this.current;
    if (next.cert === cert && next.key === key) return false;
    this.#current = next;
    for (const listener of this.#listeners) listener(next);
    return true;
  }

  subscribe(listener: (next: Certificate) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
