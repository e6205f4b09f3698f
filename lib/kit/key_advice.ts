/** Advice for a join that has failed because of the encryption key, for the agent and `serf join`. */

import {
  NO_KEY_FITS,
  ONLY_LOCAL_ENCRYPTS,
  ONLY_REMOTE_ENCRYPTS,
} from "./wording.ts";

/** Matches the errors for another key, and for a key on only one side. They are memberlist's. */
export const OTHER_KEY: RegExp = new RegExp(
  [NO_KEY_FITS, ONLY_REMOTE_ENCRYPTS, ONLY_LOCAL_ENCRYPTS].join("|"),
  "i",
);

export const OTHER_KEY_ADVICE: string =
  "Both agents need the same encryption key. Copy the cluster's keyring file or " +
  "encrypt_key to the agent that lacks it, and restart that agent";
