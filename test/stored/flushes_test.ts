/**
 * A power cut destroys no file, and undoes no finished command.
 *
 * Two agents, the commands and our scripts run under `strace`. After each action, every change
 * must be flushed, unless a list below names the file. No file may ever be replaced by a file that
 * is not flushed.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { randomKey } from "../tools/e2e/harness.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { DiskTrace } from "../tools/faults/disk_trace.ts";
import { type Folder, publicFolder, tempFolder } from "../tools/folder.ts";
import { SerfProcess } from "../tools/process.ts";
import { lacks, lacksOwnMounts } from "../tools/programs.ts";
import { run } from "../tools/run.ts";
import { SERF } from "../tools/serf.ts";
import { until, untilTrue } from "../tools/until.ts";

const PAYLOAD = "the file of an event";
const PAYLOAD_DIGEST = createHash("sha256").update(PAYLOAD).digest("hex");

/** Patterns for "WHAT of PATH", by their reason. */
type Exceptions = Readonly<Record<string, RegExp>>;

const NEVER_FLUSHED: Exceptions = {
  "a lock ends with its process": /\.serf-lock$/,
  "nothing reads a temporary file that returns": /^removal .*\.(new|check)$/,
  "a power cut restarts the program, so it needs no reload": /\.serf\.pending$/,
  "the first good cycle removes it again": /^removal .*\.serf\.refused$/,
  "the next start removes it again": /^removal of .\/events\/handler-/,
  "an event does not wait for its file": new RegExp(PAYLOAD_DIGEST),
  "an event does not wait for its clock": /^content of .\/state\/snapshot$/,
  "an event does not wait for its handler's position":
    /^content of .\/events\/handler-\w+$/,
  "an event does not wait for a new file of the log": /^name .*\.jsonl$/,
  "a lost first snapshot means another first start": /^name .*\/snapshot$/,
  "the note of a planned restart must not outlive a boot": / of .\/run\//,
  "`plugin new` replaces nothing, and the user edits the file": /\.liquid$/,
};

const FLUSHED_LATER: Exceptions = {
  "the event log is flushed each second": / of .\/events\//,
  "what an agent learns from others is saved in the background":
    /^(content|name) .*(snapshot(\.servers|\.compact)?|\.serf\.members)(\.new)?$/,
  "a push waits only for the sender's copy": / of b\/bodies\//,
  "this plug-in follows the members, not a command": / of a\/pool\//,
};

/** The other pushes show that the table is flushed before that. */
const AFTER_INSTALLATION: Exceptions = {
  "the table is replaced once more, to note the version in use":
    /^(name of a\/bodies\/configs\.json|\w+ of a\/bodies\/\.?configs\.json\..*)$/,
};

function lossesOf(trace: DiskTrace, ...lists: Exceptions[]): string[] {
  const patterns = lists.flatMap((list) => Object.values(list));
  return trace.losses().map(({ what, path }) => `${what} of ${path}`).filter((
    loss,
  ) => loss.startsWith("old") || !patterns.some((each) => each.test(loss)));
}

interface Member {
  /** Has all its files. Each kind has its own directory, or one flush could hide the lack of another. */
  readonly home: string;
  readonly bind: string;
  readonly rpc: string;
}

function setUp(
  folder: Folder,
  name: string,
  key: string,
  settings: Record<string, unknown>,
): Member {
  const home = folder.at(`disk/${name}`);
  const [bind, rpc] = [freeAddress().text, freeAddress().text];
  for (const each of ["state", "tags", "run", "app", "tokens"]) {
    Deno.mkdirSync(`${home}/${each}`, { recursive: true });
  }
  const config = {
    node_name: name,
    bind,
    rpc_addr: rpc,
    snapshot_path: `${home}/state/snapshot`,
    rejoin_after_leave: true,
    keyring_file: folder.write(`disk/${name}/keys/ring`, JSON.stringify([key])),
    bodies_dir: `${home}/bodies`,
    bodies_port: freeAddress().port,
    event_log: `${home}/events`,
    event_handlers: [
      "query:deploy=true",
      { filter: "user:job", script: "cat", resume: "job" },
    ],
    ...settings,
  };
  folder.write(`disk/${name}/etc/agent.json`, JSON.stringify(config));
  return { home, bind, rpc };
}

