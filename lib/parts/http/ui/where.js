/** The members that a query is for, written as in `-where`: `role=web dc=eu|us name=web[12]`. */

/** @typedef {import("./state.js").Member} Member */

/**
 * Converts the conditions into the fields of a query. Each expression must match a whole value.
 *
 * @param {string} text conditions with spaces between them; empty for all members
 * @param {Iterable<Pick<Member, "name" | "status" | "tags">>} members
 * @returns {{ fields: { tags: Record<string, string>, nodes?: string[] }, names: string[] }}
 * `names` has the members that it is for
 * @throws {SyntaxError} with a text for the user
 */
export function targetsOf(text, members) {
  /** @type {Map<string, string>} */
  const expressions = new Map();
  for (const condition of text.split(/\s+/).filter((each) => each !== "")) {
    const [, given, value] = /^([^=]+)=(.+)$/.exec(condition) ?? [];
    if (given === undefined || value === undefined) {
      throw new SyntaxError(`Write ${condition} as KEY=EXPRESSION`);
    }
    if (given === "status") {
      throw new SyntaxError("Choose members by name or by tag");
    }
    const isTag = given !== "name" && !given.startsWith("tag.");
    const key = isTag ? `tag.${given}` : given;
    if (expressions.has(key)) {
      throw new SyntaxError(`Give only one condition for ${given}`);
    }
    // By itself, so that `a)|(b` cannot escape from the anchors.
    new RegExp(value);
    expressions.set(key, `^(?:${value})$`);
  }
  const tests = [...expressions].map(([key, expression]) => (
    { key, pattern: new RegExp(expression) }
  ));
  const names = [...members].filter(({ name, status, tags }) => {
    const values = new Map(Object.entries(tags));
    return status !== "left" &&
      tests.every(({ key, pattern }) =>
        pattern.test(key === "name" ? name : values.get(key.slice(4)) ?? "")
      );
  }).map(({ name }) => name);
  const hasNames = expressions.delete("name");
  const tags = Object.fromEntries(
    [...expressions].map(([key, expression]) => [key.slice(4), expression]),
  );
  return { fields: { tags, ...(hasNames && { nodes: names }) }, names };
}

/**
 * The condition that selects exactly this value.
 *
 * @param {string} key
 * @param {string} value
 */
export function conditionOf(key, value) {
  const escaped = value.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")
    .replace(/\s/g, "\\s");
  return `${key}=${escaped || "^$"}`;
}
