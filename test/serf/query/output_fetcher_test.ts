import assert from "node:assert/strict";
import { OutputFetcher } from "../../../lib/serf/query/output_fetcher.ts";
import { RESULT_CHUNK_BYTES } from "../../../lib/wire/query_results.ts";
import { Parts } from "../../tools/serf/parts.ts";

Deno.test("OutputFetcher holds 64 MiB at most, and has room again once a fetch is closed", () => {
  const fetcher = new OutputFetcher(new Parts().core);
  const openHalf = () =>
    fetcher.open({
      bytes: 32 * 1024 * 1024,
      first: new Uint8Array(RESULT_CHUNK_BYTES),
      firstMs: 1,
      request() {},
      onComplete() {},
    });
  const first = openHalf();
  assert.ok(first !== undefined && openHalf() !== undefined);
  assert.ok(openHalf() === undefined, "full");
  fetcher.close(first);
  assert.ok(openHalf() !== undefined, "room for one");
  assert.ok(openHalf() === undefined, "full again");
});
