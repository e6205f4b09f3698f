/**
 * Follows each page of the documentation as a new user would: runs its commands in their
 * order, on a machine of its own, and compares what they print with what the page shows.
 */

import assert from "node:assert/strict";
import { VERSION } from "../../../lib/kit/version.ts";
import { lacks } from "../../tools/programs.ts";
import { run } from "../../tools/run.ts";
import { tempFolder } from "../../tools/folder.ts";
import { testAtOnce } from "../../tools/steps.ts";
import { filesBelow, read } from "../../packaging/tools.ts";
import { DebianCluster } from "../../tools/debian_cluster.ts";
import { lacksBootedMachine } from "../../tools/debian_machine.ts";
import { SERF_FILE } from "../../tools/serf.ts";
import { lacksSingleFile } from "../../tools/single_file.ts";
import { comesTrue } from "../../tools/until.ts";
import { type Block, blocksOf, isShown, type Typed } from "./page.ts";
import type { Note, Page } from "./notes.ts";
import { COMMANDS } from "./commands.ts";
import { FLEET } from "./fleet.ts";
import { GUIDES, SET_UP } from "./guides.ts";
import { INTRODUCTION } from "./introduction.ts";
import { REFERENCE } from "./reference.ts";
import { SERVICES } from "./services.ts";
import { lacksSandbox, Sandbox } from "./sandbox.ts";

const PAGES = {
  ...INTRODUCTION,
  ...GUIDES,
  ...FLEET,
  ...COMMANDS,
  ...SERVICES,
  ...REFERENCE,
};
/** With SERF_PAGE=docs/start.md, only that page. */
const PATHS = Deno.env.get("SERF_PAGE")?.split(",") ?? [
  "README.md",
  ...filesBelow("docs")
    .filter((path) => /^docs\/(?!internals).*\.md$/.test(path)),
];
/** May be repeated until they show what has just happened elsewhere. */
const ONLY_READS = new RegExp(
  "^(cat /|tail |dig |getent |grep |journalctl |promtool query |curl( -fs)?( -H \\S+)? '?http|" +
    "((dist/|\\./)?serf|deno task start) (config status|keys -status|members|plugin status|" +
    "rollout -status|rtt|seeds|timeline|why)\\b)",
);
/** An agent in the foreground, or in the background of the reader's terminal. */
const STARTS_AGENT = /^(.*\/)?(serf|deno task start) agent\b(?!.*-check)/s;
/** Goes on for ever; each record has this. */
const STREAMS = /^curl -N (?!.*--json)/;
const RECORD = /"?data"?:/;
const DEADLINE_MS = 90_000;
const POLL_MS = 100;

/** The note whose key is the beginning of a block. */
function noteFor({ notes = {} }: Page, { text }: Block): Note {
  const key = Object.keys(notes).find((start) => text.startsWith(start));
  return key === undefined ? {} : notes[key] ?? {};
}

/** Has the release as soon as a page needs it. */
const shared = tempFolder();
Deno.test.afterAll(() => shared[Symbol.dispose]());
let isPacked: Promise<void> | undefined;
const lacksMachine = lacksSandbox();

/** The paths of the guides that a page continues, in the order in which they are followed. */
function guidesBefore({ continuesGuide: path }: Page): string[] {
  return path === undefined ? [] : [...guidesBefore(PAGES[path] ?? {}), path];
}

function cannotRun(page: Page): boolean {
  const needs = [page, ...guidesBefore(page).map((path) => PAGES[path])]
    .flatMap((each) => each?.needs ?? []);
  return lacksMachine || lacks(...needs) ||
    page.needsRelease === true && lacksSingleFile() ||
    page.machines !== undefined && lacksBootedMachine();
}

testAtOnce(
  "the commands of each page do what it says",
  PATHS.flatMap((path) => {
    const page = PAGES[path] ?? {};
    const blocks = blocksOf(read(path));
    const isTyped = (block: Block) =>
      block.kind === "command" && noteFor(page, block).skipped === undefined;
    const isPartOfAnother = PATHS.map((other) => PAGES[other])
      .some((other) => other?.continuesGuide === path && !cannotRun(other));
    return !blocks.some(isTyped) || isPartOfAnother ? [] : [{
      name: [...guidesBefore(page), path].join(", then "),
      ignore: cannotRun(page),
      async fn() {
        if (page.machines) return await followOnMachines(page, blocks);
        if (page.needsRelease) await (isPacked ??= packRelease(shared.path));
        await using sandbox = await Sandbox.open(shared.path);
        await follow(page, blocks, new Map([["", new Reader(() => sandbox)]]));
      },
    }];
  }),
);

