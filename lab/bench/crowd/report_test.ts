import assert from "node:assert/strict";
import { renderTable, type Sample } from "./report.ts";

const sample = (
  program: string,
  members: number,
  pauseMs: number,
  job = "ask",
): Sample => ({ program, members, job, pauseMs, cpuMs: 2_000, peakMb: 50 });

const SAMPLES = [
  sample("ours", 300, 2),
  sample("theirs", 300, 1),
  ...[30, 20, 90].map((pauseMs) => sample("ours", 3_000, pauseMs)),
  sample("theirs", 3_000, 10),
  sample("ours", 3_000, 7, "stream"),
];

Deno.test("renderTable() has a row for each job, with medians", () => {
  assert.equal(
    renderTable(SAMPLES, 3_000, ["ours", "theirs"]),
    `\
| 3000 members | pause, ours | pause, theirs | processor, ours | processor, theirs | memory, ours | memory, theirs |
| ------------ | ----------- | ------------- | --------------- | ----------------- | ------------ | -------------- |
| ask          | 30.0 ms     | 10.0 ms       | 2.00 s          | 2.00 s            | 50.0 MB      | 50.0 MB        |
| stream       | 7.00 ms     | -             | 2.00 s          | -                 | 50.0 MB      | -              |
`,
  );
});
