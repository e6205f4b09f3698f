/** The side files are in the state directory, and those beside the file move there. */

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { utf8Bytes } from "../../../../lib/kit/bytes.ts";
import { Cycle } from "../../../../lib/parts/plugins/cycle/cycle.ts";
import {
  digestOf,
  sidePaths,
} from "../../../../lib/parts/plugins/files/side_files.ts";
import { PluginError } from "../../../../lib/parts/plugins/plugin.ts";
import { SmallDisk } from "../../../tools/faults/small_disk.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { lacksAbility } from "../../../tools/programs.ts";

const lacksDisk = (): boolean =>
  lacksAbility("the right to mount a disk", SmallDisk.isPossible());

/** A program that loads every file of a directory, and refuses the word `bad`. */
class Site {
  /** The contents of the directory at each reload. */
  readonly loads: string[] = [];
  readonly file: string;
  duringReload: () => void = () => {};
  #wanted: string | undefined;
  readonly #cycle: Cycle;

  constructor(
    readonly directory: string,
    readonly stateDirectory: string,
    readonly snapshotPath?: string,
  ) {
    const file = this.file = `${directory}/app`;
    this.#cycle = new Cycle({
      mode: "pushedFile",
      file,
      fileMode: 0o644,
      mayRestart: true,
      content: () =>
        this.#wanted === undefined
          ? Promise.reject(new PluginError("no version"))
          : Promise.resolve(utf8Bytes(this.#wanted)),
      isPrivate: () => false,
      isStaged: () => this.#wanted === "staged",
      pushId: () => `${this.#wanted}`,
      apply: () => {
        this.loads.push(this.contents);
        this.duringReload();
        return Deno.readTextFileSync(file) === "bad"
          ? Promise.reject(new PluginError("no", { failure: "refused" }))
          : Promise.resolve();
      },
      onCycleEnd() {},
    }, {
      stateDirectory,
      snapshotPath,
      options: { config: "app", file, reload: ["load"] },
    });
  }

  get contents(): string {
    return readdirSync(this.directory).sort()
      .filter((name) => name.includes("app"))
      .map((name) => Deno.readTextFileSync(`${this.directory}/${name}`))
      .join("+");
  }

  async pathOfOriginal(): Promise<string> {
    return (await sidePaths(this, "old"))[0];
  }

