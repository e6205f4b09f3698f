import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ConfigError } from "../../lib/system/start_error.ts";
import {
  DEFAULT_SETTINGS,
  type MergedSettings,
  type SettingName,
} from "../../lib/agent/config/table.ts";
import { OpenParts } from "../../lib/agent/open_parts.ts";
import { Reloader, type ReloadTarget } from "../../lib/agent/reload.ts";
import type { RpcReloadReport } from "../../lib/rpc/protocol.ts";

const AT_START: MergedSettings = {
  ...DEFAULT_SETTINGS,
  tags: new Map([["a", "1"]]),
};

/** Records what a reload changes. */
class FakeTarget implements ReloadTarget {
  readonly calls: string[] = [];
  tagsError: string | undefined;
  /** Puts settings in force, and names those whose files have a new content. */
  apply: () => SettingName[] = () => [];
  readonly reloader = new Reloader(AT_START, this, new OpenParts());

  prepareReload(): Promise<() => SettingName[]> {
    return Promise.resolve(this.apply);
  }

  setTags(tags: ReadonlyMap<string, string>): Promise<boolean> {
    this.calls.push(`tags ${[...tags].join(" ")}`);
    return this.tagsError === undefined
      ? Promise.resolve(false)
      : Promise.reject(new Error(this.tagsError));
  }

  say(message: string): void {
    this.calls.push(`say ${message}`);
  }

  /** What the last `reload` has reported. */
  report: RpcReloadReport | undefined;

  async reload(changes: Partial<MergedSettings>): Promise<string[]> {
    this.calls.length = 0;
    this.report = await this.reloader.reload(() =>
      Promise.resolve({ ...AT_START, ...changes })
    );
    return [...this.calls];
  }
}

/** Reads the settings of the start, and what belongs to them. */
async function readAgain(
  prepare: (next: MergedSettings) => Promise<void>,
): Promise<MergedSettings> {
  await prepare(AT_START);
  return AT_START;
}

const BEGINS = "say Reloading configuration...";

Deno.test("Reloader applies tags and the effect of signals", async () => {
  const target = new FakeTarget();
  assert.deepEqual(
    await target.reload({
      logLevel: "debug",
      eventHandlers: ["x", "y"],
      tags: new Map([["b", "2"]]),
      leaveOnTerminate: true,
    }),
    [BEGINS, "tags b,2"],
  );
  assert.equal(target.reloader.current.leaveOnTerminate, true);
  assert.deepEqual(target.report, {
    changed: ["tags", "log_level", "event_handlers", "leave_on_terminate"],
    needRestart: [],
    problems: [],
  });
  await target.reload({});
  assert.equal(target.reloader.current.leaveOnTerminate, false);
});

Deno.test("Reloader sees a change inside of a plug-in's entry", async () => {
  const target = new FakeTarget();
  const withChecks = (text: string) => ({
    plugins: [new Map([["use", "haproxy"], ["server_args", text]])],
  });
  await target.reload(withChecks("check"));
  await target.reload(withChecks("check inter 1s"));
  assert.deepEqual(target.report?.changed, ["plugins"]);
  await target.reload(withChecks("check inter 1s"));
  assert.deepEqual(target.report?.changed, []);
});

Deno.test("Reloader names settings that need a restart, until they are undone", async () => {
  const target = new FakeTarget();
  const said = (await target.reload({
    profile: "wan",
    disableCompression: true,
    enableCompression: true,
    tagsFile: "a",
    role: "x",
    logLevel: "warn",
  })).at(-1);
  const expected = "say Changed, but used only after a restart: " +
    "tags_file, profile, -disable-compression";
  assert.equal(said, expected);
  assert.deepEqual(target.report, {
    changed: ["log_level"],
    needRestart: ["tags_file", "profile", "-disable-compression"],
    problems: [],
  });
  assert.equal(
    (await target.reload({ profile: "wan" })).at(-1)?.slice(-7),
    "profile",
  );
  assert.deepEqual(await target.reload({}), [BEGINS, "tags a,1"]);
});

Deno.test("Reloader fails while a door has its old lock, and applies the rest", async () => {
  const target = new FakeTarget();
  const changes = {
    rpcAddr: "127.0.0.1:7374",
    encryptKey: "k",
    profile: "wan",
  };
  for (const changed of [["log_level"], []]) {
    const said = await target.reload({ ...changes, logLevel: "warn" });
    const problem = "Restart the agent: encrypt_key, rpc_addr affect access " +
      "to this agent, and still have their old values";
    assert.deepEqual(said.slice(-2), [
      "say Changed, but used only after a restart: profile, encrypt_key, rpc_addr",
      `say ${problem}`,
    ]);
    assert.deepEqual(target.report, {
      changed,
      needRestart: ["profile", "encrypt_key", "rpc_addr"],
      problems: [problem],
    });
  }
});

