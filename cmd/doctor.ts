/** `serf doctor`: checks an agent, and says what to do about each problem. */

import { oneLine } from "../lib/kit/visible.ts";
import type { Check, DoctorReport, Level } from "../lib/parts/why/check.ts";
import { agentCommand, type Command } from "./cli/command.ts";
import { booleanFlag } from "./cli/flags.ts";
import { wrapProse } from "./cli/prose.ts";

/** The longest time that the agent needs to list the keys and query other members. */
const EXAMINATION_MS_MAX = 5_000;

/** The exit code for the worst level among the checks. */
const EXIT_CODES: Readonly<Record<Level, number>> = { ok: 0, warn: 1, fail: 2 };

/**
 * The kinds of problems, worst first. A check that passes and has advice is a note. The checks in
 * `first` lead their kind: they concern this agent's own state, and often cause the other findings.
 */
const KINDS: readonly {
  readonly level: Level;
  readonly mark: string;
  readonly noun: string;
  readonly first: readonly string[];
}[] = [
  {
    level: "fail",
    mark: "FAIL",
    noun: "failure",
    first: ["keys", "label", "unique", "reachable", "files", "services"],
  },
  { level: "warn", mark: "WARN", noun: "warning", first: ["services"] },
  { level: "ok", mark: "NOTE", noun: "note", first: [] },
];

/** The checks whose failures fill the log with errors, so that its note would only repeat them. */
const LOGGED_FAILURES: readonly string[] = ["keys", "label", "files"];

/** The length of the longest name of a check. */
const NAME_WIDTH = 11;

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
        text: doctorText(report, call.terminal.columns),
        json: { node, level, checks: checks.map((check) => ({ ...check })) },
      });
      worst = level;
      if (level !== "ok") {
        const [worstProblem = ""] = doctorText(report, Infinity).split("\n");
        call.terminal.repeatFailure(worstProblem);
      }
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
 * Renders failures, warnings, the counts, and notes. So the first line, which monitors mail, names
 * the worst problem if there is one.
 *
 * @param columns the width at which sentences are wrapped
 */
export function doctorText(
  { checks }: DoctorReport,
  columns = Infinity,
): string {
  const problems = checks.filter(({ level, advice }) =>
    level !== "ok" || advice !== ""
  );
  const repeatsLog = problems.some(({ name, level }) =>
    level === "fail" && LOGGED_FAILURES.includes(name)
  );
  const shown = problems.filter(({ name }) => !repeatsLog || name !== "log");
  const groups = KINDS.map((kind) => {
    const rankOf = ({ name }: Check): number =>
      kind.first.includes(name) ? kind.first.indexOf(name) : kind.first.length;
    const found = shown.filter(({ level }) => level === kind.level)
      .sort((a, b) => rankOf(a) - rankOf(b));
    return { ...kind, found };
  }).filter(({ found }) => found.length > 0);
  const counts = groups.map(({ found, noun }) => counted(found.length, noun));
  const passed = checks.length - problems.length;
  const passedText = `${counted(passed, "check")} passed`;
  const linesOf = (wanted: Level): string[] =>
    groups.filter(({ level }) => level === wanted).flatMap(({ found, mark }) =>
      found.flatMap((check) => problemLines(mark, check, columns))
    );
  const lines = [
    ...linesOf("fail"),
    ...linesOf("warn"),
    counts.length === 0 ? passedText : `${counts.join(", ")}; ${passedText}`,
    ...linesOf("ok"),
  ];
  return `${lines.join("\n")}\n`;
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Only the first line begins at the margin, so the agent's text cannot imitate another problem. */
function problemLines(
  mark: string,
  { name, text, advice }: Check,
  columns: number,
): string[] {
  const label = `${mark}  ${oneLine(name).padEnd(NAME_WIDTH)}  `;
  const indent = " ".repeat(label.length);
  const prose = (start: string, line: string): string =>
    wrapProse(start + oneLine(line), columns, indent.length);
  const [first = "", ...more] = text.split("\n");
  // The agent lists its newest error first.
  const newestError = name === "log" ? more[0] : undefined;
  const found = newestError === undefined
    ? [prose(label, first), ...more.map((line) => prose(indent, line))]
    : [
      prose(label, first.replace(/:$/, ". Newest:")),
      indent + oneLine(newestError),
    ];
  return [...found, prose(indent, advice)];
}
