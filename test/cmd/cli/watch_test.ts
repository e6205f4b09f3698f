import assert from "node:assert/strict";
import { watch } from "../../../cmd/cli/watch.ts";
import { until } from "../../tools/until.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";

/** Watches a text that changes, and says how it ended. */
function watching(format: string, texts: string[], isTerminal = false) {
  const terminal = new FakeTerminal();
  terminal.isTerminal = isTerminal;
  let looks = 0;
  const ended = watch({ terminal, values: { format } }, () => {
    looks++;
    const text = texts.length > 1 ? texts.shift() : texts[0];
    return Promise.resolve({ text: `${text}\n`, json: text ?? "" });
  }, 1);
  return { terminal, ended, looks: () => looks };
}

Deno.test("watch() prints only changes, until interrupted", async () => {
  const { terminal, ended, looks } = watching("text", ["a", "a", "b"]);
  await until("it looks", () => looks() > 5);
  terminal.interrupt();
  assert.equal(await ended, 0);
  assert.equal(terminal.stdout, "a\n\nb\n");
  assert.equal(terminal.isListening, false);
});

Deno.test("watch() replaces the old text on a terminal, but no JSON document", async () => {
  for (
    const [format, texts, shown] of [
      ["text", ["a", "b"], "\x1b[H\x1b[2Ja\n\x1b[H\x1b[2Jb\n"],
      ["json", ["1", "2"], '"1"\n"2"\n'],
    ] as const
  ) {
    const { terminal, ended, looks } = watching(format, [...texts], true);
    await until("it looks", () => looks() > 2);
    terminal.interrupt();
    await ended;
    assert.equal(terminal.stdout, shown);
  }
});

Deno.test("watch() ends when a look fails", async () => {
  const terminal = new FakeTerminal();
  await assert.rejects(
    watch(
      { terminal, values: { format: "text" } },
      () => Promise.reject(new Error("client closed")),
    ),
    /client closed/,
  );
  assert.equal(terminal.isListening, false);
});
