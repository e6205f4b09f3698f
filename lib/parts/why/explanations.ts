/** Handles the requests of `serf why` and `serf doctor` on the agent. */

import type { AnswersTo } from "../../control/port/answers.ts";
import type { LoadedPart } from "../part.ts";
import { AllChecks } from "./all_checks.ts";
import { FailedChecks } from "./ask_checks.ts";
import { MemberSurveys } from "./ask_members.ts";
import {
  dampedMembers,
  type ExaminedAgent,
  rolesOf,
  whyOf,
} from "./diagnosis.ts";
import type { ExaminedSettings } from "./observations.ts";
import type * as requests from "./requests.ts";

export const part: LoadedPart<ExaminedSettings, ExaminedAgent> = {
  open(agent, settings) {
    let current = settings;
    const others = new FailedChecks(agent.node);
    const allChecks = new AllChecks(agent.node);
    const surveys = new MemberSurveys(agent.node);
    return {
      answers: {
        why: ({ node, all }) => whyOf(agent, node, { all, others, surveys }),
        roles: () => rolesOf(agent),
        examinedRoles: async () =>
          await rolesOf(agent, await dampedMembers(agent, others)),
        memberChecks: ({ node }) => allChecks.of(node),
        failedChecks: ({ nodes }) => others.of(nodes),
        async doctor({ all }, asker) {
          const { examineAgent } = await import("./agent_doctor.ts");
          return await examineAgent(agent, current, {
            all,
            asker,
            others,
            surveys,
          });
        },
      } satisfies AnswersTo<typeof requests>,
      reload: (next) => () => {
        current = next;
        return [];
      },
      close() {
        surveys.close();
        allChecks.close();
      },
    };
  },
};
