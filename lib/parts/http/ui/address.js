/**
 * Keeps the user's selection in the URL fragment, so that a link restores it:
 *
 *     /ui/#role=web&filter=eu&member=web2&hide=left
 */

/** @typedef {Pick<import("./state.js").State, "role" | "filter" | "selected" | "hidden">} Choice */

/**
 * @param {string} hash with or without "#"
 * @returns {Choice}
 */
export function choiceOf(hash) {
  const fields = new URLSearchParams(hash.replace(/^#/, ""));
  return {
    role: fields.get("role") ?? undefined,
    filter: fields.get("filter") ?? "",
    selected: fields.get("member") ?? undefined,
    hidden: new Set(fields.getAll("hide")),
  };
}

/**
 * @param {Choice} choice
 * @returns {string} empty if nothing is chosen
 */
export function hashOf({ role, filter, selected, hidden }) {
  const fields = new URLSearchParams();
  if (role !== undefined) fields.set("role", role);
  if (filter !== "") fields.set("filter", filter);
  if (selected !== undefined) fields.set("member", selected);
  for (const kind of hidden) fields.append("hide", kind);
  return fields.size === 0 ? "" : `#${fields}`;
}
