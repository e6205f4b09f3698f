/**
 * Reads a body while this process can open no more files, and once more afterwards.
 *
 *     short_of_files.ts FOLDER SHA256
 */

import { FILE_METRICS } from "../../../lib/parts/pushed_files/metrics.ts";
import { Metrics } from "../../../lib/kit/metrics.ts";
import { FileStore } from "../../../lib/parts/pushed_files/store.ts";

const [folder = "", sha256 = ""] = Deno.args;
const metrics = new Metrics().of(FILE_METRICS);
const store = await FileStore.open(folder, () => true, metrics);

// Unless a program asks earlier, Deno sets up signal handling a moment after the start, and panics
// if it gets no descriptor then.
Deno.addSignalListener("SIGUSR2", () => {});

const opened: Deno.FsFile[] = [];
try {
  while (true) opened.push(Deno.openSync(folder));
} catch {
  // No more.
}
const whileShort = [await store.read(sha256), await store.openFile(sha256)];
for (const file of opened) file.close();
const afterwards = await store.read(sha256);
console.log(JSON.stringify({
  whileShort: whileShort.map((found) => found !== undefined),
  afterwards: afterwards?.length,
}));
