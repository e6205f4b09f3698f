/**
 * Builds an executable without downloading the `deno compile` runtime: a script, followed by an
 * archive with a complete Deno and the bundled program, which it unpacks. The script headers,
 * `head.sh` and `head.cmd`, explain how the files behave.
 */

import { dirname, join } from "node:path";
import { VERSION } from "../lib/kit/version.ts";
import { HIDDEN_VARIABLES, KEPT_PREFIX } from "../lib/platform/launcher.ts";
import { CACHED_AGENT_FLAG, V8_FLAGS } from "./v8_flags.ts";
import { denoFlags } from "./permissions.ts";
import { startScript } from "./start_script.ts";
import { gzip, tar, type TarFile, textFile } from "./tar.ts";
import { zip } from "./zip.ts";

const HEAD = new URL("head.sh", import.meta.url);
const WINDOWS_HEAD = new URL("head.cmd", import.meta.url);
/** Name of the runtime in the archive, which `ps` shows. */
const RUNTIME_NAME = "serf";
const HASH_DIGITS = 16;

export async function buildSelfExtracting(
  { program, output, target, runtime }: {
    /** The `start.js` of the bundle. All files of its directory are included. */
    readonly program: string;
    readonly output: string;
    /** A key of `TARGETS`. */
    readonly target: string;
    readonly runtime: Uint8Array;
  },
): Promise<void> {
  const isForWindows = target.startsWith("windows");
  const files = [
    {
      name: isForWindows ? `${RUNTIME_NAME}.exe` : RUNTIME_NAME,
      bytes: runtime,
      isExecutable: true,
    },
    ...filesOf(dirname(program)),
  ];
  // The directory also gets compiled code, which V8 refuses if the flags have changed.
  const engine = textFile("engine", `${V8_FLAGS},${CACHED_AGENT_FLAG}`);
  const values = {
    VERSION,
    TARGET: target.replace("-", " on "),
    NAME: `${VERSION}-${await hashOf([...files, engine])}`,
    COUNT: String(files.length),
    BYTES: String(files.reduce((sum, { bytes }) => sum + bytes.length, 0)),
  };
  const pieces = isForWindows
    ? [renderWindowsHead(values), zip(files)]
    : [renderHead(values), await gzip(tar(files))];
  const file = await Deno.create(output);
  await ReadableStream.from(pieces).pipeTo(file.writable);
  Deno.chmodSync(output, 0o755);
}

/** Whether a file begins like `head.sh` or `head.cmd`. */
export function isSelfExtracting(path: string): boolean {
  using file = Deno.openSync(path);
  const head = new Uint8Array(64);
  file.readSync(head);
  return /^(#!\/bin\/sh\n# serf |@echo off\r\n)/.test(
    new TextDecoder().decode(head),
  );
}

function filesOf(folder: string): TarFile[] {
  return [...Deno.readDirSync(folder)].map(({ name }) => name).sort()
    .map((name) => ({ name, bytes: Deno.readFileSync(join(folder, name)) }));
}

async function hashOf(files: readonly TarFile[]): Promise<string> {
  const hashes = await Promise.all(files.map(async ({ name, bytes }) => {
    const hash = await crypto.subtle.digest("SHA-256", bytes as BufferSource);
    return `${name} ${new Uint8Array(hash).toHex()}\n`;
  }));
  const all = new TextEncoder().encode(hashes.join(""));
  const hash = await crypto.subtle.digest("SHA-256", all);
  return new Uint8Array(hash).toHex().slice(0, HASH_DIGITS);
}

function renderWindowsHead(
  values: Readonly<Record<string, string>>,
): Uint8Array {
  const hiding = HIDDEN_VARIABLES.flatMap((name) => [
    `if defined ${name} set "${KEPT_PREFIX}${name}=%${name}%"`,
    `set "${name}="`,
  ]);
  const flags = {
    ...values,
    FLAGS: denoFlags().join(" "),
    HIDE: hiding.join("\n"),
  };
  const text = startScript(Deno.readTextFileSync(WINDOWS_HEAD), flags);
  return new TextEncoder().encode(text.replaceAll("\n", "\r\n"));
}

/**
 * Fills in the placeholders of the script. One of them is the position of the archive,
 * counted from 1, as `tail` expects it.
 */
function renderHead(values: Readonly<Record<string, string>>): Uint8Array {
  const filled = startScript(Deno.readTextFileSync(HEAD), values);
  // The number is padded to the length of its placeholder.
  const length = new TextEncoder().encode(filled).length;
  const gap = "@OFFSET@";
  return new TextEncoder().encode(
    filled.replace(gap, String(length + 1).padEnd(gap.length)),
  );
}