Deno.test("the agent and the commands flush what they store", {
  ignore: lacks("strace", "unshare") || lacksOwnMounts(),
}, async (t) => {
  using folder = tempFolder({
    "disk/a/pool/pools.yml": "cache:\n  listen: 127.0.0.1:22121\n",
  });
  const key = randomKey(32);
  const app = folder.at("disk/a/app/app.conf");
  const a = setUp(folder, "a", key, {
    plugins: [{
      use: "config-sync",
      config: "app",
      file: app,
      reload: ["true"],
      verify: ["grep", "good", app],
    }],
    allow_drain: true,
  });
  const b = setUp(folder, "b", key, {
    start_join: [a.bind],
    tags_file: folder.at("disk/b/tags/tags"),
  });
  const trace = new DiskTrace(folder.at("disk"));
  await using agents = new AsyncDisposableStack();

  async function start(
    { home }: Member,
    through: readonly string[] = [],
  ): Promise<SerfProcess> {
    const agent = agents.use(
      new SerfProcess(["agent", `-config-dir=${home}/etc`], {
        through: [...through, ...trace.through],
        env: { RUNTIME_DIRECTORY: `${home}/run` },
      }),
    );
    await agent.ready();
    return agent;
  }

  function settle(): Promise<void> {
    return untilTrue(
      "all files are flushed",
      () => lossesOf(trace, NEVER_FLUSHED).join(", ") || true,
    );
  }

  /** Runs a command, in which `~` stands for the member's directory. */
  async function serf(
    line: string,
    { at = a, stdin = "", code = 0, later = {} as Exceptions } = {},
  ): Promise<void> {
    const args = line.split(" ").map((word) => word.replace("~", at.home));
    const result = await run([...trace.through, ...SERF, ...args], {
      env: { SERF_RPC_ADDR: at.rpc },
      stdin,
    });
    const losses = lossesOf(trace, NEVER_FLUSHED, FLUSHED_LATER, later);
    assert.equal(result.code, code, line + result.stdout + result.stderr);
    assert.deepEqual(losses, [], `after "${line}": ${losses.join(", ")}`);
    await settle();
  }

  const agent = await start(a);
  await start(b);
  await settle();

  await t.step("drains, tags and rollouts", async () => {
    await serf("tags -set role=cache -set port=11211", { at: b });
    for (const at of [a, b]) {
      await serf("drain", { at });
      await serf("drain -undo", { at });
    }
    await serf(
      "rollout -drain -drain-wait=0s -settle=0s -where=name=a deploy v1",
    );
  });

  await t.step("keys and tokens", async () => {
    await serf("keygen -keyring-file=~/keys/first");
    await serf("keys -rotate");
    await serf("token create ci -allow=read -tokens-file=~/tokens/tokens");
    await serf("token revoke ci -tokens-file=~/tokens/tokens");
  });

  await t.step("checks, also if the reload fails", async () => {
    await serf("check add web -exec=true -dir=~/etc");
    await serf("check remove web -dir=~/etc");
    await serf("check add web -exec=true");
    const broken = folder.write(
      "disk/a/etc/broken.json",
      '{"plugins": [{"use": "unknown"}]}',
    );
    await serf("check add db -exec=true", { code: 1 });
    await serf("check remove web", { code: 1 });
    Deno.removeSync(broken);
    await serf("check remove web");
  });

  await t.step("pushes, and their rollbacks", async () => {
    await serf("config push app -", { stdin: "bad first", code: 1 });
    assert.ok(!existsSync(app));
    const later = AFTER_INSTALLATION;
    await serf("config push app -", { stdin: "good 1", later });
    await serf("config push -batch=1 -settle=0s app -", {
      stdin: "good 2",
      later,
    });
    await serf("config push app -", { stdin: "bad", code: 1 });
    assert.equal(Deno.readTextFileSync(app), "good 2");
    await serf("config rollback app", { later });
    await serf("config push -wait=false other -", { stdin: "other" });
  });

  await t.step("events, also with the content of a pushed file", async () => {
    await serf("event job");
    for (const stdin of [PAYLOAD, "other"]) {
      await serf("event -file=- job", { stdin });
    }
  });

  await t.step("plug-ins", async () => {
    await serf("plugin new hosts -dir=~");
    await serf(
      "plugin install twemproxy -where=role=cache -set=pool=cache " +
        "-set=file=~/pool/pools.yml -set=nutcracker=true -set=restart=true",
    );
    const hasPoolFile = () =>
      readdirSync(`${a.home}/bodies`).some((name) => name.endsWith(".members"));
    await until("the pool is stored", hasPoolFile);
    await settle();
    await serf("plugin remove twemproxy");
    assert.ok(!hasPoolFile());
  });

  await t.step("a restart, and a drain file that is a mount", async () => {
    await serf("drain");
    await agent.end("SIGSTKFLT");
    const file = `${a.home}/state/snapshot.drain`;
    const mount = 'mount --bind "$0" "$0" && exec "$@"';
    await start(a, ["unshare", "-m", "sh", "-c", mount, file]);
    await settle();
    await serf("drain -reason=again");
    await serf("drain -undo");
    assert.equal(Deno.statSync(file).size, 0);
    await serf("leave", { at: b });
    await serf("force-leave -prune b");
  });
});

Deno.test("our scripts flush what they store", {
  ignore: lacks("strace", "setpriv") || lacksOwnMounts(),
}, async () => {
  using folder = publicFolder();
  for (const name of ["pushed", "servers", "handler"]) {
    folder.write(`disk/${name}/file`, "# by hand\n");
  }
  const copies = folder.at("disk/copies");
  const trace = new DiskTrace(folder.at("disk"));
  for (const [name, prefix] of [["pushed", "any-content "], ["servers", ""]]) {
    const check = `test -s ${folder.at(`disk/${name}/.file.serf.new`)}`;
    const list = folder.write("commands", prefix + check);
    const { stdout } = await run(
      [...trace.through, "packaging/root/serf-root", list, "nobody", copies],
      { stdin: `write-file 6 644 ${check}\n# new\n` },
    );
    assert.equal(stdout.trim(), "exit 0");
  }
  assert.equal(
    Deno.readTextFileSync(copies + folder.at("disk/pushed/file")),
    "# by hand\n",
  );

  Deno.chmodSync(folder.write("serf", "#!/bin/sh\n"), 0o755);
  await run([...trace.through, "packaging/handlers/haproxy.sh"], {
    env: {
      PATH: `${folder.path}:${Deno.env.get("PATH")}`,
      HAPROXY_CONFIG: folder.at("disk/handler/file"),
      HAPROXY_RELOAD: "true",
    },
  });
  // The previous list of servers may return, because it is written again after each start.
  assert.deepEqual(lossesOf(trace), [
    "name of servers/file",
    "name of handler/file",
  ]);
});
