/** Measures and fits text in the columns of a terminal. The text must have no control characters. */

const ASCII = /^[ -~]*$/;
const ZERO_WIDTH = /[\p{Mn}\p{Me}\p{Cf}\u1160-\u11ff]/u;
/** Emoji, and the main blocks of East Asian wide and fullwidth characters. */
const DOUBLE_WIDTH =
  /[\p{Emoji_Presentation}\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6\u{20000}-\u{3fffd}]/u;
const CUT_MARK = "...";

export function widthOf(text: string): number {
  if (ASCII.test(text)) return text.length;
  let width = 0;
  for (const char of text) {
    if (!ZERO_WIDTH.test(char)) width += DOUBLE_WIDTH.test(char) ? 2 : 1;
  }
  return width;
}

/** Truncates a string that is too wide, and marks the cut with dots. */
export function fit(text: string, columns: number): string {
  if (widthOf(text) <= columns) return text;
  const mark = columns > CUT_MARK.length ? CUT_MARK : "";
  return startOf(text, columns - mark.length) + mark;
}

/** Truncates or pads a string to exactly this width. */
export function pad(text: string, columns: number): string {
  const cut = fit(text, columns);
  return cut + " ".repeat(Math.max(0, columns - widthOf(cut)));
}

/** Breaks a line at spaces, or within a word that is too long. Further lines are indented. */
export function wrap(line: string, columns: number): string[] {
  const lines: string[] = [];
  let [indent, rest] = ["", line];
  while (indent.length + widthOf(rest) > columns && rest !== "") {
    // A line takes at least one character, however narrow the window is.
    const start = startOf(rest, Math.max(2, columns - indent.length));
    const space = rest.lastIndexOf(" ", start.length);
    const end = space > rest.search(/\S/) ? space : start.length;
    lines.push(indent + rest.slice(0, end));
    [indent, rest] = ["  ", rest.slice(end).trimStart()];
  }
  return rest === "" && lines.length > 0 ? lines : [...lines, indent + rest];
}

function startOf(text: string, columns: number): string {
  let [start, width] = ["", 0];
  for (const char of text) {
    width += widthOf(char);
    if (width > columns) break;
    start += char;
  }
  return start;
}
