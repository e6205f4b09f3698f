/**
 * Reads certificates and private keys in PEM, and explains what is wrong with other files.
 *
 *     -----BEGIN CERTIFICATE-----
 *     MIIDDzCCAfegAwIBAgIUFg...
 *     -----END CERTIFICATE-----
 *
 * The text around such blocks is ignored, and may be in any encoding.
 */

import { shellWord } from "../kit/shell_words.ts";
import { beginsWithWideCharacter, markedEncoding } from "../kit/text_file.ts";
import { readLimited } from "../disk/read_user_file.ts";

/** A certificate, or the key that belongs to one. */
export type PemKind = "certificate" | "private key";

/** DER is the binary form of PEM. Every DER file begins with this byte. */
const DER_SEQUENCE = 0x30;
const PKCS12_VERSION = 3;

/**
 * Other PEM blocks that users pass by mistake, each with a description and a command that
 * converts it.
 */
const OTHER_BLOCKS: readonly (readonly [
  label: RegExp,
  text: string,
  command: string,
  isOtherKind?: true,
])[] = [
  [
    /^(TRUSTED|X509) CERTIFICATE$/,
    "a certificate in a form that only OpenSSL reads",
    "openssl x509 -in FILE -out NEW.pem",
  ],
  [
    /^(NEW )?CERTIFICATE REQUEST$/,
    "only a certificate signing request, which a CA has to sign",
    "openssl x509 -req -copy_extensions copy -in FILE -CA ca.pem -CAkey ca.key -out NEW.pem",
  ],
  [
    /^PKCS7$/,
    "certificates in the form PKCS #7",
    "openssl pkcs7 -print_certs -in FILE -out NEW.pem",
  ],
  [
    /^OPENSSH PRIVATE KEY$/,
    "a private key in the form of OpenSSH",
    "ssh-keygen -p -m PEM -f FILE",
  ],
  [/PUBLIC KEY$/, "only a public key", ""],
  [/PRIVATE KEY$/, "a private key, but no certificate", "", true],
  [/^CERTIFICATE$/, "a certificate, but no private key", "", true],
];

const WANTED: Readonly<Record<PemKind, RegExp>> = {
  "certificate": /^CERTIFICATE$/,
  "private key": /^((RSA|EC) )?PRIVATE KEY$/,
};

/** A file does not contain the certificate or key that was expected. */
export class PemError extends Error {
  override name = "PemError";
  /** Whether the file has a key where a certificate was expected, or the reverse. */
  hasOtherKind = false;

  /** @param command a command that converts the file; `FILE` in it stands for the path */
  constructor(path: string, text: string, command = "") {
    const remedy = command.split("FILE").join(shellWord(path, Deno.build.os));
    super(`${path} ${text}` + (remedy && `\n    To fix it, run: ${remedy}`));
  }
}

/**
 * Reads a PEM file, and checks that it has a certificate or an unencrypted private key.
 *
 * @param mayBePipe whether to wait for the writer of a named pipe
 * @returns the text of the file, which has at least one block of this kind
 * @throws {PemError} if it has none, or the key has a passphrase
 * @throws {Error} if it cannot be read
 */
export async function readPem(
  path: string,
  kind: PemKind,
  { mayBePipe = false }: { readonly mayBePipe?: boolean } = {},
): Promise<string> {
  const bytes = await readLimited(path, { mayBePipe });
  const text = withoutPasteDamage(
    new TextDecoder(markedEncoding(bytes)).decode(bytes),
  );
  if (text.trim() === "") throw new PemError(path, "is empty");
  const labels = [...text.matchAll(/^-----BEGIN ([A-Z0-9 ]+)-----/gm)]
    .map(([, label]) => label as string);
  const isLocked = labels.includes("ENCRYPTED PRIVATE KEY") ||
    text.includes("\nProc-Type: 4,ENCRYPTED");
  if (kind === "private key" && isLocked) {
    throw new PemError(
      path,
      "has a private key with a passphrase, which an agent cannot enter",
      "openssl pkey -in FILE -out NEW.key",
    );
  }
  if (labels.some((label) => WANTED[kind].test(label))) return text;
  if (labels.length === 0 && bytes[0] === DER_SEQUENCE) {
    throw derError(path, bytes);
  }
  if (beginsWithWideCharacter(bytes)) {
    throw new PemError(path, "is in another encoding: save the file as UTF-8");
  }
  throw otherError(path, kind, labels);
}

/**
 * Repairs pasted text: it removes indentation, replaces non-breaking spaces, turns CRLF and the `\n`
 * escapes of JSON into line feeds, and separates blocks that `cat` has joined.
 */
function withoutPasteDamage(text: string): string {
  return text.replace(/\\n|\r\n/g, "\n").replace(/^[^\S\n]+/gm, "")
    .replaceAll("\u00a0", " ")
    .replaceAll("----------BEGIN ", "-----\n-----BEGIN ");
}

function otherError(
  path: string,
  kind: PemKind,
  labels: readonly string[],
): PemError {
  for (const [label, text, command, isOtherKind = false] of OTHER_BLOCKS) {
    if (labels.some((each) => label.test(each))) {
      const error = new PemError(path, `has ${text}`, command);
      error.hasOtherKind = isOtherKind;
      return error;
    }
  }
  const begin = `-----BEGIN ${kind.toUpperCase()}-----`;
  return new PemError(path, `has no ${kind}, which begins with ${begin}`);
}

function derError(path: string, bytes: Uint8Array): PemError {
  // The byte after the tag is either a short length, or the number of length bytes.
  const length = bytes[1] ?? 0;
  const at = length < 0x80 ? 2 : 2 + (length & 0x7f);
  // A certificate begins with another sequence, and all else with a version.
  const [text, command] = bytes[at] === DER_SEQUENCE
    ? ["a certificate in DER", "openssl x509 -inform der -in FILE -out NEW.pem"]
    : bytes[at + 2] === PKCS12_VERSION
    ? [
      "a certificate in PKCS #12",
      "openssl pkcs12 -nodes -in FILE -out NEW.pem",
    ]
    : [
      "a private key in DER",
      "openssl pkey -inform der -in FILE -out NEW.key",
    ];
  return new PemError(path, `has ${text}, not in PEM`, command);
}
