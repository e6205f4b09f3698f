/**
 * The members that a query is for, written as in `-where`: `role=web dc!=eu name=web[12]`. The
 * agent checks and applies the conditions, so that they mean the same as everywhere else.
 */

/**
 * Converts the conditions into the `where` field of a query.
 *
 * @param {string} text conditions with spaces between them; empty for all members
 * @returns {Record<string, string>} its keys also serve as parameters of `/v1/queries/targets`
 * @throws {SyntaxError} with a message for the user
 */
export function whereOf(text) {
  /** @type {Map<string, string>} */
  const where = new Map();
  for (const condition of text.split(/\s+/).filter((each) => each !== "")) {
    const [, given, expression] = /^([^=]+)=(.*)$/.exec(condition) ?? [];
    if (given === undefined || expression === undefined) {
      throw new SyntaxError(`Write ${condition} as KEY=EXPRESSION`);
    }
    const isComplete = /^((name|status)!?$|tag\.)/.test(given);
    const key = isComplete ? given : `tag.${given}`;
    if (where.has(key)) {
      throw new SyntaxError(`Give only one condition with ${given}=`);
    }
    where.set(key, expression);
  }
  return Object.fromEntries(where);
}

/**
 * The condition that selects exactly this value.
 *
 * @param {string} key
 * @param {string} value
 */
export function conditionOf(key, value) {
  const escaped = value.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")
    .replace(/\s/g, (space) => `\\x{${space.charCodeAt(0).toString(16)}}`);
  return `${key}=${escaped || "^$"}`;
}
