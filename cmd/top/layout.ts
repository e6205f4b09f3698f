/**
 * Lays out the live screen. All functions are pure.
 *
 *     lb: 1 failed, 1 drained, 2 alive
 *     0.0 events/s, 0.0 queries/s, 0 messages waiting, network good
 *     Needs attention
 *     WARN  web: 1 of 3 gets traffic; web3 has failed, web1 is drained
 *
 *       NAME  STATE    ROUND TRIP  ADDRESS        TAGS
 *     > web3  failed               10.0.0.3:7946  role=web port=80
 *       web1  drained      0.4 ms  10.0.0.1:7946  role=web drain=yes port=80
 *
 *     q quit  j/k move  / filter  Enter why  p problems                 1-4 of 4
 */

import type { TerminalSize } from "../cli/terminal.ts";
import {
  type ClusterOverview,
  type HealthFinding,
  type MemberRow,
  plainText,
} from "./cluster.ts";
import {
  listedRows,
  type Model,
  type Page,
  scrolled,
  selectedIndex,
  type Viewport,
} from "./model.ts";
import type { Picture } from "./screen.ts";
import { fit, pad, widthOf, wrap } from "../cli/width.ts";

/** Everything besides the model that decides what the screen shows. */
export interface Display extends TerminalSize {
  /** The maximum number of members to show at a time. */
  readonly rowsMax: number;
  readonly hasKeys: boolean;
  /** The time since the agent's last response. */
  readonly silentMs: number;
}

/** After this time without an answer, the screen says that it is out of date. */
const STALE_MS = 8_000;
/** The share of the window's rows that findings may take, and of its columns that names may take. */
const FINDINGS_SHARE = 1 / 4;
const NAME_SHARE = 1 / 2;

export function viewportOf(model: Model, display: Display): Viewport {
  const { page, cluster } = model;
  const free = heightOf(display) - headOf(model, display).length - 1;
  return page === undefined
    ? {
      // One line has the titles of the columns.
      height: Math.min(Math.max(1, free - 1), display.rowsMax),
      length: listedRows(model).length,
    }
    : {
      height: Math.max(1, free),
      length: pageLines(page, cluster, display).length,
    };
}

export function pictureOf(unscrolled: Model, display: Display): Picture {
  const viewport = viewportOf(unscrolled, display);
  const model = scrolled(unscrolled, viewport);
  const { page, cluster } = model;
  const top = page?.top ?? model.top;
  const end = Math.min(top + viewport.height, viewport.length);
  const head = headOf(model, display);
  const hasSelection = display.hasKeys && page === undefined && end > top;
  const selected = hasSelection ? selectedIndex(model) - top : undefined;
  const body = page === undefined
    ? tableLines(cluster, listedRows(model).slice(top, end), selected, display)
    : pageLines(page, cluster, display).slice(top, end);
  if (viewport.length === 0) body.push("  No member matches.");
  const position = end > top ? `${top + 1}-${end} of ${viewport.length}` : "";
  const above = [...head, ...body];
  // If the window has too few rows, the first lines are dropped.
  const excess = Math.max(0, above.length + 1 - heightOf(display));
  const gap = Math.max(0, heightOf(display) - above.length - 1);
  const lines = [
    ...above.slice(excess),
    ...Array<string>(gap).fill(""),
    footerOf(model, position, display),
  ];
  return {
    lines: lines.map((line) => fit(plainText(line), widthIn(display))),
    ...(selected !== undefined &&
      { highlighted: head.length + 1 + selected - excess }),
  };
}

/** The last column stays empty: there, erasing the rest of a line would erase a character. */
function widthIn({ columns }: Display): number {
  return columns - 1;
}

/**
 * Without keyboard input, the picture stays on the screen after exit, so the last row is left for
 * the prompt.
 */
function heightOf({ rows, hasKeys }: Display): number {
  return hasKeys ? rows : rows - 1;
}

