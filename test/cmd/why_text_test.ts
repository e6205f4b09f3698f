import assert from "node:assert/strict";
import { whyText } from "../../cmd/why.ts";

Deno.test("whyText() shows the newest 10 lines of the timeline, and counts the earlier ones", () => {
  const timeline = Array.from({ length: 12 }, (_, index) => ({
    ago_ms: (12 - index) * 1_000,
    last_ago_ms: (12 - index) * 1_000,
    fact: "refused",
    witnesses: ["a"],
    count: 1,
    text: `observation ${index}`,
  }));
  const text = whyText(
    {
      node: "b",
      cause: "crashed",
      certain: true,
      verdict: "b has crashed",
      advice: "Start it.",
      blamed: ["b"],
      witnesses: ["a"],
      timeline,
    },
    { all: true },
  );
  assert.match(text, /^ {2}\(2 earlier lines with -format=json\)$/m);
  assert.deepEqual(
    text.match(/observation \d+/g),
    timeline.slice(2).map((line) => line.text),
  );
});
