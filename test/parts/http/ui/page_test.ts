/** Checks of the dashboard's files that need no browser. */

import assert from "node:assert/strict";
import { FILES } from "../../../../lib/parts/http/ui/files.ts";
import { FakeTarget } from "../../../tools/fake_agent.ts";
import { servePort } from "../../../tools/http_port.ts";

const ROOT = new URL("../../../../", import.meta.url);

Deno.test("the types of the dashboard's scripts are right", async () => {
  const { compilerOptions, imports, nodeModulesDir, unstable } = JSON.parse(
    await Deno.readTextFile(new URL("deno.json", ROOT)),
  );
  const folder = await Deno.makeTempDir();
  const config = `${folder}/deno.json`;
  try {
    // With the versions that are here already, the registry need not answer.
    await Deno.copyFile(new URL("deno.lock", ROOT), `${folder}/deno.lock`);
    await Deno.writeTextFile(
      config,
      JSON.stringify({
        nodeModulesDir,
        unstable,
        // Deno would ask the registry about each other package. These two came with `FILES`.
        imports: { htm: imports.htm, preact: imports.preact },
        compilerOptions: {
          ...compilerOptions,
          checkJs: true,
          // A browser has none of the types of Node.js, which may not be cached.
          types: [],
          lib: ["dom", "dom.iterable", "dom.asynciterable", "esnext"],
          // In JavaScript this would take a comment for each method.
          noImplicitOverride: false,
        },
      }),
    );
    const { success, stderr } = await new Deno.Command(Deno.execPath(), {
      args: [
        ...["check", "--quiet", `--config=${config}`],
        "lib/parts/http/ui/app.js",
      ],
      cwd: ROOT,
      env: { NO_COLOR: "1" },
    }).output();
    assert.ok(success, new TextDecoder().decode(stderr));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("the dashboard is complete and loads nothing from elsewhere", () => {
  const wanted = [...FILES].flatMap(([name, text]) =>
    [...text.matchAll(
      name.endsWith(".html")
        ? /\b(?:src|href)="([^"]*)"/g
        : /^(?:import|export)\b[^;"]*\bfrom "([^"]*)"/gm,
    )].map(([, path = ""]) => path)
  ).filter((path) => path !== "data:,");
  assert.ok(wanted.length > 20);
  for (const path of wanted) {
    assert.ok(FILES.has(path.replace("./", "")), `${path} is not there`);
  }
});

Deno.test("/ui/ has the dashboard, with a policy for browsers", async () => {
  await using port = await servePort(new FakeTarget({}));
  const answer = await fetch(`${port.url}/ui`);
  assert.equal(answer.url, `${port.url}/ui/`);
  // A proxy may have the port below a path of its own.
  const moved = await fetch(`${port.url}/ui`, { redirect: "manual" });
  assert.equal(moved.headers.get("Location"), "ui/");
  await moved.body?.cancel();
  const root = await fetch(port.url);
  assert.equal(root.url, `${port.url}/ui/`);
  await root.body?.cancel();
  assert.match(await answer.text(), /<script type="module" src="app.js">/);
  assert.match(
    answer.headers.get("Content-Security-Policy") ?? "",
    /^default-src 'none'; script-src 'self';/,
  );
  const script = await fetch(`${port.url}/ui/html.js`);
  assert.match(await script.text(), / from "\.\/preact\.js";/);
  const missing = await fetch(`${port.url}/ui/..%2Fapi.ts`);
  assert.equal(missing.status, 404);
  await missing.text();
});
