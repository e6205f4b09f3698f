/** What releases have accepted is still accepted, and what they refused for its harm still refused. */

import assert from "node:assert/strict";
import { checkEntries } from "../../lib/parts/plugins/entry.ts";
import { previewOf, readMemberList } from "../../lib/parts/plugins/preview.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";
import { ACCEPTED, ACCEPTED_TEMPLATES } from "./accepted_inputs.ts";
import {
  assertOutcome,
  type Input,
  MEMBERS,
  needsAgent,
  tryInput,
} from "./inputs.ts";
import { REFUSED } from "./refused_inputs.ts";

async function tryToday(input: Input) {
  const { queryBytesMax } = input;
  await using agent = needsAgent(input)
    ? await TestAgent.start("n1", queryBytesMax ? { queryBytesMax } : {})
    : undefined;
  await using peer = queryBytesMax ? await TestAgent.start("n2") : undefined;
  if (agent && peer) await serf(["join", peer.gossipAddress], { agent });
  return await tryInput(input, (args) => serf(args, agent && { agent }));
}

for (const input of ACCEPTED) {
  Deno.test(`as ${input.release} did, it accepts ${input.what}`, async () => {
    const outcome = await tryToday(input);
    assertOutcome(input, outcome, 0);
    if (input.warns) assert.match(outcome.output, input.warns);
    else assert.doesNotMatch(outcome.output, /Warning/);
  });
}

for (const input of REFUSED) {
  Deno.test(`as ${input.release} did, it refuses ${input.what}`, async () => {
    assertOutcome(input, await tryToday(input), 1);
  });
}

for (const { release, text, gives, warns } of ACCEPTED_TEMPLATES) {
  Deno.test(`as ${release} did, an agent renders ${text}`, async () => {
    using folder = tempFolder({ "t.liquid": text, "members": MEMBERS });
    const options = { template: folder.at("t.liquid"), file: folder.at("out") };
    const [entry] = await checkEntries([
      new Map(Object.entries({ use: "template", ...options })),
    ]);
    assert.ok(entry);
    assert.equal(await previewOf(entry, readMemberList(MEMBERS)), gives);
    assert.match(entry.likelyErrors.join("\n"), warns ?? /^$/);
    // A command for writing new templates may be stricter than the agent.
    const { code } = await serf([
      "plugin",
      "render",
      "template",
      `-set=template=${options.template}`,
      `-set=file=${options.file}`,
      `-members=${folder.at("members")}`,
    ]);
    assert.equal(code, warns === undefined ? 0 : 1);
  });
}
