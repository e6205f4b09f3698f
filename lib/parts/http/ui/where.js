/**
 * Conditions on members, written as after `-where`: `role=web dc!=eu name=web[12]`. The agent reads
 * and applies them, so that they mean the same as everywhere else.
 */

/** A word, which may be in quotes as a whole or after its `=`. Phones type curly quotes. */
const WORD = /([^\s="'“‘]*=)?["'“‘](.*?)["'”’](?!\S)|\S+/g;

/** @param {string} text such as `role=web dc="New York"` */
export function wordsOf(text) {
  return [...text.matchAll(WORD)].map(([word, key = "", quoted]) =>
    quoted === undefined ? word : key + quoted
  );
}

/**
 * The request for the names of the members that fulfil all conditions.
 *
 * @param {readonly string[]} conditions
 * @param {boolean} left whether members that have left count too
 */
export function targetsPath(conditions, left) {
  const fields = conditions.map((each) => ["conditions", each]);
  return `v1/queries/targets?${new URLSearchParams([...fields, [
    "left",
    `${left}`,
  ]])}`;
}

/**
 * The condition that selects exactly this value.
 *
 * @param {string} key
 * @param {string} value
 */
export function conditionOf(key, value) {
  const escaped = value.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")
    .replace(/[\s"'“‘]/g, (char) => `\\x{${char.charCodeAt(0).toString(16)}}`);
  return `${key}=${escaped || "^$"}`;
}
