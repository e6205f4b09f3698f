/** A suggested command can be pasted: the shell reads a name or a path in it as one word. */

import assert from "node:assert/strict";
import { starterOf } from "../../cmd/plugin/new.ts";
import { shellWords } from "../../lib/kit/shell_words.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";

const AWKWARD = "Ann's $(id) $& files";
const ignore = Deno.build.os === "windows";

/** Asserts that the part of a message that matches `command` has this word, and no shell syntax. */
function assertHasWord(message: string, command: RegExp, word: string): void {
  const { words, shellChar } = shellWords(command.exec(message)?.[0] ?? "");
  assert.ok(words.includes(word) && shellChar === undefined, message);
}

async function check(...flags: string[]): Promise<string> {
  const { stdout, stderr } = await serf(["agent", "-check", ...flags]);
  return stdout + stderr;
}

function certificateText(name: string): string {
  const url = new URL(`../access/certificates/${name}`, import.meta.url);
  return Deno.readTextFileSync(url);
}

Deno.test("advice quotes a missing keyring", { ignore }, async () => {
  using folder = tempFolder();
  const flag = `-keyring-file=${folder.at(AWKWARD)}`;
  assertHasWord(await check(flag), /serf keygen [^`]*/, flag);
});

Deno.test("advice quotes a certificate and its key", { ignore }, async () => {
  using folder = tempFolder();
  const certificate = folder.write(
    `${AWKWARD}.pem`,
    certificateText("one.pem"),
  );
  const key = folder.write(`${AWKWARD}.key`, certificateText("two.key"));
  const flags = [
    "-rpc-tls-addr=127.0.0.1:7374",
    "-rpc-auth=x",
    `-tls-cert-file=${certificate}`,
    `-tls-key-file=${key}`,
  ];
  const mismatch = await check(...flags);
  assertHasWord(mismatch, /openssl pkey [^;]*/, key);
  assertHasWord(mismatch, /openssl x509 .*/, certificate);
  Deno.writeTextFileSync(key, "-----BEGIN ENCRYPTED PRIVATE KEY-----\n");
  assertHasWord(await check(...flags), /openssl pkey .*/, key);
});

Deno.test("plugin new quotes its files, and a script also for -set", () => {
  const template = starterOf(AWKWARD, false, "linux").options;
  assertHasWord(template, /.*/, `-set=template=${AWKWARD}.liquid`);
  assertHasWord(template, /.*/, `-set=file=${AWKWARD}.conf`);
  const script = starterOf(AWKWARD, true, "linux").options;
  const [flag = ""] = shellWords(script).words;
  assertHasWord(flag, /(?<=-set=command=).*/, AWKWARD);
});
