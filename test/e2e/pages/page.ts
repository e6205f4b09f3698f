/**
 * Reads the code blocks of a page: what a reader types, what should then appear, and
 * what belongs into a file.
 *
 * Commands are in blocks marked `sh`, or follow a `$`. Their output follows them: up to
 * the next `$`, or in a block without a language that comes directly after theirs.
 */

export type Block = Typed | Text;

/** A command that a reader types. */
export interface Typed {
  readonly kind: "command";
  /** Without the `$`, with its line breaks. */
  readonly text: string;
  /** The output that the page shows. */
  output?: string;
}

/** Anything else, such as the content of a file. */
export interface Text {
  readonly kind: "text";
  readonly text: string;
}

const FENCED = /^( *)```(\S*)[^\n]*\n(.*?)^\1```$/gms;

export function blocksOf(page: string): Block[] {
  const blocks: Block[] = [];
  let end = 0;
  for (const match of page.matchAll(FENCED)) {
    const [whole, , language = "", text = ""] = match;
    const isNext = page.slice(end, match.index).trim() === "";
    end = match.index + whole.length;
    const last = blocks.at(-1);
    if (text.startsWith("$ ")) {
      blocks.push(...typedWithOutput(text));
    } else if (language === "sh" && !text.startsWith("#!")) {
      blocks.push(...typed(text));
    } else if (
      isNext && last?.kind === "command" && ["", "txt"].includes(language)
    ) {
      last.output = text;
    } else {
      blocks.push({ kind: "text", text });
    }
  }
  return blocks;
}

function typedWithOutput(text: string): Typed[] {
  return text.split(/^\$ /m).slice(1).map((part) => {
    const [, command = "", output = ""] = /^(.*?[^\\\n])\n(.*)$/s.exec(part) ??
      [];
    return { kind: "command", text: command, output };
  });
}

/** Splits at line breaks, except within a command. */
function typed(text: string): Typed[] {
  const commands: Typed[] = [];
  let open = "";
  for (const line of text.trimEnd().split("\n")) {
    if (open === "" && (line === "" || line.startsWith("#"))) continue;
    open += line;
    if (/(\\|\||&&)$/.test(line) || isInHereDocument(open)) {
      open += "\n";
    } else {
      commands.push({ kind: "command", text: open });
      open = "";
    }
  }
  return commands;
}

/** Whether a command has begun a text with `<< END`, and has not ended it. */
function isInHereDocument(command: string): boolean {
  const [, end] = /(?<!<)<< ?'?(\w+)/.exec(command) ?? [];
  return end !== undefined && !command.split("\n").includes(end);
}

/**
 * Whether an output is what a page shows, apart from what differs each time: dates,
 * durations, keys, hashes and ports that the system has chosen. `...` in the page stands
 * for any further text.
 */
export function isShown(shown: string, output: string): boolean {
  const pattern = generalized(shown.trimEnd()).split("...").map(RegExp.escape)
    .join("[^]*");
  return new RegExp(`^${pattern}$`).test(generalized(output.trimEnd()));
}

function generalized(text: string): string {
  return text
    .replaceAll(/\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?Z/g, "DATE")
    .replaceAll(/[\w+/]{43}=/g, "KEY")
    .replaceAll(/\b[\da-f]{8,64}\b/g, "HASH")
    .replaceAll(/:[3-6]\d{4}\b/g, ":PORT")
    .replaceAll(/\b\d+(\.\d+)?m?s\b/g, "TIME")
    // Columns of times are aligned at the right.
    .replaceAll(/ +TIME/g, " TIME");
}
