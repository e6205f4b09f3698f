/**
 * Follows advice about traffic beside a real HAProxy, and checks the effect, also after a restart.
 * HAProxy and the agent are reloaded only if the advice says so.
 *
 * `test/e2e/takeover_test.ts` follows the advice about hand-written servers with real agents.
 */

import assert from "node:assert/strict";
import { shellWords } from "../../../../../lib/kit/shell_words.ts";
import { checkOptions } from "../../../../../lib/parts/plugins/entry.ts";
import { loadKind } from "../../../../../lib/parts/plugins/registry.ts";
import type { ViewMember } from "../../../../../lib/views/member.ts";
import { PluginBench, rawEntry } from "../../../../tools/plugins/harness.ts";
import { until } from "../../../../tools/until.ts";
import { get } from "../../web_servers.ts";
import { HaproxyBench } from "./bench.ts";
import { entryFor, memberAt, serving, testWithHaproxy } from "./setup.ts";

type Edit = readonly [from: string, to: string];

interface Row {
  /** The change of HAProxy's file that causes the advice. */
  readonly cause?: Edit;
  readonly options?: object;
  /** Whether the installation gives the advice, and not the status. */
  readonly isFinding?: boolean;
  readonly advice: RegExp;
  /** The change of the file or of the options that it advises. */
  readonly remedy: { readonly edit: Edit } | { readonly options: object };
  /** Whether a third member has no service. */
  readonly hasDeadMember?: boolean;
}

const BACKEND = "\nbackend web\n";
const STATIC: Edit = [BACKEND, `${BACKEND}balance uri\n`];
const NO_LEVEL: Edit = [" level admin", " level user"];
const undo = ([from, to]: Edit): { edit: Edit } => ({ edit: [to, from] });
const SLOTS = { options: { slots: 3 } };

const ROWS: Readonly<Record<string, Row>> = {
  "use the backend": {
    cause: ["default_backend web", "# unused"],
    isFinding: true,
    advice:
      /^When the plug-in is in step, add "default_backend web" to a frontend/,
    remedy: { edit: ["# unused", "default_backend web"] },
  },
  "retry at another server": {
    cause: ["option redispatch", "retries 0"],
    // A check would take the dead member out.
    options: { server_args: "" },
    hasDeadMember: true,
    isFinding: true,
    advice: /^Add "option redispatch 1", "retries 3"/,
    remedy: { edit: ["retries 0", "option redispatch 1\nretries 3"] },
  },
  "raise the level of the socket, at the installation": {
    cause: NO_LEVEL,
    isFinding: true,
    advice: /^Add "level admin"/,
    remedy: undo(NO_LEVEL),
  },
  "raise the level of the socket": {
    cause: NO_LEVEL,
    advice: /Add "level admin"/,
    remedy: undo(NO_LEVEL),
  },
  "set slots, at the installation": {
    cause: STATIC,
    isFinding: true,
    advice: /^Set "slots"/,
    remedy: SLOTS,
  },
  "set slots for a static method": {
    cause: STATIC,
    advice: /Set "slots"/,
    remedy: SLOTS,
  },
  "set slots for many arguments": {
    options: { server_args: `${"inter 1m ".repeat(25)}check` },
    advice: /too many for one command.*Set "slots"/,
    remedy: SLOTS,
  },
  "use a consistent hash": {
    cause: STATIC,
    advice: /add "hash-type consistent"/,
    remedy: { edit: ["balance uri", "balance uri\nhash-type consistent"] },
  },
  "use another method": {
    cause: STATIC,
    advice: /use another "balance"/,
    remedy: { edit: ["balance uri", "balance roundrobin"] },
  },
};

