/**
 * A plug-in runs its command for each change, and only then, wherever its agent is killed.
 *
 * The real kinds run a shell script that notes each start of a service. An agent is a `Cycle`. A kill
 * puts the directories back to how they were at that moment, and a new `Cycle` takes over.
 *
 * @slow it runs real scripts for each kind and moment
 */

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { utf8Bytes } from "../../../../lib/kit/bytes.ts";
import { Cycle } from "../../../../lib/parts/plugins/cycle/cycle.ts";
import { checkEntries } from "../../../../lib/parts/plugins/entry.ts";
import type {
  FilePlugin,
  PushedFile,
} from "../../../../lib/parts/plugins/plugin.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { tempFolder } from "../../../tools/folder.ts";
import { rawEntry } from "../../../tools/plugins/harness.ts";

type Kind = "config-sync" | "template" | "servers-file";
/** Where an agent is killed: in the check, or before or after its first or second reload. */
type Moment = "check" | `${"before" | "after"} ${1 | 2}`;

/** A service that does not start with a file that says `bad`, and the agent next to it. */
class CycleSite implements Disposable {
  readonly folder = tempFolder({
    "in": "{% for m in members %}{{ m.name }}{% endfor %}",
    "starts": "",
    "restart": `cd "$(dirname "$0")"; test -e stopped && exit 1
      echo $(cat app) >> starts; ! grep -q bad app`,
  });
  readonly state = tempFolder();
  options: Readonly<Record<string, unknown>> = { check: ["true", "{file}"] };
  readonly #kind: Kind;
  #wanted = "";
  #pushed: PushedFile | undefined;
  #pushes = 0;
  #refusedKey: string | undefined;
  #agent: { cycle: Cycle; plugin: FilePlugin } | undefined;

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  /** A site whose service runs with the file `good`. */
  static async running(kind: Kind): Promise<CycleSite> {
    const site = new CycleSite(kind);
    site.want("good");
    assert.equal(await site.run(), undefined);
    site.takeStarts();
    return site;
  }

  get file(): string {
    return this.folder.read("app");
  }

  /** The files with which the service was started since the last call. */
  takeStarts(): string {
    const starts = this.folder.read("starts").trim().replaceAll("\n", " ");
    this.folder.write("starts", "");
    return starts;
  }

