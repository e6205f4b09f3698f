/**
 * The embedded node on Node and Bun: the same tests as on Deno, as JavaScript.
 *
 * The tests of the clients (`rpc_client`, `twins`) start an agent in their
 * own process, which is possible on Deno alone.
 * `test/packaging/npm_library_test.ts` has the clients.
 *
 * The runtimes get no polyfill and no other global, so the library has only what a user's has.
 */

import assert from "node:assert/strict";
import { writeScripts } from "../../build/library.ts";
import { PortSource } from "../tools/e2e/ports.ts";
import { tempFolder } from "../tools/folder.ts";
import { ROOT, run } from "../tools/run.ts";
import {
  copyPackages,
  DENO_NAMES,
  HAS_RUN_TIMES,
  pathOf,
  RUN_TIMES,
  withDenoNames,
} from "./run_times.ts";

const RUNNER = "test/platform/runner.ts";
/** Those in a line share a process. */
const TESTS = [
  ["checked_calls", "member_selection", "responders"],
  ["error_code", "serf_node_options", "serf_node_snapshot", "subscription"],
  ["serf_node"],
  ["serf_node_events"],
].map((names) => names.map((name) => `test/api/${name}_test.ts`));

/** Node cannot bind at once, so the ports come from here. */
const PORTS = `
  let port = Number(process.env.FIRST_PORT);
  export function freeAddress(host = "127.0.0.1") {
    const text = (host.includes(":") ? \`[\${host}]\` : host) + ":" + port;
    return { host, port: port++, text };
  }`;
/** So many ports belong to whoever takes one of `PortSource`. */
const PORTS_MAX = 90;

/** Workers of Node's `cluster`, which share the ports that they listen on unless told otherwise. */
const CLUSTER = `
  import cluster from "node:cluster";
  import process from "node:process";
  import { SerfNode } from "./lib/api/serf_node.js";
  if (cluster.isPrimary) {
    const addresses = new Set();
    for (const name of ["a", "b"]) {
      const worker = cluster.fork({ NAME: name });
      worker.on("exit", () => process.exit(1));
      worker.on("message", (address) => {
        if (addresses.add(address).size === 2) process.exit();
      });
    }
  } else {
    const bind = "127.0.0.1:0";
    const node = await SerfNode.start({ name: process.env.NAME, bind });
    process.send(node.address);
  }`;

/** Runs tests in a directory that has them as JavaScript, with the library. */
async function runTests(
  program: string,
  folder: string,
  tests: readonly string[],
): Promise<void> {
  using ports = new PortSource();
  const { port } = ports.take("127.0.0.1");
  assert.ok(port % 100 < 100 - PORTS_MAX, "too few ports are left");
  const scripts = [RUNNER, ...tests].map((path) =>
    `${folder}/${path.replace(/ts$/, "js")}`
  );
  const { code, stderr, stdout } = await run([program, ...scripts], {
    env: { FIRST_PORT: String(port + 1), NO_COLOR: "1" },
  });
  assert.equal(code, 0, `${tests}: ${stderr}`);
  assert.match(stdout, /^[1-9]\d* passed, 0/m);
}

Deno.test({
  name: "an embedded node does the same on Node and Bun",
  ignore: !HAS_RUN_TIMES,
  async fn(t) {
    using folder = tempFolder({
      "package.json": JSON.stringify({
        type: "module",
        imports: { "#platform": "./lib/platform/node.js" },
      }),
      "cluster.js": CLUSTER,
    });
    const { path } = folder;
    const scripts = writeScripts(ROOT, [RUNNER, ...TESTS.flat()], path);
    const names = DENO_NAMES.replace(/ts$/, "js");
    for (const script of scripts) {
      if (!script.startsWith("test/") || script === names) continue;
      folder.write(
        script,
        withDenoNames(folder.read(script), folder.at(names)),
      );
    }
    folder.write("test/tools/e2e/ports.js", PORTS);
    copyPackages(path);
    for (const name of RUN_TIMES) {
      const program = await pathOf(name);
      await t.step(name, async () => {
        await Promise.all(TESTS.map((each) => runTests(program, path, each)));
      });
    }
    await t.step(
      "each process of Node's cluster has its own ports",
      async () => {
        const program = [await pathOf("Node 26.0"), folder.at("cluster.js")];
        const { code, stderr } = await run(program);
        assert.equal(code, 0, stderr);
      },
    );
  },
});
