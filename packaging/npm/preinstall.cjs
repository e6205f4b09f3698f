/**
 * Runs before npm makes the command `serf` after the first line of the file with that name.
 * Windows cannot start the shell script, so a program for Node takes its place there.
 *
 * Who installs the package for the whole machine wants the command, so Deno comes at once: a
 * service could not write it into the package.
 */

const { copyFileSync, existsSync } = require("node:fs");
const { env, platform } = require("node:process");
const { bringDeno } = require("./bring_deno.cjs");

// A checkout stays as it is.
if (!existsSync(".git")) {
  if (platform === "win32") {
    copyFileSync("packaging/npm/windows.mjs", "packaging/npm/serf");
  }
  if (env.npm_config_global === "true") bringDeno();
}
