/**
 * The client side of `serf keys -encrypt`, which turns on encryption in a running cluster.
 *
 *     survey ──▶ prepared ──▶ sending ──▶ encrypted      `lib/parts/keys/encryption_stages.ts`
 *                                └──a member cannot follow yet: stop here
 *
 * Each step follows from the members' current answers, so the command can be repeated at any time
 * and on any of our agents. HashiCorp's agents cannot take a key while they run. Until they are
 * restarted with it, our members talk to them in plaintext.
 */

import type { RpcClient } from "../../../api/rpc_client.ts";
import { inlineCommand, shellOperand } from "../../../kit/shell_words.ts";
import { pause, wallMs } from "../../../system/clock.ts";
import { type EncryptionStage, stageOf, STAGES } from "../encryption_stages.ts";
import { SETTLE_MS } from "../rotation.ts";
import type { StepAnswer } from "../steps.ts";
import { STEP } from "../../query_definitions.ts";
import { RECENTLY_LEFT_MS } from "../../../serf/limits.ts";
import { queryMembers } from "../../query_members.ts";
import { KeyRotator, type KeySurvey } from "./keys.ts";

/** How many times a step is tried before the command gives up. */
const ATTEMPTS_MAX = 8;
const RETRY_MS = 1_000;
/** The maximum number of queries to a member within one attempt, to tolerate packet loss. */
const ROUNDS = 3;
/** HashiCorp's agents have no stages: with a key, they encrypt and refuse plaintext. */
const HASHICORP_CAPABILITIES = { isEncrypting: true, acceptsPlaintext: false };

const HASHICORP_REMEDY =
  "runs HashiCorp's agent: put the key into its configuration, and restart it";

/** The stage of a live member, and the fingerprint of the key that it uses or will use. */
export interface MemberStage extends StepAnswer {
  /** What the operator must do by hand. Absent if the member can take steps. */
  readonly remedy?: string;
}

export interface StageSurvey extends KeySurvey {
  /** All live members, sorted by name. */
  readonly members: ReadonlyMap<string, MemberStage>;
}

export interface EncryptionStep {
  readonly stage: EncryptionStage;
  /** Names of the members that can take this step, and have not yet. */
  readonly members: readonly string[];
  /** The members that block this step, each with what the operator must do about it. */
  readonly late: ReadonlyMap<string, string>;
}

/** Asks all live members for their keys and their stages. */
export async function surveyStages(client: RpcClient): Promise<StageSurvey> {
  const keys = await new KeyRotator(client).survey();
  const { keyrings, unknown, capabilities } = keys;
  const answers = await askForStep(client, "plain", [...capabilities.keys()]);
  const memberStageOf = (name: string): MemberStage => {
    const answer = answers.get(name);
    if (answer !== undefined) return answer;
    const [key = ""] = keyrings.get(name) ?? [];
    const memberCapabilities = capabilities.get(name) ?? HASHICORP_CAPABILITIES;
    const hasKey = key !== "" ||
      capabilities.get(name)?.acceptsPlaintext === false;
    const member = { key, stage: stageOf(memberCapabilities, hasKey) };
    return capabilities.has(name)
      ? { ...member, problem: "no answer" }
      : { ...member, remedy: HASHICORP_REMEDY };
  };
  const names = [...keyrings.keys(), ...unknown.keys()].sort();
  const members = new Map(names.map((name) => [name, memberStageOf(name)]));
  return { ...keys, members };
}

async function askForStep(
  client: RpcClient,
  stage: EncryptionStage,
  names: readonly string[],
): Promise<ReadonlyMap<string, StepAnswer>> {
  const options = { targets: names, rounds: ROUNDS };
  return (await queryMembers(client, STEP, { stage }, options)).answers;
}

/** Returns the members that keep the command from starting, each with the reason. */
export function obstacles(
  { members }: Pick<StageSurvey, "members">,
): ReadonlyMap<string, string> {
  const [known = ""] = [...members.values()].flatMap(({ key }) => key || []);
  return new Map(
    [...members].flatMap(([name, { key, problem, remedy }]) => {
      if (problem !== undefined) return [[name, problem]];
      if (remedy !== undefined || key === known) return [];
      return [[name, `has key ${key}, and others have ${known}`]];
    }),
  );
}

/**
 * Returns the lowest stage that a member still has to reach. Only the last stage can be blocked: it
 * would cut off members that are absent or must be restarted by hand.
 *
 * @returns `undefined` if all members that can take steps refuse plaintext
 */
export function nextStep(
  { members, failed, left }: Pick<StageSurvey, "members" | "failed" | "left">,
  nowMs: number = wallMs(),
): EncryptionStep | undefined {
  const recentlyLeft = [...left].filter(([, leftMs]) =>
    nowMs < leftMs + RECENTLY_LEFT_MS
  )
    .map(([name]) => name);
  for (const [rank, stage] of STAGES.entries()) {
    const behind = [...members].filter(([, { stage, remedy }]) =>
      remedy === undefined && STAGES.indexOf(stage) < rank
    ).map(([name]) => name);
    if (behind.length === 0) continue;
    const late = stage !== "encrypted" ? [] : [
      ...[...members].flatMap(([name, { stage, remedy }]) =>
        remedy !== undefined && stage !== "encrypted"
          ? [[name, remedy] as const]
          : []
      ),
      ...[...failed, ...recentlyLeft].map((name) =>
        [name, absentRemedy(name)] as const
      ),
    ];
    return { stage, members: behind, late: new Map(late) };
  }
  return undefined;
}

function absentRemedy(name: string): string {
  const command = `serf force-leave ${shellOperand(name)}`;
  return `is away: wait until it is back. If it will not return, run ${
    inlineCommand(command)
  }`;
}

/**
 * Takes all remaining steps, and calls `onStep` before each.
 *
 * @returns the members' stages at the end. If it stopped early, `stuck` has the reason for each
 *   member. `isLate` is then true if those members block the last step, and absent if a step
 *   failed.
 */
export async function encryptAll(
  client: RpcClient,
  survey: StageSurvey,
  onStep: (step: EncryptionStep) => void,
): Promise<{
  readonly members: StageSurvey["members"];
  readonly stuck?: ReadonlyMap<string, string>;
  readonly isLate?: boolean;
}> {
  const members = new Map(survey.members);
  let shown: EncryptionStage | undefined;
  let attempts = 0;
  while (true) {
    const step = nextStep({ ...survey, members });
    if (step === undefined) return { members };
    const { stage, late } = step;
    if (late.size > 0) return { members, stuck: late, isLate: true };
    if (stage !== shown) {
      // Wait until any push/pull that began in plaintext has ended.
      if (stage === "encrypted") await pause(SETTLE_MS);
      onStep(step);
      shown = stage;
      attempts = 0;
    } else if (++attempts < ATTEMPTS_MAX) await pause(RETRY_MS);
    else {
      const whyOf = (name: string) => members.get(name)?.problem ?? "no answer";
      const why = step.members.map((name) => [name, whyOf(name)] as const);
      return { members, stuck: new Map(why) };
    }
    const answers = await askForStep(client, stage, step.members);
    for (const [name, answer] of answers) members.set(name, answer);
  }
}