for (const [name, row] of Object.entries(ROWS)) {
  testWithHaproxy(`advice: ${name}`, async (haproxy) => {
    const { cause, options, isFinding, remedy, hasDeadMember } = row;
    if (cause !== undefined) haproxy.edit(...cause);
    await haproxy.reload();
    const members = [
      ...["a", "b"].map((each) => serving(haproxy, each)()),
      ...hasDeadMember ? [memberAt("9")("dead")] : [],
    ];
    const findings = await adviceOfInstallation(haproxy, members, options);
    const entry = entryFor(haproxy, options);
    await using plugin = await PluginBench.start(entry, members);
    await fileHas(haproxy, "server b ");
    const advice = (isFinding ? findings : [await plugin.failure()])
      .find((text) => row.advice.test(text));
    assert.ok(advice, `${findings} ${plugin.status.error?.text}`);
    assert.notEqual(await answersOf(haproxy), "a b");

    if ("edit" in remedy) {
      haproxy.edit(...remedy.edit);
    } else if (advice.includes("run 'serf reload'")) {
      await plugin.change({ ...entry, ...remedy.options });
      await fileHas(haproxy, "server slot1 ");
    }
    if (advice.includes("reload HAProxy")) await haproxy.reload();
    await plugin.inStep();
    assert.equal(await answersOf(haproxy), "a b");
    await restart(haproxy);
    assert.equal(await answersOf(haproxy), "a b");
    await plugin.inStep();
    plugin.set(members.slice(1));
    await plugin.inStep();
    assert.equal(await answersOf(haproxy), "b");
  });
}

testWithHaproxy("advice: use all backups", async (haproxy) => {
  const backup = (name: string) => serving(haproxy, name)({ backup: "yes" });
  const [a, b] = [backup("a"), backup("b")];
  await using plugin = await PluginBench.start(entryFor(haproxy), [b]);
  await plugin.inStep();
  plugin.set([a, b]);
  await plugin.inStep();
  await warns(plugin, /Reload it\. .* add "option allbackups" first$/);
  haproxy.edit(BACKEND, `${BACKEND}option allbackups\n`);
  await haproxy.reload();
  assert.equal(await answersOf(haproxy), "a b");
  await warns(plugin, /^$/);
});

testWithHaproxy(
  "advice: move the block below default-server",
  async (haproxy) => {
    const members = [serving(haproxy, "a")()];
    const other = `server other 127.0.0.1:${haproxy.serve("other")}\n`;
    await using plugin = await PluginBench.start(entryFor(haproxy), members);
    await plugin.inStep();
    append(haproxy, `${other}default-server backup\n`);
    await haproxy.reload();
    const advice = await warns(plugin, /members\. Move the block below it/);
    assert.equal(await answersOf(haproxy), "a other");
    moveBlockToEnd(haproxy);
    if (advice.includes("reload HAProxy")) await haproxy.reload();
    await until("a backup", async () => await answersOf(haproxy) === "other");
    await warns(plugin, /^$/);
    await restart(haproxy);
    assert.equal(await answersOf(haproxy), "other");
  },
);

testWithHaproxy("advice: move the block into its backend", async (haproxy) => {
  {
    const members = [serving(haproxy, "a")()];
    await using plugin = await PluginBench.start(entryFor(haproxy), members);
    await plugin.inStep();
    haproxy.edit(BACKEND, `${BACKEND}backend other\n`);
    await warns(plugin, /part of backend web, .* Move the block/);
    haproxy.edit("backend other\n", "");
    await warns(plugin, /^$/);
  }
  await restart(haproxy);
  assert.equal(await answersOf(haproxy), "a");
});

testWithHaproxy(
  "advice: move the block below a server of a hash",
  async (haproxy) => {
    const [a, b] = [serving(haproxy, "a")(), serving(haproxy, "b")()];
    await using plugin = await PluginBench.start(entryFor(haproxy), [a]);
    await plugin.inStep();
    append(haproxy, `server late 127.0.0.1:${haproxy.serve("late")}\n`);
    await haproxy.reload();
    const advice = await warns(plugin, /keys move .* Move the block below it/);
    moveBlockToEnd(haproxy);
    if (advice.includes("reload HAProxy")) await haproxy.reload();
    await warns(plugin, /^$/);
    plugin.set([a, b]);
    await plugin.inStep();
    const keys = await keysIn(haproxy);
    await restart(haproxy);
    assert.deepEqual(await keysIn(haproxy), keys);
  },
  ["balance uri", "hash-type consistent"],
);

