import assert from "node:assert/strict";

Deno.test("MemoryFreer.free() returns memory that lies below memory in use", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  const module = new URL("../../lib/agent/free_memory.ts", import.meta.url);
  const program = `
    import { openMemoryFreer } from "${module}";
    const used = () => Deno.memoryUsage().rss;
    const { free } = openMemoryFreer();
    // Each is small enough for the heap of the C library.
    let buffers = Array.from(
      { length: 1_000 },
      () => new Uint8Array(65_536).fill(1),
    );
    buffers = buffers.filter((_, i) => i % 100 === 99);
    const before = used();
    setInterval(() => {
      gc();
      free();
      if (used() < before - 2 ** 25) Deno.exit(10 - buffers.length);
    }, 50);
  `;
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--v8-flags=--expose-gc", program],
    stderr: "inherit",
    signal: AbortSignal.timeout(60_000),
  }).output();
  assert.ok(success);
});
