/** The page about HTTP is complete. `test/e2e/pages` runs its commands. */

import assert from "node:assert/strict";
import { FakeTarget } from "../../tools/fake_agent.ts";
import { servePort } from "../../tools/http_port.ts";

const PAGE = Deno.readTextFileSync(
  new URL("../../../docs/reference/http.md", import.meta.url),
);
/** The curl commands of the page, in order. */
const COMMANDS = [...PAGE.matchAll(/^curl .*$/gm)].map(([command]) => command);

Deno.test("docs/reference/http.md has a command for every endpoint", async () => {
  const shown = COMMANDS.map((command) => {
    const path = /127\.0\.0\.1:7380([^?' ]*)/.exec(command)?.[1];
    const method = /-X (\w+)/.exec(command)?.[1] ??
      (command.includes("--json") ? "POST" : "GET");
    return `${method} ${path}`;
  });
  await using port = await servePort(new FakeTarget());
  const { paths } = await (await fetch(`${port.url}/openapi.json`)).json();
  const missing: string[] = [];
  for (const [path, operations] of Object.entries<object>(paths)) {
    // Browsers read the dashboard, and Consul's clients know their paths.
    if (
      path === "/" || path.startsWith("/ui") ||
      JSON.stringify(operations).includes("Consul")
    ) {
      continue;
    }
    for (const method of Object.keys(operations)) {
      const form = `${method.toUpperCase()} ${path}`;
      const pattern = new RegExp(`^${form.replaceAll(/\{\w+\}/g, "[^/]+")}$`);
      if (!shown.some((each) => pattern.test(each))) missing.push(form);
    }
  }
  assert.deepEqual(missing, []);
});
