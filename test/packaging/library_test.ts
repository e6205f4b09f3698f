/**
 * The library as its users have it: from the packed file, on Node, Bun and Deno.
 *
 * The programs are those of its page and of `demo/library`, today and in the last release. Most
 * run as three processes that form a cluster, and must do what their description says.
 */

import { checkPrograms, readRecorded } from "../released/releases.ts";
import { type ManualPrograms, programsOfManual } from "../released/manual.ts";
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { ModuleKind, ScriptTarget } from "typescript/async";
import config from "../../deno.json" with { type: "json" };
import manifest from "../../package.json" with { type: "json" };
import { writeLibrary } from "../../build/library.ts";
import { NODE_TYPES } from "../../build/typescript.ts";
import { SerfNode } from "../../lib/mod.ts";
import { Cluster } from "../tools/e2e/harness.ts";
import { Process } from "../tools/process.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import {
  evalWithPackage,
  lacksPackages,
  lacksRegistry,
} from "../tools/fetched.ts";
import { typeErrorsOnNode } from "../tools/type_errors.ts";
import { until } from "../tools/until.ts";
import {
  copyPackages,
  HAS_RUN_TIMES,
  pathOf,
  RUN_TIMES,
} from "../platform/run_times.ts";
import { ROOT, run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";
import { endProcess } from "../tools/process_tree.ts";
import { serf } from "./tools.ts";

const DENO = [Deno.execPath(), "run", "-A", "--unstable-net", "--cached-only"];
/** Reads the packed file. */
const CHECKER = ["npm:publint@0.3.25", "--strict"];
/** The oldest version that the manual promises. TypeScript 7 always reads `exports`. */
const OLDEST_TYPESCRIPT = "typescript@5.7.3";
const PROGRAMS = programsOfManual(ROOT);
const HOURS_AGO = new Date(Date.now() - 7_200_000);

/**
 * Packs what `npm pack` would, but for the program.
 *
 * @returns the path of the file
 */
async function pack(folder: string): Promise<string> {
  const entries = Object.values(config.exports).map((path) => path.slice(2));
  writeLibrary(ROOT, entries, join(folder, "dist/npm"));
  for (const path of ["package.json", "packaging/npm"]) {
    Deno.mkdirSync(dirname(join(folder, path)), { recursive: true });
    await run(["cp", "-r", join(ROOT, path), join(folder, path)]);
  }
  const { code, stdout, stderr } = await run(
    ["npm", "pack", "--ignore-scripts", "--silent"],
    { cwd: folder },
  );
  assert.equal(code, 0, stderr);
  return join(folder, stdout.trim());
}

/** Makes a project that has the package and these programs. */
async function makeProject(
  folder: string,
  packed: string,
  programs: ManualPrograms = {},
): Promise<void> {
  copyPackages(folder);
  const place = join(folder, "node_modules", manifest.name);
  Deno.mkdirSync(place, { recursive: true });
  const { code, stderr } = await run(
    ["tar", "-xzf", packed, "-C", place, "--strip-components=1"],
  );
  assert.equal(code, 0, stderr);
  Deno.writeTextFileSync(join(folder, "package.json"), '{"type":"module"}');
  for (const [name, text] of Object.entries(programs)) {
    Deno.writeTextFileSync(join(folder, name), text);
  }
}

/** What an editor underlines in the programs, and in the declarations of the package. */
function errorsIn(folder: string): Promise<string[]> {
  const entries = join(folder, "entries.ts");
  const names = Object.keys(config.exports).map((entry) => entry.slice(1));
  Deno.writeTextFileSync(
    entries,
    names.map((name) => `import "${manifest.name}${name}";\n`).join(""),
  );
  const files = Object.keys(SCENARIOS).map((name) => join(folder, name));
  return typeErrorsOnNode([entries, ...files], {
    allowJs: true,
    checkJs: true,
    strict: false,
    target: ScriptTarget.ES2022,
    module: ModuleKind.NodeNext,
    lib: ["lib.esnext.d.ts", "lib.dom.d.ts"],
  }, (path) => path.startsWith(folder));
}

/** The declarations that `OLDEST_TYPESCRIPT` finds for an import, without reading `exports`. */
async function typesForCommonJs(name: string, from: string): Promise<string> {
  const path = await evalWithPackage(
    OLDEST_TYPESCRIPT,
    `import ts from "npm:${OLDEST_TYPESCRIPT}";
     const options = { moduleResolution: ts.ModuleResolutionKind.Node10 };
     const found = ts.resolveModuleName(...${
       JSON.stringify([name, from])
     }, options, ts.sys);
     console.log(found.resolvedModule?.resolvedFileName);`,
  );
  return path.trim();
}

/** A program of the page that runs. */
class Instance {
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #ended: Promise<unknown>;
  output = "";

  constructor(command: readonly string[], cwd: string) {
    const [program = "", ...args] = command;
    this.#child = new Deno.Command(program, {
      args,
      cwd,
      env: { NO_COLOR: "1" },
      stdin: "piped",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    this.#input = this.#child.stdin.getWriter();
    this.#ended = Promise.all([
      this.#read(this.#child.stdout),
      this.#read(this.#child.stderr),
    ]);
  }

  async #read(stream: ReadableStream<Uint8Array>): Promise<void> {
    for await (const text of stream.pipeThrough(new TextDecoderStream())) {
      this.output += text;
    }
  }

  type(line: string): Promise<void> {
    return this.#input.write(new TextEncoder().encode(`${line}\n`));
  }

  /** @returns the exit code */
  async end(signal: "SIGTERM" | "SIGKILL"): Promise<number> {
    const { code } = await endProcess(this.#child, signal);
    await this.#input.close().catch(() => {});
    await this.#ended;
    return code;
  }
}