  /** Runs a cycle, and returns its error. */
  async want(content: string | undefined): Promise<string | undefined> {
    this.#wanted = content;
    return ((await this.#cycle.run([])).error as Error | undefined)?.message;
  }
}

Deno.test("a program that loads a whole directory never finds a side file", async () => {
  for (const first of [{}, { app: "by hand" }]) {
    using folder = tempFolder(first);
    using state = tempFolder();
    const site = new Site(folder.path, state.path);
    for (const content of ["good", "bad", "staged"]) await site.want(content);
    assert.deepEqual(site.loads, ["good", "bad", "good", "staged"]);
    for (const name of readdirSync(state.path)) {
      if (Deno.build.os === "windows") break;
      assert.equal(Deno.statSync(state.at(name)).mode, 0o100600, name);
    }
    const next = new Site(folder.path, state.path);
    await next.want(undefined);
    assert.deepEqual(next.loads, ["good"]);
    const original = await Deno.readTextFile(await site.pathOfOriginal())
      .catch(() => undefined);
    assert.equal(original, "app" in first ? "by hand" : undefined);
  }
});

for (
  const [files, loads] of [
    [{ "app": "staged", ".app.serf.backup": "good" }, ["good"]],
    [{ "app": "good", ".app.serf.pending": "" }, ["good"]],
    [{ "app": "good", ".app.serf.new": "half" }, []],
  ] as const
) {
  Deno.test(`an unfinished change is undone: ${Object.keys(files)[1]} beside the file`, async () => {
    using folder = tempFolder(files);
    using state = tempFolder();
    const site = new Site(folder.path, state.path);
    assert.equal(await site.want(undefined), "no version");
    assert.deepEqual([site.loads, site.contents], [loads, "good"]);
  });
}

Deno.test("a refused first file is removed: .app.serf.absent beside the file", async () => {
  using folder = tempFolder({ "app": "bad", ".app.serf.absent": "" });
  using state = tempFolder();
  const site = new Site(folder.path, state.path);
  await site.want(undefined);
  assert.deepEqual(readdirSync(folder.path), []);
});

Deno.test("a refusal that was stored with the default mode 0644 still holds", async () => {
  using folder = tempFolder({ app: "good" });
  using state = tempFolder();
  const file = folder.at("app");
  const options = { config: "app", file, mode: "0644", reload: ["load"] };
  const key = await digestOf(`bad ${JSON.stringify(options)}`);
  folder.write(
    ".app.serf.refused",
    JSON.stringify({ refusals: [[key, "earlier"]] }),
  );
  for (let start = 0; start < 2; start++) {
    const site = new Site(folder.path, state.path);
    assert.equal(await site.want("bad"), "earlier");
    assert.deepEqual([site.loads, site.contents], [[], "good"]);
  }
});

Deno.test("an original beside the file is moved, and a second one does not replace it", async () => {
  using folder = tempFolder({ app: "good" });
  using state = tempFolder();
  for (const original of ["by hand", "after a downgrade", "by hand"]) {
    folder.write(".app.serf.old", original);
    const site = new Site(folder.path, state.path);
    await site.want("good");
    assert.deepEqual([site.loads, site.contents], [[], "good"]);
  }
  const path = await new Site(folder.path, state.path).pathOfOriginal();
  assert.deepEqual(
    [path, `${path}.2`].map((each) => Deno.readTextFileSync(each)),
    ["by hand", "after a downgrade"],
  );
});

Deno.test("a full disk of the agent loses no copy, and stops no change", {
  ignore: lacksDisk(),
}, async () => {
  using folder = tempFolder({
    "app": "staged",
    ".app.serf.backup": "good",
    ".app.serf.old": "by hand",
  });
  using state = SmallDisk.make();
  state.fill();
  const site = new Site(folder.path, state.path);
  await site.want(undefined);
  assert.equal(site.contents, "by hand+good");
  assert.equal(await site.want("better"), undefined);
  assert.equal(await site.want("bad"), "no");
  assert.equal(site.contents, "by hand+better");

  folder.write("other/app", "by hand");
  const other = new Site(folder.at("other"), state.path);
  assert.equal(await other.want("good"), undefined);
  assert.equal(other.contents, "by hand+good");

  state.free();
  await new Site(folder.path, state.path).want("better");
  assert.equal(site.contents, "better");
});

for (const isSameDisk of [true, false]) {
  Deno.test(
    `the good file returns to a full disk from ${
      isSameDisk ? "that" : "another"
    } disk`,
    {
      ignore: lacksDisk(),
    },
    async () => {
      using disk = SmallDisk.make();
      using spare = tempFolder();
      const state = isSameDisk ? `${disk.path}/state` : spare.path;
      Deno.mkdirSync(state, { recursive: true });
      const site = new Site(disk.path, state);
      // Only a rename can restore a file that needs more blocks.
      const good = "good".repeat(isSameDisk ? 4_096 : 1);
      await site.want(good);
      site.duringReload = () => {
        site.duringReload = () => {};
        disk.fill();
      };
      assert.equal(await site.want("bad"), "no");
      assert.equal(site.loads.at(-1), good);
      assert.equal(Deno.statSync(site.file).mode, 0o100644);
    },
  );
}

for (const isRestore of [false, true]) {
  Deno.test(`a backup ${isRestore ? "goes with the snapshot in a restore" : "outlasts bodies_dir"}`, async () => {
    using folder = tempFolder({ app: "by hand" });
    using bodies = tempFolder();
    using empty = tempFolder();
    using state = tempFolder();
    const snapshot = state.at("snapshot");
    await new Site(folder.path, bodies.path, snapshot).want("staged");
    for (const name of readdirSync(state.path)) {
      if (isRestore && name.startsWith("snapshot")) {
        Deno.removeSync(state.at(name));
      }
    }
    const site = new Site(folder.path, empty.path, snapshot);
    await site.want(undefined);
    assert.equal(site.contents, isRestore ? "staged" : "by hand");
    assert.equal(Deno.readTextFileSync(await site.pathOfOriginal()), "by hand");
  });
}

Deno.test(
  "a longer file returns although the refused one has filled its disk",
  {
    ignore: lacksDisk(),
  },
  async () => {
    using disk = SmallDisk.make();
    using state = tempFolder();
    const site = new Site(disk.path, state.path);
    const good = "good".repeat(4_000);
    await site.want(good);
    site.duringReload = () => {
      site.duringReload = () => {};
      disk.fill();
    };
    assert.equal(await site.want("bad"), "no");
    assert.equal(site.contents, good);
  },
);

Deno.test(
  "so it does after a staged file",
  { ignore: lacksDisk() },
  async () => {
    using disk = SmallDisk.make();
    using state = tempFolder();
    const site = new Site(disk.path, state.path);
    const good = "good".repeat(4_000);
    for (const content of [good, "staged"]) await site.want(content);
    disk.fill();
    await site.want(good);
    assert.equal(site.contents, good);
  },
);

Deno.test("the copies avoid a snapshot that a boot deletes", async () => {
  const places = {
    file: "/etc/app",
    stateDirectory: "/var/lib/bodies",
    snapshotPath: "/run/serf/snapshot",
  };
  for (const kind of ["backup", "absent", "old"] as const) {
    assert.match((await sidePaths(places, kind))[0], /bodies/);
  }
});
