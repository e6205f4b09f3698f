/** The errors of a flush. `test/stored/flushes_test.ts` tests where files are flushed. */

import assert from "node:assert/strict";
import { flush } from "../../lib/disk/flush.ts";

Deno.test("flush() fails if content may be lost, but not if flushes are unsupported", async () => {
  const failWith = (code: string): Promise<void> =>
    flush({ sync: () => Promise.reject(Object.assign(new Error(), { code })) });
  for (const code of ["EINVAL", "ENOTSUP"]) await failWith(code);
  for (const code of ["EIO", "ENOSPC"]) {
    await assert.rejects(failWith(code), { code });
  }
});
