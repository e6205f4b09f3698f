/**
 * Writes down what a release offers, so that tests can see whether later versions still do:
 * `deno task released COMMIT` makes `test/released/COMMIT/` with `surface.json`,
 * `conversations.json`, `errors.json`, and the programs of its manual in `manual.json`.
 *
 * The program of that commit runs from a checkout of its own, which is removed afterwards.
 */

const FOLDER = import.meta.dirname ?? "";
const [commit, ...rest] = Deno.args;
if (commit === undefined || rest.length > 0) {
  console.error("Usage: deno task released COMMIT");
  Deno.exit(2);
}

async function git(...args: readonly string[]): Promise<string> {
  const { success, stdout } = await new Deno.Command("git", {
    args: ["-C", FOLDER, ...args],
    stderr: "inherit",
  }).output();
  if (!success) Deno.exit(1);
  return new TextDecoder().decode(stdout).trim();
}

const name = await git("rev-parse", "--short=7", `${commit}^{commit}`);
const root = Deno.makeTempDirSync({ prefix: "serf_released_" });
await git("worktree", "add", "--quiet", "--detach", root, name);
try {
  const program = `${Deno.execPath()} run -A --config ${root}/deno.json`;
  Deno.env.set("SERF_UNDER_TEST", `${program} ${root}/main.ts`);
  // These modules read the variable when they are loaded.
  const { surfaceOf } = await import("./surface.ts");
  const { recordConversations } = await import("./conversations.ts");
  const { errorsOf } = await import("./errors.ts");
  const { programsOfManual } = await import("./manual.ts");
  const files = {
    "surface.json": await surfaceOf(root),
    "conversations.json": await recordConversations(),
    "errors.json": await errorsOf(root),
    "manual.json": programsOfManual(root),
  };
  Deno.mkdirSync(`${FOLDER}/${name}`, { recursive: true });
  for (const [file, content] of Object.entries(files)) {
    const path = `${FOLDER}/${name}/${file}`;
    Deno.writeTextFileSync(path, `${JSON.stringify(content, null, 2)}\n`);
    console.info(path);
  }
} finally {
  await git("worktree", "remove", "--force", root);
}
