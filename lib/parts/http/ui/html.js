/**
 * The `html` template tag of the page. Values in a template are always shown as text, never as
 * markup, and bidirectional control characters cannot reorder them.
 */

import htm from "htm";
import { Component, h } from "preact";
import { visible } from "./format.js";

/** The package's types do not declare that its default export is a function. */
const build = /** @type {Function} */ (/** @type {unknown} */ (htm));

/** @type {(strings: TemplateStringsArray, ...values: unknown[]) => import("preact").VNode} */
export const html = build.bind(element);

/**
 * Creates an element, and escapes the control characters in its text. Names and tags come from
 * other members, and cannot be trusted.
 *
 * @param {any} type
 * @param {Record<string, unknown> | null} props
 * @param {unknown[]} children
 */
function element(type, props, ...children) {
  const shown = /** @type {any[]} */ (children.map(visibleChild));
  if (typeof type !== "string" || props === null) {
    return h(type, props, ...shown);
  }
  const texts = ["title", "aria-label"].filter((name) => name in props)
    .map((name) => [name, visibleChild(props[name])]);
  return h(type, { ...props, ...Object.fromEntries(texts) }, ...shown);
}

/** @param {unknown} child */
function visibleChild(child) {
  return typeof child === "string" ? visible(child) : child;
}

/**
 * Shows the parts of an agent's sentence that are in backticks as code.
 *
 * @param {string} text
 */
export function prose(text) {
  return text.split(/`([^`]+)`/).map((part, index) =>
    index % 2 === 0 ? visible(part) : html`<code>${part}</code>`
  );
}

/**
 * Makes a component that renders again only when one of its properties has changed. The root
 * renders every second.
 *
 * @template {object} Props
 * @param {(props: Props) => import("preact").VNode} draw
 */
export function pure(draw) {
  /** @extends {Component<Props>} */
  class Pure extends Component {
    /** @param {Props} next */
    shouldComponentUpdate(next) {
      const now = /** @type {Record<string, unknown>} */ (this.props);
      return Object.entries(next).some(([name, value]) => now[name] !== value);
    }

    /** @param {Props} props */
    render(props) {
      return draw(props);
    }
  }
  return Pure;
}
