/**
 * `serf agent -check`: reports whether an agent could start, and with which
 * settings.
 *
 * The `json` format prints a configuration file if the settings are valid, and
 * writes messages to standard error. The `report` format prints one JSON
 * document with all findings.
 */

import {
  checkConfiguration,
  type ConfigCheckReport,
} from "../../lib/agent/check.ts";
import {
  effectiveFile,
  effectiveText,
} from "../../lib/agent/config/effective.ts";
import type { GivenSources } from "../../lib/agent/config/settings.ts";
import { type JsonValue, renderJson } from "../../lib/kit/json_writer.ts";
import { summarizeSecurity } from "./security.ts";
import { plainError } from "../cli/plain_error.ts";
import { ADVICE } from "../cli/format.ts";
import type { Terminal } from "../cli/terminal.ts";
import { DEPRECATION, WARNING } from "../../lib/kit/wording.ts";
import { userName } from "../../lib/disk/denial.ts";

/**
 * Validates the configuration and prints the result.
 *
 * @returns the exit code: 0 if an agent could start, otherwise 1
 */
export async function checkAgent(
  sources: GivenSources,
  terminal: Terminal,
  { format, user }: { readonly format: string; readonly user: string },
): Promise<number> {
  if (!FORMATS.includes(format)) {
    const text = `Invalid output format "${format}"`;
    terminal.outError(`==> ${text}\n`, text);
    return 1;
  }
  if (user !== "") {
    // Run the check once as root to load all its code, which the other user may
    // not be able to read.
    await checkConfiguration(sources);
    const { becomeUser } = await import("../../lib/process/become_user.ts");
    try {
      await becomeUser(user);
    } catch (error) {
      const text = `Cannot check with -user: ${(error as Error).message}`;
      terminal.outError(`==> ${text}\n`, text);
      return 1;
    }
  }
  const report = await checkConfiguration(sources);
  const { layers, notes, problems } = report;
  const settings = problems.length === 0 ? report.merged : undefined;
  const security = settings &&
    await summarizeSecurity({ merged: settings, layers });
  const file = settings && effectiveFile(settings) as JsonValue;
  if (format === "report") {
    const document = {
      valid: file !== undefined,
      problems,
      notes,
      ...(file !== undefined && { settings: file }),
      ...(security && { security: security.document }),
    };
    terminal.out(`${renderJson(document)}\n`);
  } else if (format === "text") {
    const { isTerminal } = terminal;
    const rows = settings &&
      effectiveText(settings, layers, { withDefaults: !isTerminal });
    const details = indented(rows ?? []) +
      (security
        ? `==> Security\n${
          terminal.wrap(indented(security.text), SECURITY_INDENT)
        }`
        : "");
    const verdict = messages(report, user).map((each) =>
      `${agentMessage(each, terminal)}\n`
    ).join("");
    const title = settings
      ? "==> Settings from files and flags; -format=json shows all\n"
      : "";
    // On a terminal, the verdict must not scroll away.
    terminal.out(isTerminal ? title + details + verdict : verdict + details);
  } else {
    terminal.expectJson();
    if (notes.length + problems.length > 0) {
      terminal.err(
        messages(report, user).map((each) => `==> ${each}\n`).join(""),
      );
    }
    if (file !== undefined) terminal.out(`${renderJson(file)}\n`);
  }
  if (file !== undefined) return 0;
  // With JSON, standard error has the problems already.
  if (format !== "json") {
    const [first = "", ...others] = problems;
    const more = others.length === 0 ? "" : ` (and ${others.length} more)`;
    terminal.repeatFailure(first.split(ADVICE)[0] + more);
  }
  return 1;
}

/** The column of the values in the table of security. */
const SECURITY_INDENT = 16;
const FORMATS: readonly string[] = ["text", "json", "report"];

function indented(lines: readonly string[]): string {
  return lines.map((line) => `    ${line}\n`).join("");
}

function messages(
  { notes, problems, merged, isDenied }: ConfigCheckReport,
  user: string,
): string[] {
  const conclusion = problems.length === 0
    ? `The configuration is valid${warningCount(notes)}`
    : isDenied && user === "" && Deno.build.os !== "windows"
    ? `The user ${userName()} cannot use this configuration. For an agent of another user, check it as root with -user=USER`
    : merged === undefined
    ? "The configuration is not valid; there may be more errors in files that cannot be read"
    : "The configuration is not valid";
  return [...notes, ...problems, conclusion];
}

/** Puts `==>` before a message of the agent. For a person, it is also shortened and wrapped. */
export function agentMessage(message: string, terminal: Terminal): string {
  return terminal.isTerminal
    ? terminal.wrap(`==> ${plainError(message)}`, 4)
    : `==> ${message}`;
}

function warningCount(notes: readonly string[]): string {
  const count =
    notes.filter((note) =>
      note.startsWith(WARNING) || note.startsWith(DEPRECATION)
    )
      .length;
  if (count === 0) return "";
  return count === 1 ? ", with 1 warning" : `, with ${count} warnings`;
}