testWithHaproxy(
  "advice: delete a line that follows the client's port",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const offset = Number(a().service.port) - Number(new URL(haproxy.url).port);
    const line = `server old 127.0.0.1:${offset > 0 ? "+" : ""}${offset}\n`;
    append(haproxy, line);
    await haproxy.reload();
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    const advice = await warns(plugin, /you can delete such lines/);
    await plugin.inStep();
    haproxy.edit(line, "");
    if (advice.includes("reload HAProxy")) await haproxy.reload();
    await warns(plugin, /^$/);
    assert.equal(await answersOf(haproxy), "a");
    plugin.set([a({ drain: "yes" })]);
    await plugin.inStep();
    assert.equal(await answersOf(haproxy), "503");
  },
);

testWithHaproxy(
  "advice: keep the arguments of an earlier installation",
  async (haproxy) => {
    // The service is HAProxy itself, and requires the PROXY protocol.
    const port = haproxy.takePort();
    haproxy.edit(
      "frontend all\n",
      `frontend a\nbind 127.0.0.1:${port} accept-proxy\n` +
        "http-request return content-type text/plain string a\nfrontend all\n",
    );
    await haproxy.reload();
    const members = [memberAt(port)("a")];
    const install = async (options: object): Promise<void> => {
      const entry = entryFor(haproxy, options);
      await using plugin = await PluginBench.start(entry, members);
      await plugin.inStep();
    };
    await install({ server_args: "check send-proxy" });
    const advice = `${await adviceOfInstallation(haproxy, members)}`;
    await install({});
    const [, flag = ""] = /^To keep that, .* with -set (.*)$/.exec(advice) ??
      assert.fail(advice);
    await install(Object.fromEntries([`${shellWords(flag).words}`.split("=")]));
    await until("an answer", async () => await answersOf(haproxy) === "a");
    await restart(haproxy);
    assert.equal(await answersOf(haproxy), "a");
  },
);

async function adviceOfInstallation(
  haproxy: HaproxyBench,
  members: readonly ViewMember[],
  options = {},
): Promise<string[]> {
  const entry = rawEntry(entryFor(haproxy, options));
  const kind = await loadKind("haproxy");
  const findings = await kind.inspect?.(checkOptions(kind, entry), {
    given: new Set(entry.keys()),
    members: () => Promise.resolve([...members]),
  });
  return findings?.flatMap(({ advice }) => advice ?? []) ?? [];
}

/** Waits until the warnings match, and returns them. */
async function warns(plugin: PluginBench, pattern: RegExp): Promise<string> {
  const text = (): string => `${plugin.status.warnings ?? ""}`;
  await until(`the warnings ${pattern}`, () => pattern.test(text()));
  return text();
}

function fileHas({ file }: HaproxyBench, text: string): Promise<void> {
  return until(text, () => Deno.readTextFileSync(file).includes(text));
}

function append({ file }: HaproxyBench, text: string): void {
  Deno.writeTextFileSync(file, text, { append: true });
}

function moveBlockToEnd(haproxy: HaproxyBench): void {
  const [all, block, rest] = /( *# BEGIN serf.*# END serf web\n)(.*)/s
    .exec(Deno.readTextFileSync(haproxy.file)) ?? assert.fail("no block");
  haproxy.edit(all, `${rest}${block}`);
}

async function restart(haproxy: HaproxyBench): Promise<void> {
  await haproxy.stop();
  await haproxy.run();
}

/** The answers to requests for forty paths. */
async function keysIn({ url }: HaproxyBench): Promise<string[]> {
  const answers: string[] = [];
  for (let key = 0; key < 40; key++) answers.push(await get(`${url}${key}`));
  return answers;
}

/** The distinct answers, sorted: "503 a b". */
async function answersOf(haproxy: HaproxyBench): Promise<string> {
  return [...new Set(await keysIn(haproxy))].sort().join(" ");
}
