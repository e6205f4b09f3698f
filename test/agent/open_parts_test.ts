/** Ports that a reload opens anew. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import {
  DEFAULT_SETTINGS,
  type MergedSettings,
  settingOf,
} from "../../lib/agent/config/table.ts";
import {
  assertReloads,
  declarationOf,
  loadPart,
  PART_NAMES,
  type PartSettings,
} from "../../lib/agent/config/parts.ts";
import { OpenParts } from "../../lib/agent/open_parts.ts";
import { Reloader } from "../../lib/agent/reload.ts";
import { PART_REQUESTS, PART_SETTINGS } from "../../lib/parts/list.ts";
import { nothingToReload } from "../../lib/parts/part.ts";
import { type FreeAddress, freeAddress } from "../tools/e2e/ports.ts";
import { filesBelow, read } from "../packaging/tools.ts";
import { OPERATOR, TestAgent } from "./test_agent.ts";

/** The settings as a reload gives them to parts, without handlers and plug-ins. */
function forParts(settings: MergedSettings): PartSettings {
  return { ...settings, eventHandlers: [], plugins: [] };
}

/** An agent with an HTTP port that follows its settings. */
class Ports implements AsyncDisposable {
  readonly #open = new OpenParts();
  readonly #ends = new AsyncDisposableStack();

  private constructor(public settings: MergedSettings) {}

  static async open(changes: Partial<MergedSettings>): Promise<Ports> {
    const ports = new Ports({ ...DEFAULT_SETTINGS, ...changes });
    const agent = ports.#ends.use(await TestAgent.start("n1"));
    await ports.#open.open("ports", agent.agent, ports.settings, ports.#ends);
    return ports;
  }

