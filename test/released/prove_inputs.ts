/**
 * Shows that a release has treated its inputs as the lists say. Run it after adding one:
 *
 *     deno run -A test/released/prove_inputs.ts 0.1.2 PATH/TO/THAT/serf
 */

import assert from "node:assert/strict";
import { freeAddress } from "../tools/e2e/ports.ts";
import { tempFolder } from "../tools/folder.ts";
import { run } from "../tools/run.ts";
import { until } from "../tools/until.ts";
import { ACCEPTED, ACCEPTED_TEMPLATES } from "./accepted_inputs.ts";
import {
  assertOutcome,
  type Input,
  MEMBERS,
  needsAgent,
  type TemplateInput,
  tryInput,
} from "./inputs.ts";
import { REFUSED } from "./refused_inputs.ts";

const [version = "", program = ""] = Deno.args;

async function prove(input: Input, expectedCode: number): Promise<void> {
  const env = { SERF_RPC_ADDR: freeAddress().text };
  const serf = (args: readonly string[]) => run([program, ...args], { env });
  const end = new AbortController();
  const settings = { query_size_limit: input.queryBytesMax };
  using folder = tempFolder({ "serf.json": JSON.stringify(settings) });
  const flags = [
    `-config-dir=${folder.path}`,
    `-bind=${freeAddress().text}`,
    `-rpc-addr=${env.SERF_RPC_ADDR}`,
  ];
  const agent = needsAgent(input)
    ? run([program, "agent", "-node=n1", ...flags], { signal: end.signal })
    : undefined;
  const peerAddress = freeAddress().text;
  const peerFlags = [`-bind=${peerAddress}`, `-rpc-addr=${freeAddress().text}`];
  const peer = input.queryBytesMax
    ? run([program, "agent", "-node=n2", ...peerFlags], { signal: end.signal })
    : undefined;
  try {
    if (agent !== undefined) {
      await until(
        "the agent",
        async () => (await serf(["members"])).code === 0,
      );
    }
    if (peer !== undefined) {
      await until(
        "the join",
        async () => (await serf(["join", peerAddress])).code === 0,
      );
    }
    assertOutcome(input, await tryInput(input, serf), expectedCode);
  } finally {
    end.abort();
    await Promise.all([agent, peer]);
  }
}

async function proveTemplate({ text, gives }: TemplateInput): Promise<void> {
  const { output } = await tryInput({
    files: { "t.liquid": text, "members": MEMBERS },
    args: [
      "plugin",
      "render",
      "template",
      "-set=template=DIR/t.liquid",
      "-set=file=DIR/out",
      "-members=DIR/members",
    ],
  }, (args) => run([program, ...args]));
  assert.equal(output, gives);
}

async function report(what: string, proof: Promise<void>): Promise<void> {
  try {
    await proof;
    console.log(`ok      ${what}`);
  } catch (error) {
    console.log(`FAILED  ${what}\n${(error as Error).message}`);
    Deno.exitCode = 1;
  }
}

const isOfRelease = ({ release }: Pick<Input, "release">) =>
  release === version;
for (const input of ACCEPTED.filter(isOfRelease)) {
  await report(`accepts ${input.what}`, prove(input, 0));
}
for (const input of REFUSED.filter(isOfRelease)) {
  await report(`refuses ${input.what}`, prove(input, 1));
}
for (const input of ACCEPTED_TEMPLATES.filter(isOfRelease)) {
  await report(`renders ${input.text}`, proveTemplate(input));
}