Deno.test("the first steps and each guide run on machines with systemd", () => {
  for (
    const path of [
      "docs/quick-start.md",
      "docs/start.md",
      // `deno task test:windows` follows the page for Windows.
      ...filesBelow("docs/guides").filter((path) =>
        !path.endsWith("/windows.md")
      ),
    ]
  ) {
    assert.ok(PAGES[path]?.machines, path);
  }
});

Deno.test("a rollout may wait for a slow service, but must end as on the page", () => {
  const shown = "Wave 1: web1\n  web1 ok after 5.2s: v42 runs\n";
  const waits =
    "Wave 1: web1\n  web1 is not healthy yet: its check web fails\n";
  assert.ok(isShown(shown, `${waits}  web1 ok after 8s: v42 runs\n`));
  assert.ok(!isShown(shown, `${waits}  web1 failed after 8s: v42 runs\n`));
  assert.ok(!isShown(shown, waits));
  const settles = "  web1 has not settled yet: its last check has failed\n";
  assert.ok(isShown(`${shown}Done: 1 ok`, `${shown}${settles}Done: 1 ok`));
  assert.ok(!isShown(`${shown}Done: 1 ok`, `${shown}${settles}`));
});

Deno.test("each note is about a block of a page", () => {
  for (const [path, { notes = {} }] of Object.entries(PAGES)) {
    const blocks = blocksOf(read(path));
    for (const start of Object.keys(notes)) {
      assert.ok(blocks.some(({ text }) => text.startsWith(start)), start);
    }
  }
});

/** Packs the program under test as the only executable of a release. */
async function packRelease(folder: string): Promise<void> {
  using executables = tempFolder();
  const name = `serf-${Deno.build.os}-${Deno.build.arch}`
    .replace("x86_64", "x64").replace("aarch64", "arm64");
  Deno.symlinkSync(SERF_FILE[0], `${executables.path}/${name}`);
  // No page installs the npm archive, which is slow to build.
  Deno.writeTextFileSync(executables.at(`serf-serf-${VERSION}.tgz`), "");
  const { stderr } = await run([
    ...[Deno.execPath(), "run", "--quiet", "-A", "build/release.ts"],
    ...[`-executables=${executables.path}`, `-output=${folder}`],
    "-self-extracting",
  ]);
  assert.match(
    stderr,
    /^(.* is not installed, .*\n)*Not in this release: .*\n$/,
  );
}

async function followOnMachines(
  page: Page,
  blocks: readonly Block[],
): Promise<void> {
  await using cluster = await DebianCluster.boot(page.machines ?? [], page);
  await using terminals = new AsyncDisposableStack();
  const readers = new Map<string, Reader>();
  for (const [name, machine] of cluster.machines) {
    // A reboot ends the terminal, and the reader opens another.
    const byBoot = new Map<number, Sandbox>();
    if (page.isOrdinaryUser) {
      byBoot.set(machine.pid, terminals.use(await Sandbox.ofUser(machine)));
    }
    const terminal = () => {
      const { pid } = machine;
      const open = byBoot.get(pid) ?? terminals.use(Sandbox.on(machine));
      byBoot.set(pid, open);
      return open;
    };
    readers.set(name, new Reader(terminal));
  }
  if (page.continuesStart) {
    for (const machine of cluster.machines.values()) {
      await machine.addUnpacked();
    }
    const [steps = ""] = read("docs/start.md").split(SET_UP.endsBefore);
    await follow(SET_UP, blocksOf(steps), readers);
  }
  const guides = guidesBefore(page);
  for (const path of guides) {
    const guide = { ...PAGES[path], after: [] };
    await follow(guide, blocksOf(read(path)), readers);
  }
  await follow(page, blocks, readers);
  if (page.endsCluster) return;
  for (const path of guides.toReversed()) {
    await follow({ after: PAGES[path]?.after ?? [] }, [], readers);
  }
}

