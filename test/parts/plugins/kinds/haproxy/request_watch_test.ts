import assert from "node:assert/strict";
import {
  type RequestWatch,
  watchAfter,
} from "../../../../../lib/parts/plugins/kinds/haproxy/request_watch.ts";

/** Each reading is `SECONDS:COUNTER:RESULT`. */
const CASES = {
  "needs two seconds without a request": "0:5:unknown 1.9:5:unknown 2:5:idle",
  "leaves two seconds for a reload": "0:5:unknown 0.2:6:unknown 2:6:busy",
  "finds a request after the first two seconds":
    "0:5:unknown 2:5:idle 3:6:busy",
  "serves slow polls, however long": "0:5:unknown 9:5:idle 18:5:idle 27:6:busy",
  "tells a second command of a request, and then measures anew":
    "0:5:unknown 2:6:busy 3:6:busy 4.1:9:unknown 6.2:9:idle",
  "measures anew after a pause": "0:5:unknown 2:5:idle 13:9:unknown 15:9:idle",
  "measures anew after a reload":
    "0:5:unknown 1:0:unknown 2:0:unknown 3:1:busy",
};

for (const [name, readings] of Object.entries(CASES)) {
  Deno.test(`watchAfter() ${name}`, () => {
    let watch: RequestWatch | undefined;
    for (const reading of readings.split(" ")) {
      const [seconds, total, result] = reading.split(":");
      watch = watchAfter(watch, Number(total), Number(seconds) * 1_000);
      assert.equal(watch.is, result, reading);
    }
  });
}
