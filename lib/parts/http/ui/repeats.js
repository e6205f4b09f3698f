/**
 * Keeps one press from counting twice. The first press may have changed what is under the pointer or
 * has the focus, so this concerns all buttons, not only those that send.
 */

/** Ignores the second click of a double click on a button, and the repeats of a held key. */
export function ignoreRepeats() {
  addEventListener("click", (event) => {
    const target = /** @type {Element} */ (event.target);
    // A double click on a member's name selects it as text. A toggle counts each click.
    const button = target.closest("button:not(th *, [aria-pressed])");
    if (event.detail < 2 || !button) return;
    event.preventDefault();
    event.stopPropagation();
  }, { capture: true });
  addEventListener("keydown", (event) => {
    const isText = event.target instanceof HTMLTextAreaElement;
    if (!event.repeat || event.key !== "Enter" || isText) return;
    event.preventDefault();
    event.stopPropagation();
  }, { capture: true });
}