  /** Pushes a file, or changes the members so that the template gives it. */
  want(text: string, isStaged = false): void {
    this.#wanted = text;
    const [content, pushedMs] = [utf8Bytes(text), ++this.#pushes];
    this.#pushed = { sha256: text, content, pushedMs, isStaged };
  }

  withdraw(): void {
    this.#pushed = undefined;
  }

  restartAgent(): void {
    this.#agent = undefined;
  }

  /** Runs cycles, and returns the error of the last. */
  async run(count = 1, isForced = false): Promise<string | undefined> {
    const { cycle } = this.#agent ??= await this.#open();
    const members = [viewMember(this.#wanted, { port: "80" })];
    const forcedKey = isForced ? this.#refusedKey : undefined;
    const { error, refusal } = await cycle.run(members, { forcedKey });
    this.#refusedKey = refusal?.key;
    return count > 1 ? this.run(count - 1) : (error as Error)?.message;
  }

  /** Runs a cycle, and leaves the files as they were at the moment. */
  async kill(moment: Moment): Promise<void> {
    const { plugin } = this.#agent ??= await this.#open();
    using copy = tempFolder();
    const folders = Object.entries([this.folder.path, this.state.path]);
    const pass = (here: string): Promise<void> => {
      for (const [name, path] of here === moment ? folders : []) {
        cpSync(path, copy.at(name), { recursive: true });
      }
      return Promise.resolve();
    };
    const apply = plugin.apply;
    let count = 0;
    plugin.check = () => pass("check");
    plugin.apply = async (members) => {
      await pass(`before ${++count}`);
      await apply?.(members).finally(() => pass(`after ${count}`));
    };
    await this.run();
    for (const [name, path] of folders) {
      Deno.removeSync(path, { recursive: true });
      Deno.renameSync(copy.at(name), path);
    }
    this.restartAgent();
  }

  async #open(): Promise<{ cycle: Cycle; plugin: FilePlugin }> {
    const use = this.#kind;
    const [entry] = await checkEntries([rawEntry({
      use,
      file: this.folder.at("app"),
      reload: ["sh", this.folder.at("restart")],
      ...(use === "config-sync" && { config: "app", ...this.options }),
      ...(use === "template" &&
        { template: this.folder.at("in"), ...this.options }),
    })]);
    assert.ok(entry);
    const plugin = entry.kind.open(entry.options, {
      log() {},
      wake() {},
      pushedFiles: {
        read: () => Promise.resolve(this.#pushed),
        absenceText: () => "no version",
        isAwaited: () => true,
        subscribe: () => ({ report() {}, close() {} }),
      },
    }) as FilePlugin;
    const { options } = entry;
    const stateDirectory = this.state.path;
    return { plugin, cycle: new Cycle(plugin, { stateDirectory, options }) };
  }

  [Symbol.dispose](): void {
    this.folder[Symbol.dispose]();
    this.state[Symbol.dispose]();
  }
}

for (const kind of ["config-sync", "template", "servers-file"] as const) {
  Deno.test(`${kind}: a start of the agent runs no command`, async () => {
    using site = await CycleSite.running(kind);
    site.restartAgent();
    assert.equal(await site.run(2), undefined);
    assert.equal(site.takeStarts(), "");
  });
}

for (const kind of ["config-sync", "template"] as const) {
  for (
    const [moment, next, starts] of [
      ["check", "good", ""],
      ["check", "new", "new"],
      ["before 1", "new", "new"],
      ["after 1", "new", "new new"],
      ["after 1", "good", "new good"],
    ] as const
  ) {
    Deno.test(`${kind}: killed at "${moment}", the next agent loads "${next}"`, async () => {
      using site = await CycleSite.running(kind);
      site.want("new");
      await site.kill(moment);
      site.want(next);
      assert.equal(await site.run(2), undefined);
      site.restartAgent();
      await site.run();
      assert.deepEqual([site.file, site.takeStarts()], [next, starts]);
    });
  }

  for (const hasCheck of [true, false]) {
    const title = `${kind} ${hasCheck ? "with" : "without"} a check`;
    const start = async (): Promise<CycleSite> => {
      const site = await CycleSite.running(kind);
      if (!hasCheck) site.options = {};
      site.restartAgent();
      site.want("bad");
      return site;
    };

    Deno.test(`${title}: a file that stops the service is undone, and a start of the agent does not try it`, async () => {
      using site = await start();
      assert.match(await site.run(4) ?? "", /exit status 1/);
      assert.deepEqual([site.file, site.takeStarts()], ["good", "bad good"]);
      site.restartAgent();
      assert.match(await site.run(2) ?? "", /exit status 1/);
      site.want("good");
      assert.equal(await site.run(), undefined);
      assert.equal(site.takeStarts(), "");
    });

    for (const moment of ["before 1", "after 1", "before 2"] as const) {
      Deno.test(`${title}: killed at "${moment}" of a bad file, the service gets the good one`, async () => {
        using site = await start();
        await site.kill(moment);
        await site.run(4);
        assert.equal(site.file, "good");
        assert.match(site.takeStarts(), /bad good$/);
        site.restartAgent();
        await site.run(2);
        assert.equal(site.takeStarts(), "");
      });
    }
  }

  Deno.test(`${kind}: a stopped service keeps a checked file, and loads it later`, async () => {
    using site = await CycleSite.running(kind);
    site.folder.write("stopped", "");
    site.want("new");
    assert.match(await site.run(3) ?? "", /exit status 1. The new file stays/);
    assert.equal(site.file, "new");
    site.restartAgent();
    Deno.removeSync(site.folder.at("stopped"));
    assert.equal(await site.run(2), undefined);
    assert.equal(site.takeStarts(), "new");
  });

  Deno.test(`${kind}: a refused file is tried again on request, and with other options`, async () => {
    using site = await CycleSite.running(kind);
    site.want("bad");
    await site.run(3);
    site.takeStarts();
    site.want("bad");
    await site.run(1, kind === "template");
    assert.equal(site.takeStarts(), "bad good");
    await site.run(2);
    site.takeStarts();
    site.options = {};
    site.restartAgent();
    await site.run();
    assert.equal(site.takeStarts(), "bad good");
  });
}

for (const isKilled of [false, true]) {
  Deno.test(`a withdrawn staged file is reverted with one reload${isKilled ? ", despite a kill" : ""}`, async () => {
    using site = await CycleSite.running("config-sync");
    site.want("staged", true);
    await site.run(2);
    site.withdraw();
    if (isKilled) await site.kill("before 1");
    await site.run(2);
    site.restartAgent();
    await site.run();
    assert.deepEqual([site.file, site.takeStarts()], ["good", "staged good"]);
  });
}

Deno.test("a staged file that is published needs no second reload", async () => {
  using site = await CycleSite.running("config-sync");
  site.want("new", true);
  await site.run();
  site.want("new");
  await site.run();
  site.restartAgent();
  await site.run();
  assert.equal(site.takeStarts(), "new");
});

Deno.test("a verify that always fails does not keep restarting the service", async () => {
  using site = await CycleSite.running("config-sync");
  site.options = { ...site.options, verify: ["false"] };
  site.restartAgent();
  site.want("bad");
  await site.run(3);
  assert.deepEqual([site.file, site.takeStarts()], ["good", "bad good"]);
  site.want("good");
  await site.run(3);
  assert.equal(site.takeStarts(), "good");
});

for (const [failures, starts] of [[3, "good"], [9, ""]] as const) {
  Deno.test(`the reload of a restored file is retried for a while: ${failures} failures`, async () => {
    using site = await CycleSite.running("config-sync");
    // As systemd after a series of crashes, the service refuses to start from then on.
    const stopped = site.folder.at("stopped");
    const script = 'grep -q good "$1" || ! touch "$0"';
    site.options = {
      verify: ["sh", "-c", script, stopped, site.folder.at("app")],
    };
    site.restartAgent();
    site.want("crashes");
    await site.run(failures);
    assert.deepEqual([site.file, site.takeStarts()], ["good", "crashes"]);
    Deno.removeSync(stopped);
    await site.run(2);
    site.restartAgent();
    await site.run();
    assert.equal(site.takeStarts(), starts);
  });
}
