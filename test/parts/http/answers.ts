/** What clients see of an answer. */

import assert from "node:assert/strict";

/** The status and the detail of a problem document. */
export async function problemOf(answer: Response): Promise<string> {
  assert.equal(
    answer.headers.get("Content-Type"),
    "application/problem+json",
  );
  const { status, detail } = await answer.json();
  assert.equal(status, answer.status);
  return `${status} ${detail}`;
}
