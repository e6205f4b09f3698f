/** The query parameters that select members, and how they open a view of those members. */

import type { LiveView, ViewSource } from "../../views/published.ts";
import { Problem } from "./problem.ts";
import { type FieldValues, optional, record, text } from "../../kit/schema.ts";

/** The parameters, to be spread into the `query` of an endpoint. */
export const SELECTION = {
  status: optional(
    text(
      "Expression for the whole status, such as `alive` or `alive|failed`. A literal | stands in a URL as %7C",
    ),
  ),
  name: optional(text("Expression for the whole name, such as `web-.*`")),
  role: optional(text("Expression for the tag `role`; short for tag.role")),
  tag: optional(
    record(
      text("Expression (RE2)"),
      "Expression for the whole value of the tag NAME, such as tag.dc=east",
    ),
  ),
};

/**
 * Opens the view of the selected members. The caller must close it.
 *
 * @throws {Problem} 400 if an expression is malformed or too large
 */
export async function openView(
  views: ViewSource,
  { status, name, role, tag }: FieldValues<typeof SELECTION>,
): Promise<LiveView> {
  const tags = new Map(Object.entries(tag ?? {}));
  if (role !== undefined) tags.set("role", role);
  try {
    return await views.open({
      ...(status !== undefined && { status }),
      ...(name !== undefined && { name }),
      ...(tags.size > 0 && { tags }),
    });
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new Problem(400, error.message, { cause: error });
  }
}
