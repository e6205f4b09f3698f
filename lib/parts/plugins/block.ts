/**
 * A block of lines of ours in a file that others keep, such as haproxy.cfg.
 *
 *     backend web
 *         # BEGIN serf web
 *         server n1 10.0.0.1:80
 *         # END serf web
 *         balance leastconn
 *
 * People may move the block. Everything outside stays as it is, byte for byte.
 */

export interface Block {
  /** Tells the blocks of a file apart; one line. */
  readonly name: string;
  /** Without indentation and line ends. */
  readonly lines: readonly string[];
  /** All other lines of the file. */
  readonly others: readonly string[];
  /** The index of the other line that follows the block; `undefined` if there is no block yet. */
  readonly at: number | undefined;
  /** That of a new block is the one of the line that follows it, or four blanks. */
  readonly indentation?: string;
}

export function readBlock(text: string, name: string): Block {
  const others = text.split("\n");
  const find = (mark: string, from = 0) =>
    others.findIndex((line, i) =>
      i >= from && line.trim() === `# ${mark} serf ${name}`
    );
  const at = find("BEGIN");
  if (at === -1) return { name, lines: [], others, at: undefined };
  const end = find("END", at);
  const [first = "", ...lines] = others.splice(at, Math.max(1, end + 1 - at));
  const indentation = indentationOf(first);
  lines.pop();
  return {
    name,
    others,
    at,
    indentation,
    lines: lines.map((line) => line.trim()),
  };
}

/** @param at the index of the other line that is to follow the block */
export function writeBlock(
  { name, others, indentation }: Block,
  at: number,
  lines: readonly string[],
): string {
  // In YAML, all keys of a mapping need the same indentation.
  const indent = indentation ?? (indentationOf(others[at] ?? "") || "    ");
  const block = [`# BEGIN serf ${name}`, ...lines, `# END serf ${name}`];
  return others.toSpliced(at, 0, ...block.map((line) => indent + line))
    .join("\n");
}

function indentationOf(line: string): string {
  return /^[ \t]+(?=\S)/.exec(line)?.[0] ?? "";
}
