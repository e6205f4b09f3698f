import assert from "node:assert/strict";
import { visible } from "../../../../lib/parts/http/ui/format.js";
import { messagesOf } from "../../../../lib/parts/http/ui/stream.js";
import { visibleText } from "../../../../lib/kit/visible.ts";

/** An answer in chunks of so many bytes. */
function answerOf(text: string, size: number): Response {
  const bytes = new TextEncoder().encode(text);
  const chunks = Array.from(
    { length: Math.ceil(bytes.length / size) },
    (_, i) => bytes.slice(i * size, (i + 1) * size),
  );
  return new Response(ReadableStream.from(chunks));
}

Deno.test("messagesOf() reads messages however they are split", async () => {
  const text = ": hello\n\n" +
    'id: a-1\nevent: put\ndata: {"name":\ndata: "nö"}\n\n' +
    "retry: 10\n\n" +
    "data: [1]\n\n" +
    "event: cut\ndata: 1";
  for (const size of [1, 7, 1_000]) {
    const messages = await Array.fromAsync(messagesOf(answerOf(text, size)));
    assert.deepEqual(messages, [
      { event: "put", id: "a-1", data: { name: "nö" } },
      { event: "message", id: undefined, data: [1] },
    ]);
  }
});

Deno.test("visible() changes the same characters as the log does", () => {
  assert.equal(visible("a\u202eb\x1b"), "a\\u202eb\\x1b");
  for (let code = 0; code < 0x3000; code++) {
    const text = `a${String.fromCharCode(code)}b`;
    assert.equal(visible(text) === text, visibleText(text) === text, `${code}`);
  }
});
