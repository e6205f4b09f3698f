/** The text of `serf plugin install` about the other program: findings, and what is left to do. */

import type {
  InspectionFinding,
  PluginKind,
} from "../../lib/parts/plugins/plugin.ts";
import {
  ANY_CONTENT,
  ENABLE_ROOT_SOCKET,
  isListed,
  listingStep,
  missingRootSteps,
  missingSocketStep,
  ROOT_COMMANDS,
} from "../../lib/parts/plugins/programs/as_root.ts";
import type { RpcPlugin } from "../../lib/rpc/protocol.ts";
import { pasteable } from "../cli/pasted.ts";
import type { Terminal } from "../cli/terminal.ts";
import { reasonOf } from "../../lib/parts/plugins/findings.ts";
import { wrappedLines } from "./status.ts";
import { SHOW } from "../../lib/parts/plugins/show_command.ts";

interface Notes {
  readonly kind: PluginKind;
  readonly findings: readonly InspectionFinding[];
  /** The lines for root's list of allowed commands. */
  readonly rootLines: readonly string[];
  readonly instructions: string;
}

/** Matches a line of instructions that is no prose: it is empty or indented. */
const SAMPLE = /^($| )/;
/** Instructions of up to this many lines are printed in place of the command that shows them. */
const SHORT_SETUP_LINES = 8;

/**
 * Renders the notes. A pipe gets all of them, and a terminal only those that need attention. There,
 * a status with an error (`withOneStep`) has the reason and the step, so only other problems follow it.
 *
 * @param status the first status of the plug-in, if an agent runs it
 */
export async function notesText(
  { kind, findings, rootLines, instructions }: Notes,
  { isTerminal, columns }: Terminal,
  status?: RpcPlugin,
): Promise<string> {
  if (isTerminal && status?.error) {
    const { error } = status;
    const { step, text } = error;
    if (findings.some(({ causesAll }) => causesAll)) return "";
    const others = findings
      .filter((each) => isNotable(each) && !repeats(each, error))
      .flatMap((finding) => findingLines(finding, columns));
    // The agent does not recognize every refusal, such as systemd's, as a missing permission.
    const forRoot = step === undefined
      ? await rootAdvice(
        rootLines.filter((line) => !text.includes(listingStep(line))),
        columns,
      )
      : [];
    return [...others, ...forRoot].map((line) => `${line}\n`).join("");
  }
  const shown = isTerminal && status ? findings.filter(isNotable) : findings;
  // Without a change, a plug-in is in step even if it may not write its file.
  const hasWritten = status?.in_step && status.last_change !== null;
  const forRoot = isTerminal && hasWritten
    ? []
    : await rootAdvice(rootLines, columns);
  const isSetUp = isTerminal && !needsInstructions(findings, status);
  const setup = kind.needsNoSetup || isSetUp ? [] : [
    "In the other program, unless it has this already:",
    ...instructionLines(instructions, columns),
  ];
  return [
    ...shown.flatMap((finding) => findingLines(finding, columns)),
    ...(isTerminal ? [...setup, ...forRoot] : [...forRoot, ...setup]),
  ].map((line) => `${line}\n`).join("");
}

/**
 * Gives the error of a new plug-in the best step that is known. The command knows more than the
 * agent: what the inspection has found, and all lines that root must allow.
 */
export async function withOneStep(
  status: RpcPlugin,
  { findings, rootLines, instructions }: Notes,
): Promise<RpcPlugin> {
  const { error } = status;
  if (error === null) return status;
  const cause = findings.find(({ causesAll }) => causesAll);
  const reason = cause?.text ?? reasonOf(error);
  const replaced = (step: string): RpcPlugin => ({
    ...status,
    error: { ...error, text: `${reason}. ${step}`, step },
  });
  if (cause?.advice) return { ...replaced(cause.advice), warnings: [] };
  if (error.step?.includes(listingStep(""))) {
    const lines = await missingRootLines(rootLines);
    const socket = await missingSocketStep();
    const heading = `To let root do that, ${socket ? `${socket}, and ` : ""}${
      listingStep("").trimEnd()
    }`;
    return lines.length === 0
      ? status
      : replaced([heading, ...lines.map((line) => `  ${line}`)].join("\n"));
  }
  const setup = filled(instructions).filter(Boolean);
  if (error.step?.includes(SHOW) && setup.length <= SHORT_SETUP_LINES) {
    return replaced(setup.join("\n"));
  }
  const { advice } = findings.find(({ text }) => text === reason) ?? {};
  return advice === undefined ? status : replaced(advice);
}

