/**
 * Carries out `serf drain NODE` at that member.
 *
 * One query sets or deletes its `drain` tag. A second one delivers the reason, and asks whether the
 * drain will survive a restart. Both need `allow_drain`, which is off by default, because any program
 * that may send queries could drain the member.
 */

import { utf8Bytes, utf8Text } from "../../kit/bytes.ts";
import { checkDrainReason } from "../../kit/drain_tags.ts";
import { quoteText } from "../../kit/quote.ts";
import type { QueryEvent } from "../../serf/event.ts";
import type { LoadedPart, PartAgent } from "../part.ts";
import { DRAIN } from "../query_definitions.ts";
import {
  DRAIN_DONE,
  type DrainableTags,
  drainChanges,
  drainReportOf,
  encodeDrainReport,
} from "./report.ts";
import type { DrainSettings } from "./settings.ts";

interface DrainedAgent extends PartAgent {
  readonly tags: PartAgent["tags"] & DrainableTags;
}

export const part = {
  open: (agent, settings) => ({
    answerer: () => async (query) => {
      const answer = query.name === DRAIN.name ? changeDrain : noteReason;
      agent.answer(query, await answer(agent, query, settings.allowDrain));
    },
    reload: (next) => () => {
      settings = next;
      return [];
    },
    close() {},
  }),
} satisfies LoadedPart<DrainSettings, DrainedAgent>;

async function changeDrain(
  agent: DrainedAgent,
  { payload, sourceNode }: QueryEvent,
  isAllowed: boolean,
): Promise<Uint8Array> {
  const isDraining = utf8Text(payload) === "yes";
  const what = isDraining
    ? "drain this member"
    : "end the drain of this member";
  const from = quoteText(sourceNode);
  if (!isAllowed) {
    agent.log("WARN", `agent: Refused ${from}, which asks to ${what}`);
    return utf8Bytes("its agent does not allow it; see allow_drain");
  }
  agent.log("INFO", `agent: ${from} asks to ${what}`);
  try {
    await agent.tags.change(drainChanges(isDraining));
    return utf8Bytes(DRAIN_DONE);
  } catch (error) {
    return utf8Bytes((error as Error).message);
  }
}

/** Adds a reason to an operator's drain, unless it is empty, and reports the state of the drain. */
async function noteReason(
  { tags }: DrainedAgent,
  { payload }: QueryEvent,
  isAllowed: boolean,
): Promise<Uint8Array> {
  const { isByOperator } = drainReportOf(tags.drainReport);
  if (!isAllowed) return encodeDrainReport({ isByOperator, isAllowed });
  const reason = utf8Text(payload);
  let refused: string | undefined;
  try {
    if (isByOperator && reason !== "") {
      checkDrainReason(reason);
      await tags.change(drainChanges(true, reason));
    }
  } catch (error) {
    refused = (error as Error).message;
  }
  const report = drainReportOf(tags.drainReport);
  return encodeDrainReport({ ...report, ...(refused && { refused }) });
}