Deno.test("Reloader keeps the name of the cluster until a restart", async () => {
  const target = new FakeTarget();
  const tags = new Map([["a", "1"]]);
  assert.deepEqual(await target.reload({ clusterName: "x", tags }), [
    BEGINS,
    "tags a,1",
    "say Changed, but used only after a restart: cluster_name",
    "say Restart the agent: cluster_name affects access to this agent, and still has its old value",
  ]);
  assert.deepEqual(target.report?.changed, []);
});

Deno.test("Reloader reports files with a new content", async () => {
  const target = new FakeTarget();
  target.apply = () => ["tokensFile"];
  const { changed } = await target.reloader.reload(readAgain);
  assert.deepEqual(changed, ["tokens_file"]);
});

Deno.test("Reloader changes nothing if the settings cannot be read or used", async () => {
  const target = new FakeTarget();
  await assert.rejects(
    target.reloader.reload(() =>
      Promise.reject(new ConfigError("Error decoding 'x': EOF"))
    ),
    { message: "Error decoding 'x': EOF" },
  );
  assert.deepEqual(target.calls, [
    BEGINS,
    "say Error decoding 'x': EOF",
    "say Failed to reload configs",
  ]);
  assert.equal(target.reloader.current, AT_START);
  await assert.rejects(
    target.reloader.reload(() => Promise.reject(new TypeError("a bug"))),
    TypeError,
  );
});

Deno.test("Reloader reports tags that cannot be used", async () => {
  const target = new FakeTarget();
  target.tagsError = "Encoded length of tags exceeds limit of 512 bytes";
  assert.deepEqual((await target.reload({})).slice(-2), [
    "tags a,1",
    `say Failed to update tags: ${target.tagsError}`,
  ]);
  await target.reload({ tags: new Map([["b", "2"]]) });
  assert.deepEqual(target.report, {
    changed: [],
    needRestart: [],
    problems: [`Failed to update tags: ${target.tagsError}`],
  });
});

Deno.test("Reloader puts files in force without waiting for the tags, and reports only its own error", async () => {
  const target = new FakeTarget();
  const isKnown = Promise.withResolvers<void>();
  target.setTags = () => isKnown.promise.then(() => false);
  const isInForce = Promise.withResolvers<void>();
  target.apply = () => {
    isInForce.resolve();
    return [];
  };
  const first = target.reloader.reload(readAgain);
  await isInForce.promise;
  target.apply = () => assert.fail("its files are not in force");
  await assert.rejects(
    target.reloader.reload(async (prepare) => {
      await prepare(AT_START);
      throw new ConfigError("Error reading 'x': EOF");
    }),
    { message: "Error reading 'x': EOF" },
  );
  isKnown.resolve();
  assert.deepEqual((await first).problems, []);
});

Deno.test("reloads that come during a read wait for it, and share one more read", async () => {
  const { reloader } = new FakeTarget();
  const slow = Promise.withResolvers<MergedSettings>();
  const first = reloader.reload(() => slow.promise);
  await setImmediate();
  let reads = 0;
  const read = () => {
    reads++;
    return Promise.resolve({ ...AT_START, logLevel: "warn" });
  };
  const later = [reloader.reload(read), reloader.reload(read)];
  await setImmediate();
  assert.equal(reads, 0);
  slow.reject(new ConfigError("Error decoding 'x': EOF"));
  await assert.rejects(first, ConfigError);
  for (const { changed } of await Promise.all(later)) {
    assert.deepEqual(changed, ["log_level"]);
  }
  assert.equal(reads, 1);
});

Deno.test("Reloader gives up on files that hang, and starts no second read", async () => {
  const target = new FakeTarget();
  const late = Promise.withResolvers<boolean>();
  const reloader = new Reloader(
    AT_START,
    target,
    new OpenParts(),
    () => late.promise,
  );
  const hanging = Promise.withResolvers<MergedSettings>();
  let reads = 0;
  const read = () => {
    reads++;
    return hanging.promise;
  };
  const first = assert.rejects(reloader.reload(read), ConfigError);
  await setImmediate();
  const second = assert.rejects(reloader.reload(read), ConfigError);
  late.resolve(true);
  await first;
  await second;
  const fails = (reason: string) => [
    `say ${reason}`,
    "say Failed to reload configs",
  ];
  assert.deepEqual(target.calls, [
    BEGINS,
    ...fails("The files could not be read within 10s"),
    BEGINS,
    ...fails("The files of the last reload are still being read"),
  ]);
  assert.equal(reads, 1);
  // The late result is ignored, but the next reload may read again.
  hanging.resolve({ ...AT_START, leaveOnTerminate: true });
  await hanging.promise;
  assert.equal(reloader.current, AT_START);
  await reloader.reload(read);
  assert.equal(reloader.current.leaveOnTerminate, true);
});