  /** @returns what has failed */
  async reload(
    changes: Partial<MergedSettings>,
    losesTokens = false,
  ): Promise<readonly string[]> {
    const next = { ...this.settings, ...changes };
    const apply = await this.#open.prepareReload(forParts(next));
    const open = this.#open.closeChanged(next, losesTokens);
    apply();
    const problems = await open();
    this.settings = { ...next, ...this.#open.settings };
    return problems;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#ends.disposeAsync();
  }
}

async function answersAt(address: string): Promise<boolean> {
  try {
    const response = await fetch(`http://${address}/v1/members`);
    await response.body?.cancel();
    return response.ok;
  } catch {
    return false;
  }
}

Deno.test("a reload opens a port, moves it, changes it and closes it", async () => {
  const { port, text: one } = freeAddress();
  const { text: two } = freeAddress();
  await using ports = await Ports.open({});
  assert.deepEqual(await ports.reload({ httpAddr: one }), []);
  assert.equal(await answersAt(one), true);
  // The wider address cannot be opened beside the old one.
  assert.deepEqual(await ports.reload({ httpAddr: `0.0.0.0:${port}` }), []);
  assert.equal(await answersAt(one), true);
  assert.deepEqual(await ports.reload({ httpAddr: two }), []);
  assert.deepEqual([await answersAt(one), await answersAt(two)], [false, true]);
  assert.deepEqual(await ports.reload({ httpMaxStreams: 1 }), []);
  assert.equal(await answersAt(two), true);
  assert.deepEqual(await ports.reload({ httpAddr: "" }), []);
  assert.equal(await answersAt(two), false);
});

Deno.test("a port that cannot be opened stays as it was, and the next reload tries again", async () => {
  const { text: old } = freeAddress();
  const { text: taken, ...at } = freeAddress();
  await using ports = await Ports.open({ httpAddr: old });
  const other = Deno.listen({ hostname: at.host, port: at.port });
  const [problem] = await ports.reload({ httpAddr: taken });
  assert.match(
    problem ?? "",
    /^Error starting HTTP listener: .* address already in use; 'http_addr' stays as it was$/,
  );
  assert.equal(ports.settings.httpAddr, old);
  assert.equal(await answersAt(old), true);
  // It does not come back without its tokens.
  const [worse] = await ports.reload({ httpAddr: taken }, true);
  assert.match(worse ?? "", /; 'http_addr' is off now$/);
  assert.equal(ports.settings.httpAddr, "");
  assert.equal(await answersAt(old), false);
  other.close();
  assert.deepEqual(await ports.reload({ httpAddr: taken }), []);
  assert.equal(await answersAt(taken), true);
});

Deno.test("a reload that a start would refuse closes nothing", async () => {
  const { text } = freeAddress();
  await using ports = await Ports.open({ httpAddr: text });
  await assert.rejects(ports.reload({ httpAddr: "127.0.0.1" }), {
    message: /missing port in address/,
  });
  assert.equal(await answersAt(text), true);
});

/** Whether something listens there. */
function isOpen({ host, port }: FreeAddress): Promise<boolean> {
  return Deno.connect({ hostname: host, port })
    .then((conn) => (conn.close(), true), () => false);
}

Deno.test("a reload opens and closes each part that has a port", async (t) => {
  const file = (name: string) =>
    fileURLToPath(new URL(`../access/certificates/${name}`, import.meta.url));
  const settings = {
    ...DEFAULT_SETTINGS,
    tlsCertFile: file("one.pem"),
    tlsKeyFile: file("one.key"),
  };
  await using agent = await TestAgent.start("n1");
  await using ends = new AsyncDisposableStack();
  const open = new OpenParts();
  await open.open("ports", agent.agent, settings, ends);
  const prepareReload = () => Promise.resolve(() => []);
  const target = {
    prepareReload,
    setTags: () => Promise.resolve(false),
    say() {},
  };
  const reloader = new Reloader(settings, target, open);
  const reload = (next: MergedSettings) =>
    reloader.reload(async (prepare) => {
      await prepare(next);
      return next;
    });
  for (const part of PART_NAMES) {
    if ((await loadPart(part)).port === undefined) continue;
    const { mainSetting: name = "" } = declarationOf(part);
    await t.step(name, async () => {
      const at = freeAddress();
      const report = {
        changed: [settingOf(name)?.label],
        needRestart: [],
        problems: [],
      };
      assert.deepEqual(await reload({ ...settings, [name]: at.text }), report);
      assert.equal(await isOpen(at), true);
      assert.deepEqual(await reload(settings), report);
      assert.equal(await isOpen(at), false);
    });
  }
});

Deno.test("a reload applies every setting of a part that it can open", () => {
  for (const part of PART_NAMES) {
    const { settings = {}, stage, opens } = declarationOf(part);
    if (stage !== "ports" && opens !== "onDemand") continue;
    // Its settings are those of the keyring, which the node gets at the start.
    if (part === "keys") continue;
    for (const [name, row] of Object.entries(settings)) {
      assert.notEqual(row.appliedBy, "restart", name);
    }
  }
});

Deno.test("a part cannot ignore a setting that is marked for a reload", () => {
  const idle = { reload: nothingToReload };
  assert.throws(
    () => assertReloads(declarationOf("http"), idle),
    /httpAllowHosts.*reopening/,
  );
  assertReloads(declarationOf("dns"), idle);
});

Deno.test("no part with a setting marked for a reload has nothing to reload", () => {
  // The agent notices this only when it opens the part, which `serf agent -check` does not do.
  for (const name of PART_NAMES) {
    const folder = name.replace(/[A-Z]/g, (capital) => `_${capital}`)
      .toLowerCase();
    const isIdle = filesBelow(`lib/parts/${folder}`)
      .some((path) => /\breload: nothingToReload\b/.test(read(path)));
    if (isIdle) assertReloads(declarationOf(name), { reload: nothingToReload });
  }
});

Deno.test("a reload can turn each part on and off, or says that it needs a restart", () => {
  for (const name of PART_NAMES) {
    const { mainSetting = "", opens } = declarationOf(name);
    if (opens !== "ifSet") continue;
    const { appliedBy } = settingOf(mainSetting) ?? {};
    assert.ok(
      appliedBy === "reopening" || appliedBy === "restart",
      `A reload would never open or close the part ${name}: ` +
        `mark its main setting ${mainSetting} appliedBy "reopening" or "restart"`,
    );
  }
});

Deno.test("a part that a question opens during a reload gets the new settings", async (t) => {
  const checks = [new Map([["name", "web"], ["ttl", "1h"]])];
  const next = { ...DEFAULT_SETTINGS, checks };
  for (const moment of ["while files are read", "just before", "just after"]) {
    await t.step(moment, async () => {
      await using test = await TestAgent.start("n1");
      const { rpcHandlers: answers, parts } = test.agent;
      const ask = async () => await answers.checks(undefined, OPERATOR);
      const apply = await parts.prepareReload(forParts(next));
      if (moment === "while files are read") await ask();
      const before = moment === "just before" ? ask() : undefined;
      const open = parts.closeChanged(next, false);
      apply();
      const opened = open();
      await Promise.all([before, moment === "just after" && ask()]);
      assert.deepEqual(await opened, []);
      assert.deepEqual((await ask()).map(({ name }) => name), ["web"]);
    });
  }
});

Deno.test("a reload and a question at the same time open a part once", async () => {
  await using ends = new AsyncDisposableStack();
  const parts = new OpenParts();
  await using test = await TestAgent.start("n1");
  await parts.open("agent", test.agent, forParts(DEFAULT_SETTINGS), ends);
  const checks = [new Map([["name", "web"], ["ttl", "1h"]])];
  const next = { ...DEFAULT_SETTINGS, checks };
  const apply = await parts.prepareReload(forParts(next));
  const open = parts.closeChanged(next, false);
  apply();
  const opened = open().then(() => parts.services.checks);
  await parts.answers.checks(undefined, OPERATOR);
  assert.ok(await opened === parts.services.checks);
  assert.equal((await parts.answers.checks(undefined, OPERATOR)).length, 1);
});

Deno.test("queries that still wait when the agent ends are left alone", async () => {
  await using test = await TestAgent.start("n1");
  const source = test.agent.parts.answererFor("serf-drain");
  await test.agent.shutdown();
  assert.equal(typeof await source?.(), "function");
});

Deno.test("the list has the settings and requests of every part", () => {
  const parts = PART_NAMES.map(declarationOf);
  // A name that two parts declare would be in the list only once.
  assert.deepEqual(
    parts.flatMap(({ settings = {} }) => Object.entries(settings)),
    Object.entries(PART_SETTINGS),
  );
  assert.deepEqual(
    parts.flatMap(({ requests = {} }) => Object.entries(requests)),
    Object.entries(PART_REQUESTS),
  );
});

Deno.test("the table has the settings of every part", () => {
  // Parts that are listed after each other's settings would be missing.
  for (const name of Object.keys(PART_SETTINGS)) {
    assert.ok(settingOf(name), name);
  }
});

Deno.test("each part declares a way of opening that the agent supports", () => {
  for (const name of PART_NAMES) {
    const { mainSetting, opens, refusal, requests, settings = {}, stage } =
      declarationOf(name);
    const mayBeOff = requests !== undefined && opens === "ifSet";
    assert.equal(refusal !== undefined, mayBeOff, name);
    if (opens === "onDemand") assert.equal(stage, "agent", name);
    if (opens === "ifSet") assert.ok(mainSetting !== undefined, name);
    const isReopened = Object.values(settings).some(({ appliedBy }) =>
      appliedBy === "reopening"
    );
    if (isReopened) assert.equal(opens, "ifSet", name);
  }
});
