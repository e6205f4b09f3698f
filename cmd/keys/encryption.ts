/**
 * `serf keys -encrypt`: turns on encryption in a running cluster
 * (`lib/parts/keys/client/encryption.ts`).
 */

import type { RpcClient } from "../../lib/api/rpc_client.ts";
import { oneLine, shortList } from "../../lib/kit/visible.ts";
import { requireCluster } from "../../lib/operations/members.ts";
import {
  encryptAll,
  type EncryptionStep,
  nextStep,
  obstacles,
  type StageSurvey,
  surveyStages,
} from "../../lib/parts/keys/client/encryption.ts";
import type { EncryptionStage } from "../../lib/parts/keys/encryption_stages.ts";
import { SETTLE_MS } from "../../lib/parts/keys/rotation.ts";
import { renderColumns } from "../cli/format.ts";
import type { KeysCall } from "./flags.ts";
import { progressText } from "./progress.ts";

const FAILURE = "Error turning on encryption";
/**
 * The number of queries in sequence if no step is repeated. It sets the
 * countdown.
 */
const ROUNDS = 8;

/**
 * The progress message for the step to each stage. The names of the members
 * follow it.
 */
const STEP_TEXTS: Readonly<Record<EncryptionStage, string>> = {
  plain: "",
  prepared: "Loading the key on",
  sending: "Sending encrypted from",
  encrypted: "Refusing plaintext on",
};

/**
 * Takes all members through the stages of encryption.
 *
 * @returns the exit code, which is 0 if all members encrypt and refuse
 *   plaintext
 */
export async function encryptCluster(call: KeysCall): Promise<number> {
  return await call.withClient(
    FAILURE,
    (client) =>
      call.withQueryCountdown(client, () => encrypt(call, client), {
        what: "Turning on encryption",
        queries: ROUNDS,
        pausesMs: SETTLE_MS,
      }),
  );
}

async function encrypt(call: KeysCall, client: RpcClient): Promise<number> {
  await requireCluster(client);
  const before = await surveyStages(client);
  const problems = obstacles(before);
  if (problems.size > 0) {
    return stop(call, before, problems, "Nothing was changed");
  }
  if (call.values["dry-run"]) return preview(call, before);
  const { members, stuck, isLate } = await encryptAll(
    client,
    before,
    (step) => call.progress(progressText(call, `${stepText(step)}...`)),
  );
  const survey = { ...before, members };
  if (stuck !== undefined) {
    const text = isLate
      ? "Plaintext is still accepted, because not all members have the key. " +
        "Do what is listed for each, and run this again"
      : "No member was cut off. Run this again to continue";
    return stop(call, survey, stuck, text);
  }
  call.progress("==> All members encrypt, and refuse plaintext\n");
  const leftovers = [...members].flatMap(([name, { leftovers = [] }]) =>
    leftovers.map((key) =>
      `${oneLine(`Delete "${key}" from the files of ${name}`)}, ` +
      "or its next start allows plaintext again\n"
    )
  );
  const unreached = survey.unreached.length === 0
    ? ""
    : "\nThese members were not reached. To come back, they need the key in " +
      `their configuration:\n${shortList(survey.unreached)}\n`;
  return call.print({
    text: `\n${tableOf(survey)}\n` +
      call.terminal.wrap(leftovers.join("") + unreached),
    json: surveyJson(survey, null),
  });
}

/** Prints the next step for `-dry-run`. */
function preview(call: KeysCall, survey: StageSurvey): number {
  const step = nextStep(survey);
  const next = step === undefined
    ? "All members encrypt already"
    : `Nothing was changed. The next step: ${stepText(step)}`;
  return call.print({
    text: `${progressText(call, next)}\n${tableOf(survey)}\n`,
    json: surveyJson(survey, null),
  });
}

/**
 * Reports that encryption cannot proceed.
 *
 * @param why the obstacle on each member, by name
 */
function stop(
  call: KeysCall,
  survey: StageSurvey,
  why: ReadonlyMap<string, string>,
  text: string,
): number {
  const rows = [...why].map(([name, reason]) => ["to do:", name, reason]);
  return call.conclude({
    text: `\n${tableOf(survey)}\n\n${renderColumns(rows)}\n\n` +
      `${call.terminal.wrap(text)}\n`,
    json: { ...surveyJson(survey, text), to_do: Object.fromEntries(why) },
  }, `${FAILURE}: ${text}`);
}

function stepText({ stage, members }: EncryptionStep): string {
  return `${STEP_TEXTS[stage]} ${shortList(members)}`;
}

function tableOf({ members }: StageSurvey): string {
  const rows = [...members]
    .map(([name, { key, stage }]) => [name, key || "-", stage]);
  return renderColumns([["Member", "Key", "Stage"], ...rows]);
}

function surveyJson(
  { members, failed, unreached }: StageSurvey,
  error: string | null,
) {
  const rows = [...members]
    .map(([name, { key, stage, leftovers = [] }]) => (
      { name, key, stage, leftovers }
    ));
  return { members: rows, failed, unreached, error };
}