/** @param readers one for each machine, by its name */
async function follow(
  page: Page,
  blocks: readonly Block[],
  readers: ReadonlyMap<string, Reader>,
): Promise<void> {
  const all = [...readers.keys()];
  const doOn = async (
    names: readonly string[],
    act: (reader: Reader) => Promise<void>,
  ): Promise<void> => {
    for (const name of names) {
      const reader = readers.get(name);
      assert.ok(reader, `the page has no machine ${name}`);
      await act(reader).catch((error: Error) => {
        throw name === "" ? error : new Error(`On ${name}`, { cause: error });
      });
    }
  };
  await doOn(all, (reader) => reader.succeed(page.before));
  let place = all;
  for (const block of blocks) {
    const note = noteFor(page, block);
    if (note.on !== undefined) place = [note.on];
    if (note.skipped !== undefined) continue;
    const names = block.machines ?? place;
    await doOn(names, (reader) => reader.follow(block, note));
    for (const path of note.copied ?? []) {
      const text = await readers.get(names[0] ?? "")?.read(path) ?? "";
      await doOn(all, (reader) => reader.write(path, text));
    }
  }
  for (const step of [page.after].flat()) {
    await doOn(all, (reader) => reader.succeed(step));
  }
}

/** Sits at one machine. */
class Reader {
  /** @param terminal returns the terminal that is open now */
  constructor(private readonly terminal: () => Sandbox) {}

  get #sandbox(): Sandbox {
    return this.terminal();
  }

  async follow(block: Block, note: Note): Promise<void> {
    await this.succeed(note.first);
    if (block.kind === "command") {
      await this.#type(block, note);
    } else if (note.file !== undefined) {
      await this.write(note.file, block.text);
    }
    await this.succeed(note.last);
  }

  async read(path: string): Promise<string> {
    const { code, text } = await this.#sandbox.run(`cat ${path}`);
    assert.equal(code, 0, text);
    return text;
  }

  async write(path: string, text: string): Promise<void> {
    await this.succeed(`cat > ${path} << 'END'\n${text.trimEnd()}\nEND`);
  }

  async succeed(commands: string | undefined): Promise<void> {
    if (commands === undefined) return;
    const { code, text } = await this.#sandbox.run(commands);
    assert.equal(code, 0, `${commands}\n${text}`);
  }

  async #type(typed: Typed, note: Note): Promise<void> {
    const command = Object.entries(note.fill ?? {}).reduce(
      (text, [word, value]) => text.replaceAll(word, value),
      typed.text,
    );
    if (STARTS_AGENT.test(command)) {
      // One at the same address can only follow the other.
      const address = bindOf(command);
      await this.#sandbox.interrupt((other) => bindOf(other) === address);
      const { more = "" } = note;
      await this.#sandbox.start(`${command.replace(/ &$/, "")} ${more}`);
    } else if (STREAMS.test(command)) {
      await this.#sandbox.start(command, note.stays ?? RECORD);
    } else if (note.stays !== undefined) {
      await this.#sandbox.start(command, note.stays);
      await this.#sandbox.interrupt((other) => other === command);
    } else {
      await this.#compare({ ...typed, text: command });
    }
  }

  async #compare({ text: command, output }: Typed): Promise<void> {
    let last = "";
    const isAsOnPage = async () => {
      const { code, text } = await this.#sandbox.run(command);
      last = `${command}\nexits with ${code} and prints:\n${text}`;
      return output === undefined ? code === 0 : isShown(output, text);
    };
    const waitOptions = { withinMs: DEADLINE_MS, everyMs: POLL_MS };
    const isRight = ONLY_READS.test(command)
      ? await comesTrue(isAsOnPage, waitOptions)
      : await isAsOnPage();
    assert.ok(
      isRight,
      last + (output === undefined ? "" : `not, as on the page:\n${output}`),
    );
  }
}

/** Undefined for commands that start no agent. */
function bindOf(command: string): string | undefined {
  if (!STARTS_AGENT.test(command)) return undefined;
  return / -bind=(\S+)/.exec(command)?.[1] ?? "";
}