/** Three instances of a program, and a node that sees them. */
class Trio implements AsyncDisposable {
  readonly #instances = new Map<string, Instance>();
  readonly #watcher: SerfNode;
  readonly #start: (name: string, seed: string) => Instance;

  /** @param argsOf what comes between the address and the seeds */
  static async start(
    command: readonly string[],
    cwd: string,
    argsOf: (name: string) => readonly string[],
  ): Promise<Trio> {
    const watcher = await SerfNode.start({ name: "w", bind: "127.0.0.1:0" });
    const trio = new Trio(watcher, (name, seed) => {
      const args = [name, freeAddress().text, ...argsOf(name), seed];
      return new Instance([...command, ...args], cwd);
    });
    // One after the other: the first is the oldest.
    for (const name of ["a", "b", "c"]) await trio.add(name);
    return trio;
  }

  private constructor(
    watcher: SerfNode,
    start: (name: string, seed: string) => Instance,
  ) {
    this.#watcher = watcher;
    this.#start = start;
  }

  async add(name: string): Promise<void> {
    const instance = this.#start(name, this.#watcher.address);
    this.#instances.set(name, instance);
    await until(
      `${name} joins`,
      () => this.#watcher.member(name)?.status === "alive",
    );
  }

  get(name: string): Instance {
    return this.#instances.get(name) as Instance;
  }

