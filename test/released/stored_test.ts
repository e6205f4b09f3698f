/**
 * What becomes of stored files: those that earlier releases wrote, those of a later one, and
 * damaged ones. `make_stored.sh` has made the files by running each release.
 *
 * In the files, one user event is done, and the handler `deploy` still has to get e2 and e3.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { relative } from "node:path";
import { readTokensFile } from "../../lib/access/access_file.ts";
import { PushedFileKeeper } from "../../lib/parts/pushed_files/pushed_files.ts";
import { ResumedHandlers } from "../../lib/parts/handlers/resumed_handlers.ts";
import { parseHandler } from "../../lib/parts/handlers/spec.ts";
import { readKeyRecord, writeKeyRecord } from "../../lib/access/keyring.ts";
import { readKeyringFile } from "../../lib/access/keyring_file.ts";
import { readTagsFile } from "../../lib/agent/tags/tags_file.ts";
import { FILE_METRICS } from "../../lib/parts/pushed_files/metrics.ts";
import { JournalDisk } from "../../lib/parts/journal/disk.ts";
import { Journal } from "../../lib/parts/journal/journal.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import { Random } from "../../lib/kit/random.ts";
import { FileStore } from "../../lib/parts/pushed_files/store.ts";
import { openSnapshotFile } from "../../lib/disk/snapshot_disk.ts";
import { historyOf } from "../../lib/serf/snapshot/file.ts";
import { DEFAULT_SETTINGS } from "../../lib/agent/config/table.ts";
import { DrainFile } from "../../lib/agent/tags/drain_file.ts";
import { ServerStore } from "../../lib/views/server_store.ts";
import { MemberStore } from "../../lib/parts/plugins/lists/member_store.ts";
import { compileSelection } from "../../lib/selection/selection.ts";
import { FakeViews, NO_OTHERS } from "../tools/fake_views.ts";
import { until } from "../tools/until.ts";
import { RELEASES as ALL_RELEASES } from "./releases.ts";

/** A release has no files here if it stored the same as the release before it. */
const RELEASES = ALL_RELEASES.filter((release) =>
  existsSync(storedBy(release))
);
/** The releases that store a drain and the servers of lists beside the snapshot. */
const SINCE_0_2_1 = RELEASES.slice(RELEASES.indexOf("ade7060"));
/** The releases that store a pool file, and tags in the snapshot. */
const SINCE_0_2_3 = RELEASES.slice(RELEASES.indexOf("12b2982"));
/** The releases that store whether a pushed file is private. */
const SINCE_0_3_0 = RELEASES.slice(RELEASES.indexOf("cd4e7e1"));
const SPELLINGS = ["absolute", "relative", "linked"] as const;
type Spelling = typeof SPELLINGS[number];
const SEGMENT = "events/000000000001.jsonl";
const RUNS = "events/runs";
const POSITION = "events/handler-deploy";
const CONFIGS = "bodies/configs.json";
const ROTATION = "keyring.rotation";

/** What an agent finds in its files, as texts. */
interface Found {
  /** What a consumer gets that has seen all until the event e1, and what it is told to miss. */
  readonly consumer: string;
  /** The events that the handler gets. */
  readonly handler: string;
  readonly configs: string;
  readonly rotation: string;
  readonly tokens: string;
}

const WHOLE: Found = {
  consumer: "e2 e3",
  handler: "e2 e3",
  configs: "app",
  rotation: "revision 2",
  tokens: "ci",
};

/** A file in another form, what the agent still finds, and what it says. */
interface Row {
  readonly file: string;
  readonly now: (text: string) => string;
  readonly found: Partial<Found>;
  readonly said?: RegExp;
}

const NEWER = /was written by Serf 9\.1\.0 in format 9, and Serf \S+ reads fo/;
const REFUSED: Partial<Found> = { consumer: "refused", handler: "refused" };
const half = (text: string) => text.slice(0, text.length / 2);

