/** The state of the live screen, and how polls and keys change it. All functions are pure. */

import type { ClusterOverview, MemberRow } from "./cluster.ts";
import { isCharacter, type Key } from "./keys.ts";

/** A page of text that replaces the list of members. */
export type Page =
  | { readonly kind: "problems"; readonly top: number }
  | {
    readonly kind: "why";
    readonly top: number;
    readonly name: string;
    /** Absent until the agent has answered. */
    readonly text?: string;
  };

export interface Model {
  readonly cluster: ClusterOverview;
  readonly filter: string;
  /** Whether characters go into the filter. */
  readonly isTyping: boolean;
  /**
   * The name of the selected member. Until the user moves, it is absent and the first row is
   * selected, so that an unattended screen always shows the most severe states.
   */
  readonly selected: string | undefined;
  /** The index of the first row in the window. */
  readonly top: number;
  readonly page: Page | undefined;
  readonly hasQuit: boolean;
}

/** The part of the screen that scrolls. */
export interface Viewport {
  /** How many lines it shows at a time. */
  readonly height: number;
  /** How many lines there are. */
  readonly length: number;
}

const FILTER_LENGTH_MAX = 200;
const ALIASES: Readonly<Record<string, Key>> = {
  k: "up",
  j: "down",
  g: "home",
  G: "end",
};

export function initialModel(cluster: ClusterOverview): Model {
  return {
    cluster,
    filter: "",
    isTyping: false,
    selected: undefined,
    top: 0,
    page: undefined,
    hasQuit: false,
  };
}

/** The rows in which each word of the filter occurs, in any case. `a!=b` excludes the tag `a=b`. */
export function listedRows({ cluster, filter }: Model): readonly MemberRow[] {
  const words = filter.toLowerCase().match(/\S+/g);
  if (words === null) return cluster.rows;
  return cluster.rows.filter(({ name, address, state, tags }) => {
    const text = [name, address, state, ...tags].join("\n").toLowerCase();
    return words.every((word) =>
      word.includes("!=")
        ? !tags.some((tag) => tag.toLowerCase() === word.replace("!=", "="))
        : text.includes(word)
    );
  });
}

/** The index of the selected row among `listedRows`. */
export function selectedIndex(model: Model): number {
  const index = listedRows(model).findIndex(({ name }) =>
    name === model.selected
  );
  return Math.max(0, index);
}

/**
 * Applies a new poll. If the selected member is no longer listed, the row in its place is selected.
 */
export function withCluster(model: Model, cluster: ClusterOverview): Model {
  const next = { ...model, cluster };
  const rows = listedRows(next);
  const { selected } = model;
  if (selected === undefined || rows.some(({ name }) => name === selected)) {
    return next;
  }
  const replacement = rows[selectedIndex(model)] ?? rows.at(-1);
  return { ...next, selected: replacement?.name };
}

/** Applies the `why` response, unless the user has left that member's page. */
export function withExplanation(
  model: Model,
  name: string,
  text: string,
): Model {
  const { page } = model;
  const isOpen = page?.kind === "why" && page.name === name;
  return isOpen ? { ...model, page: { ...page, text } } : model;
}

/** Scrolls as little as is needed to fill the viewport and to show the selected row. */
export function scrolled(model: Model, { height, length }: Viewport): Model {
  const { page } = model;
  const topMax = length - height;
  if (page !== undefined) {
    return { ...model, page: { ...page, top: clamp(page.top, 0, topMax) } };
  }
  const index = selectedIndex(model);
  const top = clamp(model.top, index - height + 1, index);
  return { ...model, top: clamp(top, 0, topMax) };
}

export function withKey(model: Model, key: Key, viewport: Viewport): Model {
  if (key === "ctrl-c") return { ...model, hasQuit: true };
  const typed = model.isTyping ? withTyped(model, key) : undefined;
  if (typed !== undefined) return typed;
  const step = stepOf(ALIASES[key] ?? key, viewport);
  if (step !== undefined) return scrolled(moved(model, step), viewport);
  if (model.page !== undefined) {
    const closes = key === "escape" || key === "q";
    return closes ? { ...model, page: undefined } : model;
  }
  switch (key) {
    case "q":
      return { ...model, hasQuit: true };
    case "/":
      return { ...model, isTyping: true };
    case "escape":
      return { ...model, filter: "" };
    case "p":
      return { ...model, page: { kind: "problems", top: 0 } };
    case "enter": {
      const name = listedRows(model)[selectedIndex(model)]?.name;
      if (name === undefined) return model;
      return { ...model, selected: name, page: { kind: "why", name, top: 0 } };
    }
    default:
      return model;
  }
}

/** @returns `undefined` if the key does not edit the filter */
function withTyped(model: Model, key: Key): Model | undefined {
  const chars = [...model.filter];
  const edited = (filter: string): Model => (
    { ...model, filter, selected: undefined }
  );
  switch (key) {
    case "enter":
      return { ...model, isTyping: false };
    case "escape":
      return { ...model, isTyping: false, filter: "" };
    case "backspace":
      return edited(chars.slice(0, -1).join(""));
    case "ctrl-u":
      return edited("");
    default:
      if (!isCharacter(key)) return undefined;
      return edited([...chars, key].slice(0, FILTER_LENGTH_MAX).join(""));
  }
}

/** How many lines a key moves down; `undefined` if it does not move. */
function stepOf(key: Key, { height, length }: Viewport): number | undefined {
  const steps: Readonly<Record<Key, number>> = {
    "up": -1,
    "down": 1,
    "page-up": -height,
    "page-down": height,
    "home": -length,
    "end": length,
  };
  return steps[key];
}

function moved(model: Model, step: number): Model {
  const { page } = model;
  if (page !== undefined) {
    return { ...model, page: { ...page, top: page.top + step } };
  }
  const rows = listedRows(model);
  const index = clamp(selectedIndex(model) + step, 0, rows.length - 1);
  return { ...model, selected: rows[index]?.name };
}

/** The minimum wins if it exceeds the maximum. */
function clamp(value: number, min: number, max: number): number {
  return Math.max(min, Math.min(value, max));
}
