import assert from "node:assert/strict";
import { openBrowser, PLAYWRIGHT } from "./browser.ts";
import { lacksPackages } from "./fetched.ts";
import { lacks } from "./programs.ts";
import { WAIT_TIMEOUT_MS } from "./until.ts";

const PAGE = `<!DOCTYPE html><link rel="icon" href="data:,">
<p>Disconnected</p>
<script>
  fetch("/hangs");
  console.error("a logged error");
  throw new Error("an uncaught error");
</script>
<script src="/missing.js"></script>`;

Deno.test(
  "a failed wait says what the page showed, its errors and its open requests",
  {
    ignore: lacks("chromium") || await lacksPackages(PLAYWRIGHT),
  },
  async () => {
    const end = Promise.withResolvers<void>();
    await using server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      async ({ url }) => {
        if (url.endsWith("/hangs")) await end.promise;
        return url.endsWith("/")
          ? new Response(PAGE, { headers: { "content-type": "text/html" } })
          : new Response("", { status: 404 });
      },
    );
    using _answer = { [Symbol.dispose]: end.resolve };
    await using browser = await openBrowser();
    const page = await (await browser.newContext()).newPage();
    page.setDefaultTimeout(WAIT_TIMEOUT_MS);
    await page.goto(`http://127.0.0.1:${server.addr.port}/`);
    const wait = page.locator("p").getByText("Live").waitFor({ timeout: 1 });
    const message = await wait.then(() => "", ({ message }) => message);
    for (
      const expected of [
        /^locator.waitFor: Timeout/,
        /The page http:\S+ shows:\n {2}Disconnected\nIts errors:/,
        /\n {2}a logged error\n/,
        /\n {2}Error: an uncaught error\n/,
        /status of 404/,
        /Its open requests:\n.*\/hangs/,
      ]
    ) assert.match(message, expected);
  },
);
