/**
 * Makes the package when npm asks for it: for `npm pack`, and for an installation from
 * the address of a git repository. Runs on Node, since Deno may not be there yet.
 *
 * npm prepares a repository by running `npm install` in a clone of it, and then asks for
 * the package. So the first question needs no answer. It does harm, though, if the user
 * runs `npm install -g`: the inner command takes that setting over. It moves away the
 * folder that npm is filling, and puts a link to the clone in its place, which is removed
 * in the end. This puts the folder back.
 *
 * `npm install` shows why a build fails, but npx shows nothing at all. There the package gets
 * the reason in place of the program, and the command prints it.
 */

import { execSync } from "node:child_process";
import {
  lstatSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  renameSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import process from "node:process";
import pinned from "./deno/package.json" with { type: "json" };

/** Without `--no-global`, npx would install Deno where it does not find it. */
const BUILD =
  `npx -y --no-global deno@${pinned.dependencies.deno} run --quiet -A build/npm.ts`;

const { env, platform } = process;
const clone = process.cwd();
// npm sets the first variable for the inner command, and the second one for any.
if (env._PACOTE_NO_PREPARE_ && env.INIT_CWD === clone) restoreFolder();
else if (env.npm_command !== "exec") execSync(BUILD, { stdio: "inherit" });
else buildForNpx();

function buildForNpx() {
  try {
    execSync(BUILD, { stdio: "pipe", env: { ...env, NO_COLOR: "1" } });
  } catch ({ stderr }) {
    mkdirSync("dist/npm", { recursive: true });
    writeFileSync("dist/npm/failure.txt", stderr);
  }
}

function restoreFolder() {
  const folder = join(
    env.npm_config_global_prefix,
    platform === "win32" ? "" : "lib",
    "node_modules",
    env.npm_package_name,
  );
  if (!isLinkToClone(folder)) return;
  unlinkSync(folder);
  const moved = readdirSync(dirname(folder))
    .find((name) => name.startsWith(`.${basename(folder)}-`));
  if (moved === undefined) mkdirSync(folder);
  else renameSync(join(dirname(folder), moved), folder);
}

function isLinkToClone(path) {
  const found = lstatSync(path, { throwIfNoEntry: false });
  return found?.isSymbolicLink() && realpathSync(path) === realpathSync(clone);
}