  async crash(name: string): Promise<void> {
    await this.get(name).end("SIGKILL");
    this.#instances.delete(name);
    // Otherwise `add` would take the old entry for a new instance that has joined.
    await until(
      `${name} fails`,
      () => this.#watcher.member(name)?.status === "failed",
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const codes = await Promise.all(
      [...this.#instances.values()].map((each) => each.end("SIGTERM")),
    );
    assert.deepEqual(codes, codes.map(() => 0));
    const hasLeft = (name: string) =>
      this.#watcher.member(name)?.status === "left";
    await until("all leave", () => [...this.#instances.keys()].every(hasLeft));
    await this.#watcher.shutdown();
  }
}

async function ask(port: string, path = "/", method = "GET"): Promise<string> {
  const answer = await fetch(`http://127.0.0.1:${port}${path}`, { method });
  const text = await answer.text();
  return answer.ok ? text : `${answer.status}`;
}

type Scenario = (command: readonly string[], folder: string) => Promise<void>;

/** What the page says of each program. */
const SCENARIOS: Readonly<Record<string, Scenario>> = {
  async "embedding.mjs"(command, folder) {
    const { code, stdout, stderr } = await run(command, {
      cwd: folder,
    });
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^deploy: v42\n.*load of web1: 0\.31/);
  },

  async "simulation.mjs"(command, folder) {
    const { code, stdout, stderr } = await run(command, {
      cwd: folder,
      env: { NO_COLOR: "1" },
    });
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^true [\d.]+\n$/);
  },

  async "driver.mjs"(command, folder) {
    const { code, stdout, stderr } = await run(command, { cwd: folder });
    assert.equal(code, 0, stderr);
    assert.match(stdout, /member-join/);
  },

  async "control.mjs"(command, folder) {
    await using cluster = new Cluster();
    const { rpc } = await cluster.start({ kind: "ours", name: "web1" });
    // The program has the default address, which another program of the machine may use.
    const path = join(folder, "control.mjs");
    const text = Deno.readTextFileSync(path);
    Deno.writeTextFileSync(path, text.replace("127.0.0.1:7373", rpc.text));
    const { code, stdout, stderr } = await run(command, {
      cwd: folder,
      env: { NO_COLOR: "1" },
    });
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^\[ .web1. \]\nready: .*web1/);
  },

  async "follow.mjs"(command, folder) {
    const { text: httpAddr } = freeAddress();
    await using cluster = new Cluster();
    const agent = await cluster.start({
      kind: "ours",
      name: "web1",
      extraArgs: [`-http-addr=${httpAddr}`, "-tag=role=web", "-tag=port=8080"],
    });
    await using follower = new Process([...command, `http://${httpAddr}`], {
      cwd: folder,
    });
    await follower.says("127.0.0.1:8080\n");
    const drained = await serf("drain", `-rpc-addr=${agent.rpc.text}`);
    assert.equal(drained.code, 0, drained.stdout);
    await follower.says("127.0.0.1:8080\n\n");
  },

  async "peers.mjs"(command, folder) {
    const ports = new Map<string, string>();
    const portOf = (name: string) => ports.get(name) as string;
    await using trio = await Trio.start(command, folder, (name) => {
      ports.set(name, `${freeAddress().port}`);
      return [portOf(name)];
    });
    const namesAt = async (name: string) =>
      (await ask(portOf(name))).replaceAll(/: \d+\n/g, " ");
    for (const name of ["a", "b", "c"]) {
      await until(
        `${name} knows all`,
        async () => await namesAt(name) === "a b c ",
      );
    }
    const [, before] = /^b: (\d+)$/m.exec(await ask(portOf("b"))) ?? [];
    assert.match(await ask(portOf("a")), new RegExp(`^b: ${before}$`, "m"));
    await trio.crash("a");
    await until("b misses a", async () => await namesAt("b") === "b c ");
  },

  async "leader.mjs"(command, folder) {
    const files = join(folder, "files");
    Deno.mkdirSync(files);
    const add = (name: string, date = HOURS_AGO) => {
      Deno.writeTextFileSync(join(folder, name), "");
      Deno.utimeSync(join(folder, name), date, date);
      // It must not be there before it is old.
      Deno.renameSync(join(folder, name), join(files, name));
    };
    await using trio = await Trio.start(command, folder, () => [files]);
    const removes = (name: string, file: string) =>
      until(
        `${name} removes ${file}`,
        () => trio.get(name).output.includes(`${name} has removed ${file}\n`),
      );
    add("new", new Date());
    add("first");
    await removes("a", "first");
    await trio.crash("a");
    add("second");
    await removes("b", "second");
    // Its name would be the first, but others have been there longer.
    await trio.add("a");
    add("third");
    await removes("b", "third");
    assert.equal(trio.get("a").output + trio.get("c").output, "");
    assert.deepEqual([...Deno.readDirSync(files)].map((e) => e.name), ["new"]);
  },

  async "cache.mjs"(command, folder) {
    const ports: string[] = [];
    Deno.writeTextFileSync(join(folder, "motd"), "one");
    await using _ = await Trio.start(command, folder, () => {
      ports.push(`${freeAddress().port}`);
      return [ports.at(-1) as string, folder];
    });
    const all = () => Promise.all(ports.map((port) => ask(port, "/motd")));
    assert.deepEqual(await all(), ["one", "one", "one"]);
    Deno.writeTextFileSync(join(folder, "motd"), "two");
    assert.deepEqual(await all(), ["one", "one", "one"]);
    await ask(ports[1] as string, "/motd", "DELETE");
    await until(
      "all have the new text",
      async () => `${await all()}` === "two,two,two",
    );
    assert.equal(await ask(ports[0] as string, "/none"), "404");
  },

  async "worker.mjs"(command, folder) {
    await using trio = await Trio.start(command, folder, (name) => {
      const log = join(folder, `${name}.log`);
      const lines = { a: "late\nlate", b: "late\nok" }[name] ?? "ok";
      Deno.writeTextFileSync(log, lines);
      return [log];
    });
    const count = async (name: string, ...expected: string[]) => {
      const instance = trio.get(name);
      await until(`${name} counts ${expected}`, async () => {
        const { length } = instance.output;
        await instance.type("late");
        await until(
          "the end",
          () => / answered\n$/.test(instance.output.slice(length)),
        );
        const lines = instance.output.slice(length).trimEnd().split("\n");
        return lines.sort().join() === expected.join();
      });
    };
    await count("a", "3 of 3 have answered", "a: 2", "b: 1", "c: 0");
    await trio.crash("b");
    await count("c", "2 of 2 have answered", "a: 2", "c: 0");
    await trio.get("a").type("x".repeat(2_000));
    await until("a refuses it", () => /exceeds/.test(trio.get("a").output));
  },
};

/** Plays the scenario of each program in a new project. The runtimes in `commands` take turns. */
async function playAll(
  packed: string,
  programs: ManualPrograms,
  commands: readonly (readonly string[])[],
): Promise<void> {
  using project = tempFolder();
  await makeProject(project.path, packed, programs);
  // All of them end before this does, whatever happens.
  const outcomes = await Promise.allSettled(
    Object.keys(programs).map(async (name, i) => {
      const play = SCENARIOS[name] ?? assert.fail(`${name} has no scenario`);
      await play([...commands[i % commands.length] ?? [], name], project.path);
    }),
  );
  const errors = outcomes.flatMap((outcome) =>
    outcome.status === "rejected" ? [outcome.reason] : []
  );
  if (errors.length > 0) throw new AggregateError(errors);
}

Deno.test("each scenario has its program", () => {
  assert.deepEqual(Object.keys(PROGRAMS).sort(), Object.keys(SCENARIOS).sort());
});

Deno.test("the packed library works on each runtime", async (test) => {
  using packing = tempFolder();
  const packed = await pack(packing.path);
  using project = tempFolder();
  await makeProject(project.path, packed, PROGRAMS);
  await test.step({
    name: "a checker of packages finds no mistake",
    ignore: await lacksRegistry(),
    async fn() {
      const { code, stdout, stderr } = await run([
        ...[Deno.execPath(), "run", "-A", "--no-config", "--quiet"],
        ...[...CHECKER, packed],
      ]);
      assert.equal(code, 0, stdout + stderr);
    },
  });
  await test.step("an editor finds no mistake in the programs", async () => {
    assert.deepEqual(await errorsIn(project.path), []);
  });
  await test.step({
    name:
      "TypeScript finds the types without reading `exports`, as for CommonJS",
    ignore: await lacksPackages(OLDEST_TYPESCRIPT),
    async fn() {
      for (const [entry, source] of Object.entries(config.exports)) {
        const name = manifest.name + entry.slice(1);
        const found = await typesForCommonJs(name, project.at("user.ts"));
        const types = source.slice(1).replace(/\.ts$/, ".d.ts");
        assert.ok(found.endsWith(types), name);
      }
    },
  });
  await test.step("programs of the last release work with it", async () => {
    using outsider = tempFolder({
      "deno.json": '{ "unstable": ["net"] }',
      "package.json": JSON.stringify({
        type: "module",
        dependencies: { [manifest.name]: `file:${packed}` },
      }),
    });
    await makeProject(outsider.path, packed);
    Deno.mkdirSync(outsider.at("node_modules/@types"));
    // Deno does not follow a link out of the project here.
    await run([
      "cp",
      "-r",
      NODE_TYPES,
      outsider.at("node_modules/@types/node"),
    ]);
    await checkPrograms(outsider.path);
  });
  const names = HAS_RUN_TIMES ? RUN_TIMES : [];
  const others = await Promise.all(names.map(async (name) => [
    await pathOf(name),
  ]));
  await test.step("the programs do what the page says", () =>
    // Each runtime has some; `npm_test.ts` has the same program on all.
    playAll(packed, PROGRAMS, [DENO, ...others]));
  for (const name of ["Deno", "Node 26.0"] as const) {
    await test.step({
      name: `the programs in the manual of the last release work on ${name}`,
      ignore: name !== "Deno" && !HAS_RUN_TIMES,
      async fn() {
        const command = name === "Deno" ? DENO : [await pathOf(name)];
        await playAll(packed, readRecorded("manual.json"), [command]);
      },
    });
  }
});
