import assert from "node:assert/strict";
import { framesOf, renderPicture } from "../../demo/picture.ts";

Deno.test("renderPicture() shows each frame in its time, the last one where nothing moves", () => {
  const picture = renderPicture([
    { text: "$ serf\nn1  alive", seconds: 1 },
    { text: "a < b & c\nn1  failed", seconds: 3 },
  ]);
  assert.match(picture, /^<svg [^>]*>/);
  assert.match(picture, /<\/svg>\n$/);
  assert.match(
    picture,
    /f0 \{ 0% \{ opacity: 1 \} 0.00% .* 25.00% \{ opacity: 0/,
  );
  assert.match(picture, /f1 \{ 0% \{ opacity: 0 \} 25.00% .* 100.00% \{/);
  assert.match(picture, /\.f0 \{ opacity: 0;/);
  assert.match(picture, /\.f1 \{ opacity: 1;/);
  assert.match(picture, />n1 {2}alive</);
  assert.match(picture, /a &lt; b &amp; c/);
  assert.equal(picture.match(/<g /g)?.length, 2);
});

Deno.test("framesOf() keeps the tables that the demo has drawn, up to the agent's return", () => {
  const pages = [
    "Task demo\n\x1b[0G\x1b[2KStarting 2 agents\n\n0 of 2 agents are up\n",
    "2 of 2 agents are up\n",
    "seen by\nn2 killed\n",
    "seen by\nn2 alive for all after 1 s\n",
    "seen by\nn2 killed again\n",
  ].map((page) => page.replaceAll("\n", "\r\n"));
  const head = "$ deno task demo --chaos\nStarting 2 agents\n\nseen by\n";
  assert.deepEqual(
    framesOf(pages.join("\x1b[2A\x1b[J")).map(({ text }) => text),
    [`${head}n2 killed`, `${head}n2 alive for all after 1 s`],
  );
  assert.throws(() => framesOf("An agent did not start"), /too early/);
});
