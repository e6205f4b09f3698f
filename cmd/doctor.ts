/** `serf doctor`: checks an agent, and says what to do about each problem. */

import { oneLine } from "../lib/kit/visible.ts";
import type { DoctorReport, Level } from "../lib/parts/why/check.ts";
import { agentCommand, type Command } from "./cli/command.ts";
import { booleanFlag } from "./cli/flags.ts";

/** The longest time that the agent needs to list the keys and query other members. */
const EXAMINATION_MS_MAX = 5_000;

/** The exit code for the worst level among the checks. */
const EXIT_CODES: Readonly<Record<Level, number>> = { ok: 0, warn: 1, fail: 2 };

export const command: Command = agentCommand({
  help: `doctor [options]
    Finds roles that lack healthy servers, and problems of an agent and of its
    connections to other members: UDP, TCP and large packets, seeds, keys,
    queues, files, plug-ins, names and tags. Says what to do about each problem.
    With -format=json it also lists the checks that have passed.

    The exit code is 0 if all checks pass, 1 for warnings and 2 if something does
    not work or the agent does not answer. Notes about drains, the log and the
    configuration do not change it.
    $ serf doctor`,
  flags: {
    "all": booleanFlag(`
      Also ask the other members for their state and that of
      their plug-ins, and compare their wall clocks.`),
  },
  advice: "`serf why NODE` is about another member",
  async run(call) {
    let worst: Level = "fail";
    await call.withClient("Error examining", async (client) => {
      const report = await client.doctor({ all: call.values.all });
      const { node, level, checks } = report;
      call.print({
        text: doctorText(report),
        json: { node, level, checks: checks.map((check) => ({ ...check })) },
      });
      worst = level;
      return 0;
    }, {
      wait: {
        what: "Testing connectivity to other members",
        limitMs: EXAMINATION_MS_MAX,
      },
    });
    return EXIT_CODES[worst];
  },
});

/**
 * Renders failures, then warnings, then notes. Each keeps its number from the
 * full list of checks.
 */
export function doctorText({ checks }: DoctorReport): string {
  const numbered = checks.map((check, i) => ({ ...check, number: i + 1 }));
  const problems = (["fail", "warn", "ok"] as const).flatMap((worst) =>
    numbered.filter(({ level, advice }) =>
      level === worst && (level !== "ok" || advice !== "")
    )
  );
  const lines = problems.flatMap(({ number, name, level, text, advice }) => {
    const [first, ...more] = text.split("\n");
    const word = level === "ok" ? "NOTE" : level.toUpperCase();
    const mark = `${String(number).padStart(2)}  ${word}`;
    return [
      `${mark}  ${name.padEnd(11)}  ${first}`,
      ...[...more, advice].map((line) => `${" ".repeat(23)}${line}`),
    ];
  });
  const passed = checks.length - problems.length;
  lines.push(`${passed} ${passed === 1 ? "check" : "checks"} passed`);
  return `${lines.map(oneLine).join("\n")}\n`;
}
