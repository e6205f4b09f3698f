/** The icons for statuses and events. They differ in shape, not only in colour. */

import { html } from "./html.js";
import { rankOf, severityOf } from "./states.js";

const HALF = html`
  <circle r="3.75" class="hollow" />
  <path d="M0-4.5a4.5 4.5 0 0 1 0 9z" />
`;

const TRIANGLE = html`<path d="M0-4.5l4.5 8.5h-9z" />`;

/** The shape of a member's state, unless `SHAPES` has one for it. */
const SEVERITY_SHAPES = {
  broken: TRIANGLE,
  notice: html`<path d="M0-4l4 7.5h-8z" class="hollow" />`,
  idle: HALF,
  healthy: html`<circle r="4.5" />`,
};

/**
 * Shapes in a square of 12 units around the origin.
 *
 * @type {Readonly<Record<string, unknown>>}
 */
const SHAPES = {
  unreachable: html`
    <circle r="3.75" class="hollow" />
    <path d="M-4 4l8-8" class="line" />
  `,
  warn: TRIANGLE,
  note: HALF,
  left: html`<circle r="3.75" class="hollow" />`,
  failed: html`<path d="M-4-4l8 8M4-4l-8 8" class="line" />`,
  joined: html`<circle r="4.5" />`,
  updated: html`<path d="M-3.5-1.5h7M-3.5 1.5h7" class="line" />`,
  event: html`<path d="M0-5l5 5-5 5-5-5z" />`,
  query: html`<path d="M0-4.2l4.2 4.2-4.2 4.2-4.2-4.2z" class="hollow" />`,
  rollout: html`<path d="M-3.5-4.5l8 4.5-8 4.5z" />`,
  gap: html`<path d="M-4 0h2M2 0h2" class="line" />`,
  ok: html`<path d="M-4 .5l2.7 2.7L4-3" class="line" />`,
  missing: html`<path d="M-4-4l8 8M4-4l-8 8" class="line" />`,
};

/** The icon for each level of a summary. */
export const LEVEL_MARKS = {
  ok: "alive",
  note: "note",
  warn: "warn",
  fail: "failed",
  unknown: "gap",
};

/**
 * A shape as an SVG group, for use within a drawing.
 *
 * @param {{ kind: string }} props
 */
export function Shape({ kind }) {
  const severity = rankOf(kind) < 0 ? undefined : severityOf(kind);
  const shape = SHAPES[kind] ?? (severity && SEVERITY_SHAPES[severity]);
  return html`<g class=${`shape ${kind} ${severity ?? ""}`}>${shape}</g>`;
}

/**
 * An icon within text. Screen readers skip it, because the text beside it says the same.
 *
 * @param {{ kind: string }} props
 */
export function Mark({ kind }) {
  return html`
    <svg class="mark" viewBox="-6 -6 12 12" aria-hidden="true">
      <${Shape} kind=${kind} />
    </svg>
  `;
}