/** Whether a finding is about the same problem as the error. */
function repeats(
  finding: InspectionFinding,
  error: NonNullable<RpcPlugin["error"]>,
): boolean {
  const { isGood, text, asError = text } = finding;
  const reason = reasonOf(error);
  return !isGood && (asError.includes(reason) ||
    isSolvedByInstructions(finding) && error.step?.includes(SHOW) === true);
}

function isSolvedByInstructions(
  { isGood, advice, needsInstructions }: InspectionFinding,
): boolean {
  return !isGood && (needsInstructions ?? advice === undefined);
}

/** Whether a finding is a problem, has advice, or has set an option. */
function isNotable({ isGood, advice, options }: InspectionFinding): boolean {
  return !isGood || advice !== undefined || options !== undefined;
}

function needsInstructions(
  findings: readonly InspectionFinding[],
  status: RpcPlugin | undefined,
): boolean {
  // Without an inspection, only the status can show that the program reads the file.
  if (findings.length === 0) return !status?.verified && !status?.error;
  return findings.some(isSolvedByInstructions);
}

export function findingLines(
  { isGood, text, advice }: InspectionFinding,
  columns = Infinity,
): string[] {
  const mark = isGood ? "ok" : "!!";
  return [
    text,
    ...advice === undefined ? [] : [pasteable(advice, Deno.build.os)],
  ]
    .flatMap((part) => part.split("\n"))
    .flatMap((line) => wrappedLines(line, columns - 4))
    .map((line, i) => `${(i > 0 ? "" : mark).padEnd(4)}${line}`);
}

/** Indents the instructions of a kind. On a terminal, their paragraphs are filled to its width. */
export function instructionLines(text: string, columns: number): string[] {
  return (columns < Infinity ? filled(text) : text.split("\n"))
    .flatMap((line) =>
      SAMPLE.test(line) ? line : wrappedLines(line, columns - 2)
    )
    .map((line) => line && `  ${line}`);
}

/** Joins the lines of each paragraph of prose. */
function filled(text: string): string[] {
  const lines: string[] = [];
  for (const line of text.split("\n")) {
    const continues = !SAMPLE.test(line) && !SAMPLE.test(lines.at(-1) ?? "");
    lines.push(continues ? `${lines.pop()} ${line}` : line);
  }
  return lines;
}

/** The lines that root's list lacks. It omits `any-content` lines, as `rootAdvice` does. */
async function missingRootLines(all: readonly string[]): Promise<string[]> {
  const lines = all.filter((line) => !line.startsWith(ANY_CONTENT));
  const listed = await Promise.all(lines.map(isListed));
  return lines.filter((_, i) => !listed[i]);
}

/**
 * Returns instructions for allowing these commands to run as root, or nothing if they are already
 * allowed. An `any-content` line is equivalent to root access, so it is omitted: the plug-in's
 * status suggests a narrower permission if the agent cannot write the file.
 */
async function rootAdvice(
  allLines: readonly string[],
  columns: number,
): Promise<string[]> {
  const lines = allLines.filter((line) => !line.startsWith(ANY_CONTENT));
  const missing = await Promise.all(
    lines.map((line) => missingRootSteps(line)),
  );
  if (missing.every((steps) => steps === undefined)) return [];
  return [
    "Only if the agent's user may not write the file or run these commands,",
    `run '${ENABLE_ROOT_SOCKET}' once, and add to ${ROOT_COMMANDS}:`,
    ...lines.map((line) => `  ${line}`),
  ].flatMap((line) => wrappedLines(line, columns));
}
