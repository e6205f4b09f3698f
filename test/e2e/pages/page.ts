/**
 * Reads the code blocks of a page: what a reader types, what should then appear, and
 * what belongs into a file.
 *
 * Commands are in blocks marked `sh`, or follow a `$`. Their output follows them: up to
 * the next `$`, or in a block without a language that comes directly after theirs.
 *
 * A page for several machines says in bold where the next blocks belong: **On web1 and web2**,
 * or **on every machine**.
 */

export type Block = (Typed | Text) & {
  /** The host names that the page has named last; `undefined` for every machine. */
  readonly machines: readonly string[] | undefined;
};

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

const PLACE = /\*\*on\s+([^*]+)\*\*/gi;

export function blocksOf(page: string): Block[] {
  const blocks: Block[] = [];
  let end = 0;
  for (const match of page.matchAll(FENCED)) {
    const [whole, , language = "", text = ""] = match;
    const isNext = page.slice(end, match.index).trim() === "";
    end = match.index + whole.length;
    const machines = machinesAfter(page.slice(0, match.index));
    const add = (found: readonly (Typed | Text)[]): void => {
      blocks.push(...found.map((block) => ({ ...block, machines })));
    };
    const last = blocks.at(-1);
    if (text.startsWith("$ ")) {
      add(typedWithOutput(text));
    } else if (language === "sh" && !text.startsWith("#!")) {
      add(typed(text));
    } else if (
      isNext && last?.kind === "command" && ["", "txt"].includes(language)
    ) {
      last.output = text;
    } else {
      add([{ kind: "text", text }]);
    }
  }
  return blocks;
}

/** Returns the machines at which a reader is after this text, or `undefined` for all. */
function machinesAfter(text: string): string[] | undefined {
  const [, place] = [...text.matchAll(PLACE)].at(-1) ?? [];
  if (place === undefined || /^every\s+machine$/.test(place)) return undefined;
  return place.split(/\s+and\s+/);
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
    if (
      /(\\|\||&&)$/.test(line) || isInHereDocument(open) || isInFunction(open)
    ) {
      open += "\n";
    } else {
      commands.push({ kind: "command", text: open });
      open = "";
    }
  }
  return commands;
}

/** Whether a command has begun the definition of a shell function, and has not ended it. */
function isInFunction(command: string): boolean {
  return /^\w+\(\) \{$/.test(command.split("\n")[0] ?? "") &&
    !command.endsWith("\n}");
}

/** Whether a command has begun a text with `<< END`, and has not ended it. */
function isInHereDocument(command: string): boolean {
  const [, end] = /(?<!<)<< ?'?(\w+)/.exec(command) ?? [];
  return end !== undefined && !command.split("\n").includes(end);
}

/**
 * Whether an output is what a page shows, apart from what differs each time: dates,
 * durations, keys, hashes, ports that the system has chosen, and whether a rollout has had to wait
 * for a check. `...` in the page stands for any further text.
 */
export function isShown(shown: string, output: string): boolean {
  const pattern = generalized(shown.trimEnd()).split("...").map(RegExp.escape)
    .join("[^]*");
  return new RegExp(`^${pattern}$`).test(generalized(output.trimEnd()));
}

function generalized(text: string): string {
  return text
    .replaceAll(/^ {2}\S+ (is not healthy|has not settled) yet: .*\n/gm, "")
    .replaceAll(/\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?Z/g, "DATE")
    .replaceAll(/[\w+/]{43}=/g, "KEY")
    .replaceAll(/\b[\da-f]{8,64}\b/g, "HASH")
    .replaceAll(/:[3-6]\d{4}\b/g, ":PORT")
    .replaceAll(/\b\d+(\.\d+)?m?s\b/g, "TIME")
    // JSON has the unit of a duration in the name of its field.
    .replaceAll(/("(?:\w+_ms|ms|seconds)": )[\d.]+/g, "$1TIME")
    .replaceAll(/[ \r]+(?=\n|$)/g, "")
    // Columns of times are aligned at the right.
    .replaceAll(/ +TIME/g, " TIME");
}
