/** `serf seeds`: shows an agent's seeds, and the members at their addresses. */

import type { RpcSeed, RpcSeedsReport } from "../lib/rpc/protocol.ts";
import { agentCommand, type Command } from "./cli/command.ts";
import { renderColumns } from "./cli/format.ts";

/** The usual timeout of a resolver whose name server does not answer. */
const RESOLVING_MS_MAX = 10_000;

export const command: Command = agentCommand({
  help: `seeds [options]
    Shows the seeds of a running agent, the addresses that each seed currently
    resolves to, and the member at each address. Exits with 2 when fewer
    members are alive than the agent expects.
    $ serf seeds`,
  run: (call) =>
    call.withClient("Error reading seeds", async (client) => {
      const report = await client.seeds();
      const code = call.print({
        text: seedsText(report),
        json: {
          expected: report.expected,
          alive: report.alive,
          seeds: report.seeds.map(({ seed, error, places }) => ({
            seed,
            error: error || null,
            addresses: places.map(({ address, member, status }) => ({
              address,
              member: member || null,
              status: status || null,
            })),
          })),
        },
      });
      if (code !== 0 || report.alive >= report.expected) return code;
      call.terminal.repeatFailure(aliveText(report));
      return 2;
    }, {
      wait: { what: "Resolving the seeds", limitMs: RESOLVING_MS_MAX },
      unsupportedText: "HashiCorp's agents do not report their seeds",
    }),
});

function aliveText({ alive, expected }: RpcSeedsReport): string {
  return `${alive} of ${expected} expected members are alive`;
}

function seedsText(report: RpcSeedsReport): string {
  const { seeds, expected } = report;
  const text = seeds.length === 0
    ? "This agent has no seeds. Other agents may use it as their seed.\n"
    : `${renderColumns(seeds.flatMap(rowsOf))}\n`;
  if (expected === 0) return text;
  return `${text}\n${aliveText(report)}\n`;
}

function rowsOf({ seed, error, places }: RpcSeed): string[][] {
  const rows = places.map(({ address, member, status }) => [
    seed,
    address,
    ...(member === "" ? ["no member"] : [member, status]),
  ]);
  return error === "" ? rows : [...rows, [seed, error]];
}
