/**
 * Rewrites three errors of HashiCorp's Serf for a person. They are chains of Go's errors, with the
 * cause at the end. Pipes and files get them unchanged, because scripts read them.
 */

const BIND_CHAIN =
  /^Failed to start the Serf agent: Error creating Serf: Failed to create memberlist: .* listen (?:tcp|udp) (\S+): (?:bind: )?/;
const JOIN_LIST =
  /^(?:Error joining the cluster: )?\d+ errors? occurred:\n(\t\* Failed to .*(?:\n\t\* .*)*)/;
const JOIN_ITEM =
  /^\t\* Failed to join (\S+): (?:dial tcp (\S+): (?:connect: )?)?/gm;
/** Matches the file, its problems, and our own hints below them. */
const DECODING =
  /Error decoding '(.*)': \d+ error\(s\) decoding:\n\n((?:\* .*\n)+)((?: {4}.*\n?)+)/;
/** Matches Go's words for a file that is not JSON, before our hint, which has the place and the cause. */
const SYNTAX = /Error decoding '(.*?)': .*\n {4}(?=\1, )/;
const UNKNOWN_KEYS = /^'' has invalid keys: /;
const SUGGESTION = /did you mean (".*") instead of (".*")\?$/;

/** Returns the message with its cause first. Any other message stays as it is. */
export function plainError(message: string): string {
  return message
    .replace(BIND_CHAIN, "Cannot listen on $1: ")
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
          "there is no setting $2. Did you mean $1?",
        )
      }`
    )
    : [...problems.map((problem) => `${file}: ${problem}`), ...hints];
  return lines.map((line, i) => i === 0 ? line : `    ${line.trim()}`).join(
    "\n",
  );
}