const ROWS: Readonly<Record<string, Row>> = {
  "segment, newer": {
    file: SEGMENT,
    now: () => 'format 9 serf 9.1.0\n{"number": 1}\n',
    found: REFUSED,
    said: NEWER,
  },
  "segment, newer without a word": {
    file: SEGMENT,
    now: (text) => text.replace(/^(\d+) (\d+) /gm, "[$1,$2] "),
    found: { consumer: "", handler: "" },
    said: /no event that can be read. It was renamed to .*\.aside-/,
  },
  "segment, extra field": {
    file: SEGMENT,
    now: (text) => text.replaceAll("}\n", ',"more":1}\n'),
    found: {},
  },
  "segment, truncated": {
    file: SEGMENT,
    // In the middle of e3.
    now: (text) => text.slice(0, text.indexOf('"name":"e3"')),
    found: { consumer: "e2", handler: "e2" },
    said: /The last event in .* was not written completely, and is gone/,
  },
  "runs, newer": {
    file: RUNS,
    now: (text) => `format 9 serf 9.1.0\n${text}`,
    found: REFUSED,
    said: NEWER,
  },
  "runs, extra field": {
    file: RUNS,
    now: (text) => text.replace(/\n$/, " more\n"),
    found: {},
    said: /runs is damaged. It was renamed to/,
  },
  "runs, truncated": {
    file: RUNS,
    now: half,
    found: {},
    said: /runs is damaged. It was renamed to/,
  },
  "position, newer": {
    file: POSITION,
    now: (text) => `v2 ${text}`,
    found: { handler: "" },
    said: /deploy is damaged, .* Its events stay in the event log/,
  },
  "position, extra field": {
    file: POSITION,
    now: (text) => text.replace(/ {5}\n/, " more\n"),
    found: { handler: "" },
    said: /deploy is damaged, .* Its events stay in the event log/,
  },
  "position, truncated": {
    file: POSITION,
    now: half,
    found: { handler: "" },
    said: /deploy is damaged, .* Its events stay in the event log/,
  },
  "configs, newer": {
    file: CONFIGS,
    now: (text) => `{"format": 9, "serf": "9.1.0", "configs": ${text}}`,
    found: { configs: "" },
    said: NEWER,
  },
  "configs, extra field": {
    file: CONFIGS,
    now: (text) => text.replace("}", ',"more":1}'),
    found: {},
  },
  "configs, truncated": {
    file: CONFIGS,
    now: half,
    found: { configs: "" },
    said:
      /configs.json is damaged. It was renamed to .* Its contents will be restored/,
  },
  "rotation, newer": {
    file: ROTATION,
    now: (text) =>
      text.replace(/(,"format".*)?\}/, ',"format":9,"serf":"9.1.0"}'),
    found: { rotation: "" },
    said: NEWER,
  },
  "rotation, extra field": {
    file: ROTATION,
    now: (text) => text.replace("}", ',"more":1}'),
    found: {},
  },
  "rotation, truncated": {
    file: ROTATION,
    now: half,
    found: { rotation: "" },
    said: /rotation is damaged. It was renamed to/,
  },
  "tokens, newer": {
    file: "tokens",
    now: (text) => `{"format": 9, "serf": "9.1.0", "tokens": ${text}}`,
    found: { tokens: "refused" },
    said: NEWER,
  },
  "tokens, extra field": {
    file: "tokens",
    now: (text) => text.replace('"name"', '"more": 1, "name"'),
    found: { tokens: "refused" },
    said: /token 1: unknown key "more"/,
  },
  "tokens, truncated": {
    file: "tokens",
    now: half,
    found: { tokens: "refused" },
    said: /Failed to read tokens file/,
  },
};

function storedBy(release: string): string {
  return `${import.meta.dirname}/${release}/stored`;
}

/** An agent's directory with the files of a release. */
class Folder implements AsyncDisposable {
  readonly #root = Deno.makeTempDirSync({ prefix: "serf_stored_" });
  /** The directory, as the agent is given it. */
  readonly path: string;
  readonly said: string[] = [];
  /** The cursor after the event e1. */
  readonly #since: string;

  constructor(release: string, spelling: Spelling = "absolute") {
    const real = `${this.#root}/files`;
    Deno.mkdirSync(real);
    Deno.symlinkSync(real, `${this.#root}/link`);
    this.path = {
      absolute: real,
      relative: relative(".", real),
      linked: `${this.#root}/link`,
    }[spelling];
    const from = storedBy(release);
    for (const directory of ["", "events", "bodies"]) {
      Deno.mkdirSync(`${this.path}/${directory}`, { recursive: true });
      for (const { name, isFile } of Deno.readDirSync(`${from}/${directory}`)) {
        if (!isFile) continue;
        const text = Deno.readTextFileSync(`${from}/${directory}/${name}`);
        const own = name === "configs" ? "configs.json" : name;
        Deno.writeTextFileSync(`${this.path}/${directory}/${own}`, text);
      }
    }
    const position = Deno.readTextFileSync(`${from}/${POSITION}`);
    this.#since = position.slice(0, position.indexOf(" "));
  }

