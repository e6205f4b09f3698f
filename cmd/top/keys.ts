/** Turns the input of a terminal in raw mode into keys. */

/** A character, or one of the names in `NAMES`. */
export type Key = string;

/** Terminals differ in the sequences for Home and End, and have two modes for the arrows. */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  "up": ["\x1b[A", "\x1bOA"],
  "down": ["\x1b[B", "\x1bOB"],
  "page-up": ["\x1b[5~", "\x02"],
  "page-down": ["\x1b[6~", "\x06"],
  "home": ["\x1b[H", "\x1bOH", "\x1b[1~", "\x1b[7~"],
  "end": ["\x1b[F", "\x1bOF", "\x1b[4~", "\x1b[8~"],
  "enter": ["\r", "\n"],
  "escape": ["\x1b"],
  "backspace": ["\x7f", "\b"],
  "ctrl-c": ["\x03"],
  "ctrl-l": ["\f"],
  "ctrl-u": ["\x15"],
  "ctrl-z": ["\x1a"],
};

// deno-lint-ignore no-control-regex -- these are what is looked for
const SEQUENCE = /\x1b\[[0-?]*[ -/]*[@-~]|\x1bO.|./gsu;
// deno-lint-ignore no-control-regex -- these are what is looked for
const UNFINISHED = /\x1b(\[[0-?]{0,16}|O)$/;

/**
 * Unknown sequences and control characters are dropped.
 *
 * @returns the keys, and an unfinished sequence that belongs before the next input
 */
export function parseKeys(input: string): { keys: Key[]; rest: string } {
  const rest = UNFINISHED.exec(input)?.[0] ?? "";
  const sequences = input.slice(0, input.length - rest.length).match(SEQUENCE);
  const keys = (sequences ?? []).flatMap((sequence) =>
    Object.keys(NAMES).find((name) => NAMES[name]?.includes(sequence)) ??
      (isCharacter(sequence) ? sequence : [])
  );
  return { keys, rest };
}

export function isCharacter(key: Key): boolean {
  return /^\P{Cc}$/u.test(key);
}
