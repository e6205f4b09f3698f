import assert from "node:assert/strict";
import {
  blockBegunBy,
  readBlock,
  writeBlock,
} from "../../../../lib/parts/plugins/files/block.ts";

/** Writes a block after the line "web". */
function write(text: string, ...lines: string[]): string {
  const block = readBlock(text, "x");
  return writeBlock(block, block.at ?? block.others.indexOf("web") + 1, lines);
}

Deno.test("writeBlock() keeps all other lines, byte for byte", () => {
  assert.equal(
    write("web", "1"),
    "web\n    # BEGIN serf x\n    1\n    # END serf x",
  );
  // The indentation is that of the neighbour, and a block may be moved.
  const text = "a\r\nweb\n\tb \n\n";
  const first = write(text, "1", "2");
  assert.equal(
    first,
    "a\r\nweb\n\t# BEGIN serf x\n\t1\n\t2\n\t# END serf x\n\tb \n\n",
  );
  assert.equal(write(first, "1", "2"), first);
  const moved = "# BEGIN serf xy\n  # BEGIN serf x\n1\n  # END serf x\nweb\n";
  assert.equal(
    write(moved),
    "# BEGIN serf xy\n  # BEGIN serf x\n  # END serf x\nweb\n",
  );
});

Deno.test("readBlock() separates a block from the rest", () => {
  assert.equal(readBlock("a\nb", "x").at, undefined);
  assert.deepEqual(readBlock(write("a\nweb\n b", "1", "2"), "x"), {
    name: "x",
    lines: ["1", "2"],
    others: ["a", "web", " b"],
    at: 2,
    indentation: " ",
  });
});

Deno.test("a new block is indented like the next setting, not like a comment or an empty line", () => {
  const block = readBlock("pool:\n\n# note\n  listen: x\n", "pool");
  assert.match(writeBlock(block, 1, ["servers:"]), /^ {2}servers:$/m);
});

Deno.test("blockBegunBy() returns the name in a BEGIN marker", () => {
  const rows: [line: string, name: string | undefined][] = [
    ["# BEGIN serf web", "web"],
    ["\t# BEGIN serf eu:web-1.a_b\r", "eu:web-1.a_b"],
    ["# END serf web", undefined],
    ["## BEGIN serf web", undefined],
    ["# BEGIN serf writes below", undefined],
  ];
  for (const [line, name] of rows) assert.equal(blockBegunBy(line), name, line);
});
