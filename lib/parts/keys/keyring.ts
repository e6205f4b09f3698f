/**
 * Makes the keyring of an agent, from the key in its settings or from the
 * keyring file, and keeps that file up to date.
 *
 * A file beside it has what we know about a change of the cluster's key: fingerprints, no
 * keys. Losing it does little harm, because the other members remember the same.
 *
 * Source: serf `agent.go` (setupAgent, loadKeyringFile).
 */

import { utf8Bytes } from "../../kit/bytes.ts";
import {
  decodeRecord,
  type RotationRecord,
} from "../../serf/query/key_record.ts";
import { monotonicMs, pause } from "../../net/clock.ts";
import { replaceFile } from "../../net/disk/atomic_file.ts";
import type { FileClaims } from "../../net/disk/file_lock.ts";
import { FORMAT_FIELDS, readReplicated } from "../../net/disk/stored_format.ts";
import type { DriverOptions } from "../../net/driver_options.ts";
import { fileErrorText } from "../../net/system_error.ts";
import type { Keyring } from "../../wire/keyring.ts";
import {
  keyringFileChange,
  KeyringFileError,
  MODE,
  readKeyringFile,
  writeKeyringFile,
} from "./keyring_file.ts";
import type { AgentLog } from "../../log/log.ts";
import {
  SettingError,
  setupText,
  starting,
  startText,
} from "../../net/start_error.ts";

/** How long the owner of a shared file may take to save the same change, ms. */
const OWNER_SAVE_MS_MAX = 1_000;
const POLL_INTERVAL_MS = 20;

/** The settings that say where the keys are, and who must have them. */
export interface KeySettings {
  readonly encryptKey: Uint8Array | undefined;
  readonly keyringFile: string;
  readonly verifyIncoming: boolean;
  readonly verifyOutgoing: boolean;
}

/**
 * @returns `undefined` for an agent without encryption
 * @throws {AgentStartError} if both places have keys, the file has none, or a
 * key has a wrong size
 */
export async function openKeyring(
  settings: Pick<KeySettings, "encryptKey" | "keyringFile">,
  log: Pick<AgentLog, "log">,
): Promise<Keyring | undefined> {
  const { encryptKey, keyringFile } = settings;
  if (keyringFile === "") {
    return encryptKey && await starting(
      "encryptKey",
      startText("Failed to create memberlist: "),
      () => makeKeyring([encryptKey]),
    );
  }
  const keys = await starting("keyringFile", setupText(""), () => {
    if (encryptKey === undefined) return readKeyringFile(keyringFile);
    throw new SettingError(
      "Encryption key not allowed while using a keyring",
      {
        setting: "encryptKey",
        remedy: 'stands beside "keyring_file"; remove one of them',
      },
    );
  });
  const keyring = await starting(
    "keyringFile",
    setupText("Failed to restore keyring: "),
    () => makeKeyring(keys),
  );
  const what = `Restored keyring with ${keys.length} keys from ${keyringFile}`;
  log.log("INFO", `agent: ${what}`);
  return keyring;
}

/** Loads the ciphers, which an agent without encryption does not need. */
async function makeKeyring(keys: readonly Uint8Array[]): Promise<Keyring> {
  const { Keyring } = await import("../../wire/keyring.ts");
  return new Keyring(keys);
}

/**
 * Writes changed keys to the keyring file, if there is one, and reads them back. The keys in
 * use win: if the file was edited, a warning is logged before the file is replaced.
 *
 * A file that another agent has is never written. Members of one cluster get the same changes,
 * so the keys count as saved when that agent has saved them.
 */
export function keyringSaver(
  { keyringFile }: Pick<KeySettings, "keyringFile">,
  keyring: Keyring | undefined,
  log: Pick<AgentLog, "log">,
  locks?: FileClaims,
): Pick<DriverOptions, "saveKeyring"> {
  if (keyringFile === "") return {};
  let known = keyring?.keys() ?? [];
  let knownRecord: RotationRecord | undefined;
  return {
    async saveKeyring(keys, record, isRepeated = false) {
      const refusal = await locks?.claim(keyringFile);
      if (refusal !== undefined) {
        await awaitOwner(keyringFile, keys, refusal);
        known = [...keys];
        return;
      }
      if (await keyringFileChange(keyringFile, keys) !== undefined) {
        const edited = await keyringFileChange(keyringFile, known);
        if (edited !== undefined) {
          // Somebody may prepare the next start. Only a change of the keys undoes that.
          if (isRepeated) throw new KeyringFileError(edited);
          log.log(
            "WARN",
            `agent: Keyring file ${edited}; it is replaced by the keys in use`,
          );
        }
        await writeKeyringFile(keyringFile, keys);
        const lost = await keyringFileChange(keyringFile, keys);
        if (lost !== undefined) throw new KeyringFileError(lost);
      }
      known = [...keys];
      if (record === undefined || record === knownRecord) return;
      knownRecord = record;
      try {
        await writeKeyRecord(keyringFile, record);
      } catch (error) {
        // The other members remember the same, and the keys are saved.
        const text = fileErrorText("open", recordPathOf(keyringFile), error);
        log.log("WARN", `agent: Cannot note the change of the key: ${text}`);
      }
    },
  };
}

/** @throws {KeyringFileError} unless another agent writes these keys to its file soon */
async function awaitOwner(
  keyringFile: string,
  keys: readonly Uint8Array[],
  refusal: string,
): Promise<void> {
  const endMs = monotonicMs() + OWNER_SAVE_MS_MAX;
  while (await keyringFileChange(keyringFile, keys) !== undefined) {
    if (monotonicMs() >= endMs) {
      throw new KeyringFileError(
        `${refusal}, which has other keys. Give each agent its own file`,
      );
    }
    await pause(POLL_INTERVAL_MS);
  }
}

function recordPathOf(keyringFile: string): string {
  return `${keyringFile}.rotation`;
}

/**
 * @returns `undefined` if there is no record, or none that can be read
 * @throws as `readReplicated`
 */
export async function readKeyRecord(
  keyringFile: string,
  warn: (text: string) => void,
): Promise<RotationRecord | undefined> {
  return await readReplicated(recordPathOf(keyringFile), decodeRecord, warn);
}

/** @throws {Error} the old file is then unchanged */
export async function writeKeyRecord(
  keyringFile: string,
  record: RotationRecord,
): Promise<void> {
  const contents = utf8Bytes(JSON.stringify({ ...record, ...FORMAT_FIELDS }));
  await replaceFile(recordPathOf(keyringFile), contents, { mode: MODE });
}
