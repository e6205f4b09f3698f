/** The rollout of a config: a member tries a file instead of running handlers (`rollout.ts`). */

import { utf8Bytes } from "../../kit/bytes.ts";
import { monotonicMs, pause } from "../../net/clock.ts";
import { reportError } from "../../platform/mod.ts";
import type { HandlerResult } from "../handlers/event_handlers.ts";
import {
  decodeFileReference,
  pushedNameOf,
} from "../pushed_files/file_reference.ts";
import type { PushedFileKeeper } from "../pushed_files/pushed_files.ts";
import type { PushedVersion } from "../pushed_files/pushed_table.ts";
import type { MemberRollout } from "./ledger.ts";
import type { RolloutPlan } from "./messages.ts";

/** Time between two looks whether the command still lives, ms. */
const POLL_INTERVAL_MS = 500;

/** A version that a rollout brings. */
export interface Trial {
  readonly version: PushedVersion;
  /** Names of members that have the file. */
  readonly holders: readonly string[];
}

/** @returns `undefined` for a rollout that runs the handlers of a query */
export function trialIn({ name, payload }: RolloutPlan): Trial | undefined {
  const config = pushedNameOf(name);
  const reference = decodeFileReference(utf8Bytes(payload));
  if (config === undefined || reference?.pushedMs === undefined) {
    return undefined;
  }
  const { holders, sha256, size, pushedMs } = reference;
  return { version: { name: config, sha256, size, pushedMs }, holders };
}

/** @param stopSignal ends the wait for the plug-ins */
export async function tryConfig(
  files: PushedFileKeeper,
  rollout: MemberRollout,
  { version, holders }: Trial,
  stopSignal: AbortSignal,
): Promise<HandlerResult> {
  /** Goes back when the command has ended, unless it has pushed the version to all. */
  const followCommand = async () => {
    while (rollout.hasLease(monotonicMs())) {
      if (!await pause(POLL_INTERVAL_MS, files.closeSignal)) return;
    }
    if (files.endTrial(version)) {
      rollout.text = "went back, because it was not pushed";
    }
  };
  const failure = await files.tryOut(version, holders, stopSignal);
  if (failure === undefined) followCommand().catch(reportError);
  else files.endTrial(version);
  const text = files.hasPlugin(version.name) ? "in use" : "has it";
  return { output: utf8Bytes(text), ...(failure && { failure }) };
}