  /** The contents of all files. */
  texts(): string[] {
    return ["", "events", "bodies"].flatMap((directory) =>
      [...Deno.readDirSync(`${this.path}/${directory}`)]
        .filter(({ isFile }) => isFile)
        .map(({ name }) =>
          Deno.readTextFileSync(`${this.path}/${directory}/${name}`)
        )
    );
  }

  /** Opens everything as an agent does at its start. */
  async open(): Promise<Found> {
    const warn = (text: string) => this.said.push(text);
    const record = await readKeyRecord(`${this.path}/keyring`, warn);
    const tokens = await this.#orRefused(async () => {
      const entries = await readTokensFile(`${this.path}/tokens`);
      return entries.map(({ name }) => name).join(" ");
    });
    return {
      ...await this.#events(),
      configs: [...(await this.configs()).digests().keys()].join(" "),
      rotation: record === undefined ? "" : `revision ${record.revision}`,
      tokens,
    };
  }

  async configs(): Promise<PushedFileKeeper> {
    const store = await FileStore.open(
      `${this.path}/bodies`,
      () => true,
      new Metrics().of(FILE_METRICS),
    );
    const keeper = new PushedFileKeeper({
      store,
      random: new Random(1),
      fetch: ({ sha256 }) => Promise.resolve({ isStored: store.has(sha256) }),
      fetchPeerTables: () => Promise.resolve([]),
      keys: () => [],
      log: () => {},
    });
    await keeper.load((text) => this.said.push(text));
    return keeper;
  }

  async #events(): Promise<Pick<Found, "consumer" | "handler">> {
    const text = Deno.readTextFileSync(`${this.path}/${SEGMENT}`);
    const nowMs = Number(/^\S* ?(\d{13}) /m.exec(text)?.[1] ?? 0) + 60_000;
    const log = (_: unknown, text: string) => this.said.push(text);
    const directory = `${this.path}/events`;
    let events: Journal | undefined;
    const refusal = await this.#orRefused(async () => {
      const disk = await JournalDisk.open({
        directory,
        bytesMax: 1_048_576,
        log,
      });
      events = new Journal({ now: () => nowMs, disk });
      return "";
    });
    if (events === undefined) return { consumer: refusal, handler: refusal };
    const page = await events.read({ since: this.#since, max: 100, waitMs: 0 });
    const consumer = page.records.map((each) => JSON.parse(each))
      .filter(({ type }) => type === "user").map(({ name }) => name).join(" ");
    const handled: string[] = [];
    const handlers = new ResumedHandlers({
      journal: events,
      folder: directory,
      run(_, event) {
        handled.push("name" in event ? event.name : event.type);
        return Promise.resolve(true);
      },
      log,
      onLost: (count) => this.said.push(`${count} events are lost`),
    });
    const before = this.said.length;
    const spec = { filter: "user", script: "x", resume: "deploy" };
    handlers.replace([{ spec: parseHandler(spec), isRemoved: false }]);
    events.addEvent({
      type: "user",
      name: "last",
      ltime: 9n,
      payload: new Uint8Array(),
      coalesce: false,
    });
    await until(
      "the handler has ended or got all",
      () => handled.includes("last") || this.said.length > before,
    );
    const haveEnded = handlers.stop();
    await events.close();
    await haveEnded;
    return {
      consumer,
      handler: handled.filter((name) => name !== "last").join(" "),
    };
  }

  async #orRefused(read: () => Promise<string>): Promise<string> {
    try {
      return await read();
    } catch (error) {
      this.said.push((error as Error).message);
      return "refused";
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.#root, { recursive: true });
  }
}

for (const release of RELEASES) {
  for (const spelling of SPELLINGS) {
    Deno.test(`an agent finds everything that ${release} has stored, twice, by ${spelling} paths`, async () => {
      await using directory = new Folder(release, spelling);
      const { path, said } = directory;
      assert.deepEqual(await directory.open(), WHOLE);
      assert.equal((await readKeyringFile(`${path}/keyring`)).length, 1);
      const tags = await readTagsFile(`${path}/tags`);
      assert.deepEqual([...tags ?? []], [["role", "web"]]);
      const { disk, restored } = await openSnapshotFile(`${path}/snapshot`, {
        rejoinAfterLeave: false,
      });
      disk.close();
      assert.deepEqual([...historyOf(restored, "n1").members.keys()], ["n1"]);
      // The files now have the form of this release. The handler is done.
      assert.deepEqual(await directory.open(), {
        ...WHOLE,
        consumer: "e2 e3 last",
        handler: "",
      });
      assert.deepEqual(said, []);
    });
  }

  for (
    const [name, { file, now, found, said = /^$/ }] of Object.entries(ROWS)
  ) {
    Deno.test(`stored by ${release}: ${name}`, async () => {
      await using directory = new Folder(release);
      const path = `${directory.path}/${file}`;
      const text = now(Deno.readTextFileSync(path));
      Deno.writeTextFileSync(path, text);
      assert.deepEqual(await directory.open(), { ...WHOLE, ...found });
      assert.match(directory.said.join("\n"), said);
      // What could not be read is still there, but for a torn line.
      const isKept = directory.texts().some((each) => each.startsWith(text));
      const isReadable = said.source === "^$";
      assert.ok(isKept || isReadable || name === "segment, truncated");
    });
  }
}

