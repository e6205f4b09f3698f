/**
 * The npm package as its users have it: the command, and the library on Node, Bun and Deno,
 * in a cluster with HashiCorp's agent.
 */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import config from "../../deno.json" with { type: "json" };
import manifest from "../../package.json" with { type: "json" };
import { testCluster } from "../tools/e2e/harness.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { SerfProcess } from "../tools/process.ts";
import { until } from "../tools/until.ts";
import { HAS_RUN_TIMES, pathOf, RUN_TIMES } from "../platform/run_times.ts";
import { ROOT, run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";
import { lacksRegistry } from "../tools/fetched.ts";
import { assertNohupProtects } from "../tools/nohup.ts";
import { install } from "./npm_project.ts";
import { read } from "./tools.ts";

const USER = fileURLToPath(new URL("npm_user.mjs", import.meta.url));

Deno.test("both manifests describe the same package", () => {
  const { name, version, license } = config;
  assert.deepEqual(
    { name, version, license },
    {
      name: manifest.name,
      version: manifest.version,
      license: manifest.license,
    },
  );
  const scripts = Object.fromEntries(
    Object.entries(config.exports).map(([entry, source]) => [
      entry,
      source.replace("./", "./dist/npm/").replace(/ts$/, "js"),
    ]),
  );
  const { "./package.json": _, ...entries } = manifest.exports;
  assert.deepEqual(
    Object.fromEntries(
      Object.entries(entries).map(([entry, found]) => [entry, found.default]),
    ),
    scripts,
  );
  for (const [name, version] of Object.entries(manifest.dependencies)) {
    const source = Object.values(config.imports)
      .find((each) => each.startsWith(`npm:${name}@`));
    assert.ok(source?.startsWith(`npm:${name}@${version}`), name);
  }
});

Deno.test("packing imports the compiler and its types, so that an empty cache gets them", async () => {
  const { stdout } = await run([
    Deno.execPath(),
    "info",
    "--json",
    join(ROOT, "build/npm.ts"),
  ], { cwd: ROOT });
  const modules: { specifier: string }[] = JSON.parse(stdout).modules;
  for (const name of ["typescript", "@types/node"]) {
    assert.ok(
      modules.some(({ specifier }) => specifier.startsWith(`npm:/${name}@`)),
      name,
    );
  }
});

Deno.test({
  name: "a global installation from a git address keeps what npm has filled in",
  ignore: !HAS_RUN_TIMES,
  fn: async () => {
    using folder = tempFolder();
    const clone = join(folder.path, "clone");
    const place = join(folder.path, "lib/node_modules", manifest.name);
    Deno.mkdirSync(clone);
    // As the inner `npm install` leaves it.
    Deno.mkdirSync(join(dirname(place), ".serf-AbCdEfGh/node_modules"), {
      recursive: true,
    });
    Deno.symlinkSync(clone, place);
    const { code, stderr } = await run([
      await pathOf("Node 26.0"),
      join(ROOT, "build/prepare.mjs"),
    ], {
      cwd: clone,
      env: {
        INIT_CWD: Deno.realPathSync(clone),
        _PACOTE_NO_PREPARE_: "git+file:///serf",
        npm_config_global_prefix: folder.path,
        npm_package_name: manifest.name,
      },
    });
    assert.deepEqual([code, stderr], [0, ""]);
    assert.ok(!Deno.lstatSync(place).isSymlink);
    assert.ok(Deno.statSync(join(place, "node_modules")).isDirectory);
    assert.deepEqual([...Deno.readDirSync(clone)], []);
  },
});

Deno.test({
  name: "the command tells why npx could not build it, and lets npx try again",
  ignore: !HAS_RUN_TIMES,
  fn: async () => {
    using folder = tempFolder();
    const place = join(folder.path, "_npx/1/node_modules", manifest.name);
    Deno.mkdirSync(join(place, "packaging"), { recursive: true });
    await run(["cp", "-r", "packaging/npm", join(place, "packaging")]);
    const npx = join(folder.path, "npx");
    const reason = "invalid peer certificate";
    Deno.writeTextFileSync(npx, `#!/bin/sh\necho ${reason} >&2\nexit 1\n`);
    Deno.chmodSync(npx, 0o755);
    const PATH = `${folder.path}:${Deno.env.get("PATH")}`;
    const built = await run(
      [await pathOf("Node 26.0"), join(ROOT, "build/prepare.mjs")],
      { cwd: place, env: { npm_command: "exec", PATH } },
    );
    assert.deepEqual(built, { code: 0, stdout: "", stderr: "" });
    assert.deepEqual(await run([join(place, manifest.bin.serf), "agent"]), {
      code: 1,
      stdout: "",
      stderr:
        `${reason}\nserf: the program could not be built. The reason is above\n`,
    });
    assert.deepEqual([...Deno.readDirSync(dirname(place))], []);
  },
});

Deno.test({
  name:
    "the npm that fetches Deno gets the user's settings, but no allow-scripts",
  ignore: !HAS_RUN_TIMES,
  fn: async () => {
    // With that setting in a variable, `npm ci` fails with EALLOWSCRIPTS.
    using folder = tempFolder({
      "npm": "#!/bin/sh\nenv >&2\nmkdir node_modules\n",
      "build/deno/package.json": "{}",
      "build/deno/package-lock.json": "{}",
      "packaging/npm/bring_deno.cjs": read("packaging/npm/bring_deno.cjs"),
    });
    Deno.chmodSync(folder.at("npm"), 0o755);
    const { code, stderr } = await run(
      [await pathOf("Node 26.0"), folder.at("packaging/npm/bring_deno.cjs")],
      {
        env: {
          PATH: `${folder.path}:${Deno.env.get("PATH")}`,
          npm_config_allow_scripts: manifest.name,
          NPM_CONFIG_ALLOW_SCRIPTS: manifest.name,
          npm_config_fetch_retries: "7",
        },
      },
    );
    assert.equal(code, 0);
    assert.deepEqual(
      stderr.match(/^npm_config_(allow_scripts|fetch_retries)=.*/gim),
      ["npm_config_fetch_retries=7"],
    );
  },
});

testCluster(
  "the npm package has the command and the library",
  async (cluster, step) => {
    const project = Deno.makeTempDirSync({ prefix: "serf_npm_" });
    const env = { XDG_CACHE_HOME: join(project, "cache"), HOME: project };
    try {
      const serf = await install(project);
      Deno.copyFileSync(USER, join(project, "user.mjs"));
      const theirs = await cluster.start({
        kind: "hashicorp",
        name: "theirs",
      });
      await step("the first start brings Deno, the others use it", async () => {
        const first = await run([serf, "version"], { env });
        assert.equal(first.stdout.split(" ")[0], manifest.version);
        assert.match(first.stderr, /^serf: fetching Deno, which .*\n/);
        const second = await run([serf, "version"], { env });
        assert.deepEqual(second, { ...first, stderr: "" });
      });
      const packages = join(
        project,
        "node_modules",
        manifest.name,
        "build/deno/node_modules/@deno",
      );
      await step(
        "three starts at once complete a broken download",
        async () => {
          // npm succeeds without the runtime, because that is an optional dependency.
          Deno.removeSync(packages, { recursive: true });
          Deno.mkdirSync(packages);
          const starts = [1, 2, 3].map(() => run([serf, "version"], { env }));
          for (const { code, stderr } of await Promise.all(starts)) {
            assert.equal(code, 0, stderr);
          }
          assert.equal((await run([serf, "version"], { env })).stderr, "");
        },
      );
      const [gossip, rpc, http] = [freeAddress(), freeAddress(), freeAddress()];
      await using agent = new SerfProcess([
        ...["agent", `-bind=${gossip.text}`],
        ...[`-rpc-addr=${rpc.text}`, `-http-addr=${http.text}`],
        `-join=${theirs.gossip.text}`,
      ], {
        program: [serf],
        env: {
          ...env,
          SERF_LOCAL_CONFIG:
            '{"node_name": "ours", "http": {"trust_local": true}}',
        },
      });
      const ask = async (...args: string[]) => {
        const { stdout } = await new Deno.Command(serf, {
          args: [...args, `-rpc-addr=${rpc.text}`],
          env,
        }).output();
        return new TextDecoder().decode(stdout);
      };

      await step("the command's process is the agent", async () => {
        await until(
          "both members",
          async () =>
            /ours .*alive[^]*theirs .*alive/.test(await ask("members")),
        );
        if (Deno.build.os !== "linux") return;
        const name = Deno.readTextFileSync(`/proc/${agent.pid}/comm`);
        assert.equal(name.trim(), "serf");
      });

      await step(
        "nohup protects a command",
        () => assertNohupProtects([serf], rpc.text, env),
      );

      const use = async (program: string, ...before: string[]) => {
        const { success, stdout, stderr } = await new Deno.Command(program, {
          args: [
            ...[...before, "user.mjs", `${gossip.text},${theirs.gossip.text}`],
            ...[`${rpc.text},${theirs.rpc.text}`, `http://${http.text}`],
          ],
          cwd: project,
          env: { ...env, NO_COLOR: "1" },
        }).output();
        assert.ok(success, new TextDecoder().decode(stderr));
        assert.deepEqual(JSON.parse(new TextDecoder().decode(stdout)), {
          members: Array(2).fill(["embedded", "ours", "theirs"]),
          load: Array(2).fill(["embedded 0.31"]),
          event: "deploy v42",
          watched: ["embedded alive"],
        });
      };
      await step(
        "the library works on Deno",
        () =>
          use(Deno.execPath(), "run", "-A", "--unstable-net", "--cached-only"),
      );
      for (const name of HAS_RUN_TIMES ? RUN_TIMES : []) {
        await step(
          `the library works on ${name}`,
          async () => await use(await pathOf(name)),
        );
      }

      await step("a signal makes the agent leave", async () => {
        agent.signal("SIGINT");
        assert.equal((await agent.ended()).code, 0);
      });

      if (!HAS_RUN_TIMES) return;
      await step("on Windows, a program for Node starts it", async () => {
        const place = join(project, "node_modules", manifest.name);
        const node = await pathOf("Node 26.0");
        const asWindows =
          'Object.defineProperty(process, "platform", { value: "win32" })';
        const [, script = ""] = manifest.scripts.preinstall.split(" ");
        const installed = await run([
          ...[node, "--import", `data:text/javascript,${asWindows}`, script],
        ], { cwd: place });
        assert.deepEqual([installed.code, installed.stderr], [0, ""]);
        // npm writes the command of Windows after this line.
        const command = join(place, manifest.bin.serf);
        assert.match(
          Deno.readTextFileSync(command),
          /^#!\/usr\/bin\/env node\n/,
        );

        const missing = await run([node, command, "version"], {
          env: { ...env, PATH: "" },
        });
        assert.equal(missing.code, 1);
        assert.match(missing.stderr, /^serf: @deno\/win32-x64 is missing/m);
        // It adds its runtime to the packages that are there already.
        const fetching = await run([node, command, "version"], { env });
        const runtime = join(packages, "win32-x64/deno.exe");
        assert.ok(existsSync(runtime), fetching.stderr);
        Deno.removeSync(runtime);
        Deno.symlinkSync(Deno.execPath(), runtime);
        const { code, stdout } = await run([node, command, "version"], { env });
        assert.deepEqual([code, stdout.split(" ")[0]], [0, manifest.version]);
        const wrong = await run([node, command, "agent", "-bind=x:y"], { env });
        assert.equal(wrong.code, 1);
      });
    } finally {
      Deno.removeSync(project, { recursive: true });
    }
  },
  {
    needs: ["serf"],
    // The first start of the command brings Deno.
    ignore: await lacksRegistry(),
  },
);
