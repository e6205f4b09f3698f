/** Self-extracting files for other systems, which need Deno from npm. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { denoFor } from "../../build/download_deno.ts";
import { buildSelfExtracting } from "../../build/self_extracting.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { lacksRegistry } from "../tools/fetched.ts";
import { until } from "../tools/until.ts";
import { run } from "../tools/run.ts";
import { lacks } from "../tools/programs.ts";
import { unpackedIn, Workshop } from "./workshop.ts";

/** Where Debian has the C library for programs that qemu runs. */
const ARM_ROOT = "/usr/aarch64-linux-gnu";

let shop: Workshop;
Deno.test.beforeAll(async () => {
  shop = await Workshop.open();
});
Deno.test.afterAll(() => shop[Symbol.dispose]());

/** Builds a file with the program of this machine's executable. */
async function build(target: string): Promise<string> {
  const cache = shop.place();
  await shop.run(["version"], { env: { SERF_CACHE_DIR: cache } });
  const folder = shop.folder();
  for (const { name } of Deno.readDirSync(unpackedIn(cache))) {
    if (!name.endsWith(".js")) continue;
    Deno.copyFileSync(join(unpackedIn(cache), name), join(folder, name));
  }
  const output = join(shop.folder(), "serf.cmd");
  await buildSelfExtracting({
    program: join(folder, "start.js"),
    output,
    target,
    runtime: await denoFor(target),
  });
  return output;
}

async function kindOf(path: string): Promise<string> {
  return (await run(["file", "--brief", path])).stdout;
}

Deno.test({
  name: "the file for Windows is a batch file with an archive",
  ignore: lacks("file", "unzip") || await lacksRegistry(),
  fn: async () => {
    const path = await build("windows-x64");
    const [head = ""] = new TextDecoder("latin1")
      .decode(Deno.readFileSync(path)).split("PK\x03\x04", 1);
    assert.match(head, /^@echo off\r\nrem serf .* for windows on x64,/);
    assert.doesNotMatch(head, /@[A-Z]+@|[^\r]\n/, "places, ends of lines");
    assert.match(
      head,
      /serf\.exe" run .* --allow-read "--preload=%serf_directory%\\all\.js" "%serf_directory%\\start\.js" %\*/,
    );
    const folder = shop.folder();
    // It warns of the script before the archive.
    await run(["unzip", "-q", path, "-d", folder]);
    assert.match(await kindOf(join(folder, "serf.exe")), /^PE32\+ .*x86-64/);
    assert.ok(Deno.statSync(join(folder, "start.js")).isFile);
  },
});

Deno.test({
  name: "the file for Linux on ARM runs an agent (wants qemu)",
  ignore: lacks("file", "qemu-aarch64-static", "libgcc-arm64") ||
    await lacksRegistry(),
  fn: async () => {
    const path = await build("linux-arm64");
    // The script tries `env` without a command, then starts the agent with it: here, in qemu.
    const programs = shop.folder();
    Deno.writeTextFileSync(
      join(programs, "env"),
      `#!/bin/sh\nshift\n[ $# = 0 ] || ` +
        `exec qemu-aarch64-static -L ${ARM_ROOT} "$@"\n`,
      { mode: 0o755 },
    );
    const cache = shop.place();
    const env = { PATH: `${programs}:/usr/bin:/bin`, SERF_CACHE_DIR: cache };
    const [gossip, rpc] = [freeAddress().text, freeAddress().text];
    const agent = shop.start(
      ["agent", "-node=arm", `-bind=${gossip}`, `-rpc-addr=${rpc}`],
      { env },
      path,
    );
    const output = agent.output();
    const ask = (command: string) =>
      shop.run([command, `-rpc-addr=${rpc}`], {
        env: { SERF_CACHE_DIR: shop.place() },
      });
    await until(
      "the member",
      async () => /^arm .*alive/.test((await ask("members")).stdout),
    );
    assert.match(await kindOf(join(unpackedIn(cache), "serf")), /aarch64/);
    assert.equal((await ask("leave")).code, 0);
    assert.equal((await output).code, 0);
  },
});
