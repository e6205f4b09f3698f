#!/usr/bin/env node
/**
 * The command on Windows, see `preinstall.cjs`. Windows cannot replace a process by another
 * program, so Node waits for the end of Deno.
 */

import { spawn } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { bringDeno } from "./bring_deno.cjs";

const PROGRAM = join(import.meta.dirname, "../../dist/npm/program");
const DENO = join(import.meta.dirname, "../../build/deno/node_modules");

function fail(reason) {
  console.error(`serf: ${reason}`);
  process.exit(1);
}

function findDeno() {
  const name = `@deno/win32-${process.arch}`;
  const path = join(DENO, name, "deno.exe");
  if (existsSync(path)) return path;
  console.error("serf: fetching Deno, which the command runs on");
  try {
    bringDeno(`--os=win32 --cpu=${process.arch}`);
    return path;
  } catch ({ message }) {
    return fail(`${name} is missing: ${message}`);
  }
}

const failure = join(PROGRAM, "../failure.txt");
if (existsSync(failure)) {
  console.error(readFileSync(failure, "utf8"));
  // Otherwise the next call would find the package there, and not build it.
  const own = join(import.meta.dirname, "../..");
  if (own.includes("_npx")) rmSync(own, { recursive: true });
  fail("the program could not be built. The reason is above");
}
if (!existsSync(PROGRAM)) {
  fail(
    "there is only the source, because npm ran no scripts. " +
      "Install it with --ignore-scripts=false",
  );
}
const { flags, engine, agentEngine, variables } = JSON.parse(
  readFileSync(join(PROGRAM, "start.json"), "utf8"),
);
const args = process.argv.slice(2);
const isAgent = args[0] === "agent";

// Deno must not see the user's variables. The program passes them on to its child processes.
const env = { ...process.env, SERF_LAUNCHER: "npm", SERF_PROGRAM: "serf" };
for (const name of variables) {
  if (env[name] !== undefined) env[`SERF_KEPT_${name}`] = env[name];
  delete env[name];
}
env.DENO_DISABLE_NODE_SHIM = env.DENO_NO_UPDATE_CHECK = "1";
const cache = join(env.LOCALAPPDATA ?? tmpdir(), "serf", "npm");
// Compiled code depends on the flags.
env.DENO_DIR = isAgent ? join(cache, "agent") : cache;

// Ctrl-C reaches both processes, and the program decides what it means.
for (const signal of ["SIGINT", "SIGBREAK", "SIGHUP"]) {
  process.on(signal, () => {});
}
spawn(findDeno(), [
  ...["run", "--quiet"],
  isAgent ? agentEngine : engine,
  `--preload=${join(PROGRAM, "all.js")}`,
  ...[...flags, join(PROGRAM, "start.js"), ...args],
], { env, stdio: "inherit" })
  .on("error", ({ message }) => fail(message))
  .on("exit", (code) => process.exit(code ?? 1));
