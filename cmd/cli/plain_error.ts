/**
 * Rewrites some errors of HashiCorp's Serf for a person. They are chains of Go's errors, with the
 * cause at the end. Pipes and files get them unchanged, because scripts read them.
 */

import {
  bindText,
  decodingErrorText,
  ERRORS_OCCURRED,
  invalidKeysText,
  JOIN_ERROR,
  joinFailureText,
  NO_EXPLICIT_IP,
  patternOf,
  problemListText,
  resolveFailureText,
  suggestionText,
} from "../../lib/kit/wording.ts";

const BIND_CHAIN = new RegExp(
  `^${patternOf(bindText, ".*")} listen (?:tcp|udp) (\\S+): (?:bind: )?`,
);
const NO_ADDRESS_CHAIN = new RegExp(
  `^${patternOf(bindText, ".*")}${NO_EXPLICIT_IP}`,
);
const JOIN_LIST = new RegExp(
  `^(?:${JOIN_ERROR}: )?\\d+ errors?${ERRORS_OCCURRED}\n(\t\\* (?:${
    patternOf(joinFailureText, ".*", ".*")
  }|${patternOf(resolveFailureText, ".*", ".*")})(?:\n\t\\* .*)*)`,
);
const JOIN_ITEM = new RegExp(
  `^\t\\* ${
    patternOf(joinFailureText, "(\\S+)", "(?:dial tcp (\\S+): (?:connect: )?)?")
  }`,
  "gm",
);
/** Matches the file, its problems, and our own hints below them. */
const DECODING = new RegExp(patternOf(
  decodingErrorText,
  "(.*)",
  patternOf(problemListText, "\\d+", "((?:\\* .*\n)+)((?: {4}.*\n?)+)"),
));
/** Matches Go's words for a file that is not JSON, before our hint, which has the place and the cause. */
const SYNTAX = new RegExp(
  patternOf(decodingErrorText, "(.*?)", ".*\n {4}(?=\\1, )"),
);
const UNKNOWN_KEYS = new RegExp(`^${patternOf(invalidKeysText, "", "")}`);
const SUGGESTION = new RegExp(`${patternOf(suggestionText, "(.*)", "(.*)")}$`);

/** Returns the message with its cause first. Any other message stays as it is. */
export function plainError(message: string): string {
  return message
    .replace(BIND_CHAIN, "Cannot listen on $1: ")
    .replace(
      NO_ADDRESS_CHAIN,
      "Cannot start: this machine has no address that other members can reach",
    )
    .replace(SYNTAX, "")
    .replace(JOIN_LIST, (_, items: string) => joinText(items))
    .replace(
      DECODING,
      (_, file, problems, hints) =>
        decodingText(file, linesOf(problems), linesOf(hints)),
    );
}

function joinText(items: string): string {
  return items
    .replace(JOIN_ITEM, (_, seed, dialed) => `Cannot join ${dialed ?? seed}: `)
    .replaceAll("\t* ", "").replaceAll("\n", "\n    ");
}

function linesOf(text: string): string[] {
  return text.trimEnd().split("\n").map((line) => line.replace(/^\* /, ""));
}

function decodingText(
  file: string,
  problems: readonly string[],
  hints: readonly string[],
): string {
  // Each unknown key has a hint, which names it and its line.
  const hasOnlyUnknownKeys = problems.every((each) => UNKNOWN_KEYS.test(each));
  const lines = hasOnlyUnknownKeys
    ? hints.map((hint) =>
      `${file}, ${
        hint.trim().replace(
          SUGGESTION,
          'there is no setting "$2". Did you mean "$1"?',
        )
      }`
    )
    : [...problems.map((problem) => `${file}: ${problem}`), ...hints];
  return lines.map((line, i) => i === 0 ? line : `    ${line.trim()}`).join(
    "\n",
  );
}