for (const release of SINCE_0_2_1) {
  Deno.test(`an agent finds the drain and the servers that ${release} has stored`, async () => {
    await using directory = new Folder(release);
    const snapshot = `${directory.path}/snapshot`;
    const drain = await DrainFile.open(snapshot, "n1", {
      log: (_, text) => assert.fail(text),
    });
    const { operator, rollout } = drain.restored;
    assert.ok(operator?.is === "ordered");
    assert.deepEqual([operator.reason, rollout], ["new disk", "deploy"]);
    const servers = await new ServerStore({
      path: `${snapshot}.servers`,
      rules: DEFAULT_SETTINGS,
      members: () => [],
      wallMs: (nowMs) => nowMs,
      warn: assert.fail,
    }).read(0);
    assert.deepEqual(
      servers.map(({ name, ip, tags }) => [name, ip, Object.fromEntries(tags)]),
      [["n1", "127.0.0.1", { role: "web", port: "80" }]],
    );
  });
}

for (const release of SINCE_0_2_3) {
  Deno.test(`a proxy finds the pool and the tags that ${release} has stored`, async () => {
    await using directory = new Folder(release);
    const path = `${directory.path}/pool`;
    const [{ since }] = JSON.parse(Deno.readTextFileSync(path)).members;
    const store = new MemberStore({
      cluster: { ...NO_OTHERS, departureOf: () => undefined },
      selector: compileSelection(
        { tags: new Map([["role", "cache"]]) },
        undefined,
      ),
      poolPort: "port",
      path,
      wallMs: () => since + 60_000,
      warn: assert.fail,
    });
    await store.load();
    const pool = store.update(new FakeViews([]).published);
    await store.close();
    assert.deepEqual(
      pool.map((
        { name, ip, status, tags },
      ) => [name, ip, status, tags.get("slot")]),
      [
        ["c1", "127.0.0.11", "failed", "cache1"],
        ["c2", "127.0.0.12", "failed", "cache2"],
        ["c3", "127.0.0.13", "left", "cache3"],
      ],
    );

    const { disk, restored } = await openSnapshotFile(`${path}.snapshot`, {
      rejoinAfterLeave: false,
    });
    disk.close();
    assert.deepEqual(
      ["c1", "c2", "c3"].map((name) =>
        restored.details?.get(name)?.tags?.get("slot")
      ),
      ["cache1", "cache2", "cache3"],
    );
  });
}

for (const release of SINCE_0_3_0) {
  Deno.test(`a private file that ${release} has stored stays private`, async () => {
    await using directory = new Folder(release);
    const keeper = await directory.configs();
    await keeper.close();
    assert.equal(keeper.versionsOf("app")[0]?.isPrivate, true);
  });
}

Deno.test("new files say their format, and keep fields that they do not know", async () => {
  await using directory = new Folder("4d971d7");
  const { path } = directory;
  const read = (file: string) => Deno.readTextFileSync(`${path}/${file}`);
  const configs = read(CONFIGS);
  Deno.writeTextFileSync(
    `${path}/${CONFIGS}`,
    configs.replace("}", ',"more":1}'),
  );
  const keeper = await directory.configs();
  const sha256 = createHash("sha256").update("").digest("hex");
  Deno.writeTextFileSync(`${path}/bodies/${sha256}`, "");
  await keeper.close();
  const again = await directory.configs();
  await again.learn({ name: "new", sha256, size: 0, pushedMs: 1 }, []);
  await again.close();
  const record = await readKeyRecord(`${path}/keyring`, assert.fail);
  assert.ok(record);
  await writeKeyRecord(`${path}/keyring`, record);
  await directory.open();

  const mark = /"format":1,"serf":"\d[^"]*"\}\]?$/;
  assert.match(read(CONFIGS), mark);
  assert.match(read(CONFIGS), /"more":1/);
  assert.match(read(ROTATION), mark);
  assert.match(read(RUNS), /^format 1 serf \d\S*\n[0-9a-f]{8} 1\n/);
});
