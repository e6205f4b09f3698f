/**
 * Records the demo as an animated picture for the README: `docs/demo.svg`.
 *
 *     deno task lab demo:picture [FILE]
 *
 * It runs `deno task demo --chaos` on a terminal that `script` of util-linux provides, until
 * one agent has been killed and is back. Each page that the demo draws is a frame. The times
 * in the picture are measured, so record it on a machine with nothing else to do.
 */

import { ROOT } from "./cluster.ts";

const COMMAND = "deno task demo --chaos";
/** The report after which the recording ends. */
const LAST_REPORT = "alive for all after";
/** How long the recording may take, ms. */
const LIMIT_MS = 180_000;
/** How long to show a frame, and the last one, s. */
const FRAME_SECONDS = 1.5;
const LAST_FRAME_SECONDS = 5;
/** The escape sequence that the demo writes before each page but the first. */
// deno-lint-ignore no-control-regex -- it is an escape sequence
const ERASE = /\x1b\[\d+A\x1b\[J/;
const CTRL_C = Uint8Array.of(3);

/** Sizes in units of the picture. */
const CHARACTER_WIDTH = 8.4;
const LINE_HEIGHT = 20;
const MARGIN = 16;

/** The text on the terminal, and how long to show it. */
interface Frame {
  readonly text: string;
  readonly seconds: number;
}

/** Runs the demo, and returns what it has written to its terminal. */
async function record(): Promise<string> {
  const child = new Deno.Command("script", {
    args: ["-qfec", `stty cols 100 rows 30; ${COMMAND}`, "/dev/null"],
    cwd: ROOT,
    env: { NO_COLOR: "1", INIT_CWD: ROOT },
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const keyboard = child.stdin.getWriter();
  const limit = setTimeout(() => keyboard.write(CTRL_C), LIMIT_MS);
  let output = "";
  const isComplete = () =>
    output.includes(LAST_REPORT) && output.endsWith("\n");
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    if (isComplete()) continue;
    output += text;
    if (isComplete()) await keyboard.write(CTRL_C);
  }
  clearTimeout(limit);
  await child.status;
  return output;
}

/**
 * The frames of a recording: its tables, without the progress of the start.
 *
 * @throws {Error} if the demo has not come to its last report
 */
export function framesOf(output: string): Frame[] {
  const pages = output.replaceAll("\r", "")
    .replaceAll(/(?<=#token=serf_ui_)\S+/g, "...").split(ERASE);
  const last = pages.findIndex((page) => page.includes(LAST_REPORT));
  // Deno may have written escape sequences of its own before this line.
  const greeting = /Starting \d+ .*/.exec(output)?.[0];
  if (greeting === undefined || last < 0) {
    throw new Error(`The demo has ended too early:\n${output}`);
  }
  return pages.slice(0, last + 1).filter((page) => page.startsWith("seen by"))
    .map((page, i, { length }) => ({
      text: `$ ${COMMAND}\n${greeting}\n\n${page.trimEnd()}`,
      seconds: i === length - 1 ? LAST_FRAME_SECONDS : FRAME_SECONDS,
    }));
}

/** Renders the picture. Each frame is a group, and one at a time is visible. */
export function renderPicture(frames: readonly Frame[]): string {
  const all = frames.map(({ text }) => text.split("\n"));
  const columns = Math.max(...all.flat().map((line) => line.length));
  const rows = Math.max(...all.map((lines) => lines.length));
  const width = Math.ceil(columns * CHARACTER_WIDTH + 2 * MARGIN);
  const height = rows * LINE_HEIGHT + 2 * MARGIN;
  const total = frames.reduce((sum, { seconds }) => sum + seconds, 0);
  let start = 0;
  const groups = frames.map(({ seconds }, i) => {
    const from = (100 * start / total).toFixed(2);
    start += seconds;
    const to = (100 * start / total).toFixed(2);
    const keys = `@keyframes f${i} { 0% { opacity: ${i === 0 ? 1 : 0} } ` +
      `${from}% { opacity: 1 } ${to}% { opacity: 0 } 100% { opacity: 0 } }`;
    const lines = (all[i] ?? []).map((line, row) =>
      `<text x="${MARGIN}" y="${MARGIN + (row + 0.7) * LINE_HEIGHT}">` +
      `${escapeXml(line)}</text>`
    );
    // Without animation the last frame is visible.
    const last = i === frames.length - 1 ? 1 : 0;
    return {
      style: `${keys}\n.f${i} { opacity: ${last}; ` +
        `animation: f${i} ${total}s step-end infinite }`,
      group: `<g class="f${i}">\n${lines.join("\n")}\n</g>`,
    };
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" role="img">`,
    "<title>Five agents find each other, one is killed and comes back</title>",
    "<style>",
    "text { font: 14px ui-monospace, Menlo, Consolas, monospace; fill: #e6edf3; white-space: pre }",
    ...groups.map(({ style }) => style),
    "</style>",
    `<rect width="${width}" height="${height}" rx="8" fill="#0d1117"/>`,
    ...groups.map(({ group }) => group),
    "</svg>\n",
  ].join("\n");
}

function escapeXml(line: string): string {
  return line.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}

if (import.meta.main) {
  const [path = `${ROOT}/docs/demo.svg`] = Deno.args;
  Deno.writeTextFileSync(path, renderPicture(framesOf(await record())));
}