function headOf({ cluster, page }: Model, display: Display): string[] {
  const { counts, activity, healthText, findings } = cluster;
  const seconds = Math.floor(display.silentMs / 1_000);
  const isStale = display.silentMs >= STALE_MS;
  const status = isStale
    ? [`The agent has not answered for ${seconds} s, so this is out of date`]
    : [];
  const first = wrap(plainText(counts), widthIn(display)).slice(0, 2);
  if (page !== undefined) return [...first, ...status, ""];
  if (!isStale && healthText !== undefined) status.push(healthText);
  const linesMax = Math.max(1, Math.floor(display.rows * FINDINGS_SHARE));
  return [
    ...first,
    activity,
    ...status,
    ...findingLines(findings, linesMax, display),
    "",
  ];
}

function findingLines(
  all: readonly HealthFinding[],
  linesMax: number,
  display: Display,
): string[] {
  const findings = all.filter(({ isConsequence }) => !isConsequence);
  if (findings.length <= linesMax) {
    const lines = findings.map(findingText);
    const wrapped = lines.flatMap((line) =>
      wrap(plainText(line), widthIn(display))
    );
    return wrapped.length <= linesMax ? wrapped : lines;
  }
  const hidden = findings.slice(linesMax - 1);
  const isAllWell = hidden.every(({ level }) => level === "ok");
  return [
    ...findings.slice(0, linesMax - 1).map(findingText),
    isAllWell
      ? findingText({ level: "ok", text: `${hidden.length} more roles` })
      : `... and ${hidden.length} more`,
  ];
}

function findingText({ level, text }: HealthFinding): string {
  return `${(level === "ok" ? level : level.toUpperCase()).padEnd(4)}  ${text}`;
}

/** The widths of the columns depend on all members, so that scrolling does not shift them. */
function tableLines(
  { rows: all }: ClusterOverview,
  shown: readonly MemberRow[],
  selected: number | undefined,
  display: Display,
): string[] {
  const titles: MemberRow = {
    name: "NAME",
    state: "STATE",
    roundTrip: "ROUND TRIP",
    address: "ADDRESS",
    tags: ["TAGS"],
  };
  const widest = (cell: "name" | "state" | "address"): number =>
    all.reduce(
      (width, row) => Math.max(width, widthOf(plainText(row[cell]))),
      titles[cell].length,
    );
  const nameWidth = Math.min(
    widest("name"),
    Math.floor(display.columns * NAME_SHARE),
  );
  const [stateWidth, addressWidth] = [widest("state"), widest("address")];
  return [titles, ...shown].map((row, i) => {
    const cells = [
      pad(plainText(row.name), nameWidth),
      pad(plainText(row.state), stateWidth),
      row.roundTrip.padStart(titles.roundTrip.length),
      pad(row.address, addressWidth),
      row.tags.join(" "),
    ].join("  ").trimEnd();
    return i - 1 === selected
      ? pad(plainText(`> ${cells}`), widthIn(display))
      : `  ${cells}`;
  });
}

function pageLines(
  page: Page,
  cluster: ClusterOverview,
  display: Display,
): string[] {
  const lines = page.kind === "why"
    ? [
      ...memberLines(page.name, cluster),
      "",
      ...(page.text ?? "Asking the agent...").trimEnd().split("\n"),
    ]
    : [
      cluster.healthText ?? "This agent does not report problems.",
      ...cluster.findings.map(findingText),
    ];
  return lines.flatMap((line) => wrap(plainText(line), widthIn(display)));
}

function memberLines(name: string, { rows }: ClusterOverview): string[] {
  const row = rows.find((each) => each.name === name);
  if (row === undefined) return [`${name} is no longer a member`];
  const tags = row.tags.length > 0 ? [`Tags: ${row.tags.join(" ")}`] : [];
  return [`${name}  ${row.state}  ${row.address}`, ...tags];
}

function footerOf(model: Model, position: string, display: Display): string {
  const keys = display.hasKeys ? keysText(model) : "Ctrl-C quit";
  const gap = widthIn(display) - widthOf(plainText(keys)) - position.length;
  return gap >= 2 ? keys + " ".repeat(gap) + position : keys;
}

function keysText({ page, isTyping, filter }: Model): string {
  if (page !== undefined) return "Esc back  j/k scroll  Ctrl-C quit";
  if (isTyping) return `/${filter}_  Enter done  Esc clear`;
  return filter === ""
    ? "q quit  j/k move  / filter  Enter why  p problems"
    : `/${filter}  Esc clear  q quit  j/k move  Enter why  p problems`;
}
