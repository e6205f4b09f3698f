/**
 * What HashiCorp's agent has printed, with each message on lines of its own.
 *
 * It writes a message and the end of its line one after the other, and several of its threads
 * print. So a message may begin inside the line of another, whose end then comes later, as an
 * empty line:
 *
 *     "one" "two" "\n" "\n"   instead of   "one" "\n" "two" "\n"
 */

/** Before a message that does not stand at the beginning of a line. */
const INNER_MESSAGE =
  /(?<=[^\n])(?= {4}\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d \[[A-Z]+\] |==> [A-Z])/;

/** Puts messages that share a line on lines of their own. */
export function untangled(text: string): string {
  if (!INNER_MESSAGE.test(text)) return text;
  const pieces = text.split("\n");
  const rest = pieces.pop() as string;
  /** Ends of lines that are yet to come. */
  let owed = 0;
  const lines = pieces.flatMap((line) => {
    if (line === "" && owed > 0) {
      owed--;
      return [];
    }
    const messages = line.split(INNER_MESSAGE);
    owed += messages.length - 1;
    return messages;
  });
  return [...lines, ...rest.split(INNER_MESSAGE)].join("\n");
}

/** Without a last line that has not ended yet. */
export function wholeLines(text: string): string {
  return text.slice(0, text.lastIndexOf("\n") + 1);
}
