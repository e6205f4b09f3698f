/** A release keeps only the recordings that are new. */

import assert from "node:assert/strict";
import { tempFolder } from "../tools/folder.ts";
import { recordedPath } from "./releases.ts";
import { isRepeat } from "./repeats.ts";

Deno.test("recordedPath() falls back to the release before", () => {
  assert.match(
    recordedPath("ca671f5", "surface.json"),
    /ca671f5.surface.json$/,
  );
  assert.match(recordedPath("ca671f5", "stored"), /9984021.stored$/);
});

Deno.test("isRepeat() ignores the times and version of a stored file, but not its format", () => {
  using folder = tempFolder({
    "old/file": '{"at":1798878822652,"format":1,"serf":"0.2.1"}',
    "same/file": '{"at":1798949797831,"format":1,"serf":"0.2.2"}',
    "new/file": '{"at":1798878822652,"format":2,"serf":"0.2.1"}',
  });
  assert.ok(isRepeat("stored", folder.at("old"), folder.at("same")));
  assert.ok(!isRepeat("stored", folder.at("old"), folder.at("new")));
});

Deno.test("isRepeat() ignores the values in a conversation, but not its fields", () => {
  const printing = (printed: string) =>
    JSON.stringify([{ args: ["rtt"], sent: "", received: "", printed }]);
  using folder = tempFolder({
    old: printing('{"ms":1}'),
    same: printing('{"ms":2}'),
    new: printing('{"ms":1,"node":"a"}'),
  });
  const kind = "conversations.json";
  assert.ok(isRepeat(kind, folder.at("old"), folder.at("same")));
  assert.ok(!isRepeat(kind, folder.at("old"), folder.at("new")));
});
