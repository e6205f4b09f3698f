/** Refusals that keep a key from being lost or ignored. They hold on every system. */

import assert from "node:assert/strict";
import { keyringSaver, openKeyring } from "../../lib/access/keyring.ts";
import { createKeyringFile } from "../../lib/access/keyring_file.ts";
import { Keyring } from "../../lib/wire/keyring.ts";
import { tempFolder } from "../tools/folder.ts";

const OLD = new Uint8Array(16).fill(1);
const NEW = new Uint8Array(16).fill(2);
const OLD_FILE = JSON.stringify([OLD.toBase64()]);
const NO_LOG = { log() {} };

Deno.test("openKeyring() refuses a key beside a keyring file", async () => {
  using folder = tempFolder({ keys: OLD_FILE });
  await assert.rejects(
    openKeyring({ encryptKey: NEW, keyringFile: folder.at("keys") }, NO_LOG),
    /Encryption key not allowed while using a keyring/,
  );
});

Deno.test("createKeyringFile() replaces no file", async () => {
  using folder = tempFolder({ keys: OLD_FILE });
  await assert.rejects(createKeyringFile(folder.at("keys"), [NEW]), {
    name: "KeyringFileError",
  });
  assert.equal(folder.read("keys"), OLD_FILE);
});

Deno.test("keyringSaver() fails unless it can read back what it has written", async () => {
  using folder = tempFolder({ keys: OLD_FILE });
  const settings = { keyringFile: folder.at("keys") };
  const saver = keyringSaver(settings, new Keyring([OLD]), NO_LOG);
  // The short key stands in for a change by another program just after the write.
  const keys = [OLD, NEW.subarray(0, 3)];
  await assert.rejects(
    async () => await saver.saveKeyring?.(keys, undefined),
    /was changed externally/,
  );
});
