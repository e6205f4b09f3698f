/**
 * Is loaded into a measured agent before its own code. On SIGWINCH, it collects all garbage, and
 * prints the size of the heap with its buffers. It needs V8's flag `--expose-gc`.
 */

declare function gc(): void;

Deno.addSignalListener("SIGWINCH", () => {
  gc();
  // Buffers and the entries of weak tables are freed only after a first collection.
  setTimeout(() => {
    gc();
    const { heapUsed, external } = Deno.memoryUsage();
    console.log(`heap bytes: ${heapUsed + external}`);
  });
});
