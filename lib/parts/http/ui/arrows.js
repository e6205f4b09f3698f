/**
 * Keyboard navigation in long lists (a roving tabindex). A list is a single stop for the Tab key,
 * and the arrow keys move the focus within it.
 */

/** @type {Readonly<Record<string, (at: number, last: number) => number>>} */
const MOVES = {
  ArrowDown: (at, last) => Math.min(at + 1, last),
  ArrowUp: (at) => Math.max(at - 1, 0),
  Home: () => 0,
  End: (_at, last) => last,
};

/**
 * Handles `keydown` in a list.
 *
 * @param {KeyboardEvent} event
 */
export function moveFocus(event) {
  const list = /** @type {HTMLElement} */ (event.currentTarget);
  const items = /** @type {HTMLElement[]} */ ([
    ...list.querySelectorAll("[tabindex]"),
  ]);
  const at = items.indexOf(/** @type {HTMLElement} */ (event.target));
  const next = MOVES[event.key]?.(at, items.length - 1);
  if (at < 0 || next === undefined) return;
  event.preventDefault();
  items[next]?.focus();
}
