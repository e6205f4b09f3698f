/** The plug-in for HAProxy edits, checks and inspects haproxy.cfg, beside a real HAProxy. */

import assert from "node:assert/strict";
import { statusText } from "../../../../../cmd/plugin/status.ts";
import { modeOf } from "../../../../../lib/disk/path_info.ts";
import { pluginState } from "../../../../../lib/parts/plugins/findings.ts";
import { NO_PERMISSIONS } from "../../../../../lib/access/permissions.ts";
import { loadKind } from "../../../../../lib/parts/plugins/registry.ts";
import { PluginBench } from "../../../../tools/plugins/harness.ts";
import { until } from "../../../../tools/until.ts";
import { entryFor, memberAt, serving, testWithHaproxy } from "./setup.ts";

/** The default of an option, which `inspect` gets from its caller. */
const PROGRAM = { haproxy: ["haproxy"] };

testWithHaproxy(
  "no member can take the name of another server",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("ok"));
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      web("a"),
      web("mine"),
      web("spare2"),
    ]);
    await plugin.inStep();
    assert.match(
      await haproxy.states(),
      /^a:UP mine-\w{6}:UP mine:MAINT spare1:MAINT spare2-\w{6}:UP spare2:MAINT$/,
    );
  },
  [
    "server mine 127.0.0.1:9 disabled",
    "server-template spare 2 127.0.0.1:9 disabled",
  ],
);

testWithHaproxy("a refused file changes nothing", async (haproxy) => {
  const before = await Deno.readTextFile(haproxy.file);
  const web = memberAt("80");
  for (
    const [more, reason] of [
      [
        { server_args: "chek" },
        /^HAProxy refuses a, b: unknown keyword 'chek'; did [^.]*$/,
      ],
      [{ backend: "wep" }, /haproxy\.cfg has no line "backend wep"/],
    ] as const
  ) {
    const entry = entryFor(haproxy, more);
    const members = [web("a"), web("b")];
    await using plugin = await PluginBench.start(entry, members);
    assert.match(await plugin.failure(), reason);
    assert.equal(await Deno.readTextFile(haproxy.file), before);
    assert.equal(await haproxy.states(), "");
  }
});

testWithHaproxy(
  "inspect() finds the backend, the version and errors",
  async (haproxy) => {
    const { file, socket } = haproxy;
    const kind = await loadKind("haproxy");
    const good = await kind.inspect?.({ ...PROGRAM, file, socket, slots: 0 });
    assert.deepEqual(good?.[0]?.options, { backend: "web" });
    assert.deepEqual(good?.map(({ isGood }) => isGood), [true, true]);
    assert.match(good?.[1]?.text ?? "", /^HAProxy [\d.]+ answers at /);
    haproxy.edit("option redispatch", "");
    const risky = await kind.inspect?.({ ...PROGRAM, file, socket, slots: 0 });
    assert.deepEqual(risky?.map(({ isGood }) => isGood), [true, false, true]);
    assert.match(risky?.[1]?.advice ?? "", /^Add "option redispatch 1"/);
    const bad = await kind.inspect?.({
      ...PROGRAM,
      file: "/none",
      socket: `${socket}.none`,
      slots: 0,
    });
    assert.deepEqual(bad?.map(({ text }) => text), [
      "open /none: no such file or directory",
      `HAProxy at ${socket}.none: no such file or directory`,
    ]);
  },
);

testWithHaproxy(
  "an error elsewhere in its file does not keep members out",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const b = serving(haproxy, "b");
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    await plugin.inStep();
    haproxy.edit("defaults", "backend other\n    blance roundrobin\ndefaults");
    const before = await Deno.readTextFile(haproxy.file);
    plugin.set([a({ drain: "yes" }), b()]);
    assert.match(
      await plugin.failure(),
      /^The next reload would lose changes, .*unknown keyword 'blance'/s,
    );
    assert.equal(plugin.status.in_step, false);
    assert.equal(await haproxy.get(), "b");
    assert.equal(await Deno.readTextFile(haproxy.file), before);
    // A drain does not wait for the file.
    await until(
      "the drain",
      async () => await plugin.lag(["a"], true) === undefined,
    );
    // It warns of the file instead, but only for a member of this backend.
    const warningFor = async (node: string): Promise<string | undefined> =>
      (await plugin.verdict(node)).warning;
    assert.match(
      await warningFor("a") ?? "",
      /^may get requests after a reload, because plug-in haproxy cannot update/,
    );
    assert.equal(await warningFor("c"), undefined);
    // Nobody claims that an HAProxy which does not run has the members.
    await haproxy.stop();
    await until("the error", () => plugin.status.warnings?.length === 1);
    assert.match(plugin.status.error?.text ?? "", /^HAProxy at /);
    assert.match(`${plugin.status.warnings}`, /^The file cannot be updated\. /);
    haproxy.edit("blance", "balance");
    await haproxy.run();
    await plugin.inStep();
    assert.equal(await warningFor("a"), undefined);
    assert.match(await Deno.readTextFile(haproxy.file), /server b 127/);
  },
);

testWithHaproxy(
  "a slow check of the file does not delay the running HAProxy",
  async (haproxy) => {
    const [a, b, c] = ["a", "b", "c"].map((name) => serving(haproxy, name)());
    const gate = `${haproxy.folder}/gate`;
    const script =
      'while test -e "$0"; do touch "$0.reached"; sleep 0.05; done';
    const entry = entryFor(haproxy, { haproxy: ["sh", "-c", script, gate] });
    await using plugin = await PluginBench.start(entry, [a!, b!, c!]);
    await plugin.inStep();
    const before = await Deno.readTextFile(haproxy.file);
    const has = (states: string) =>
      until(states, async () => await haproxy.states() === states);
    await Deno.writeTextFile(gate, "");
    try {
      plugin.set([b!, c!]);
      await has("a:MAINT b:UP c:UP");
      await until(
        "the check",
        () => Deno.stat(`${gate}.reached`).then(() => true, () => false),
      );
      // The check of the last change is still running.
      plugin.set([c!]);
      await has("a:MAINT b:MAINT c:UP");
      // A reload brings the servers of the old file back, but not for long.
      await haproxy.reload();
      await has("a:MAINT b:MAINT c:UP");
      assert.equal(await Deno.readTextFile(haproxy.file), before);
      assert.deepEqual(
        [plugin.status.in_step, plugin.status.error],
        [false, null],
      );
    } finally {
      await Deno.remove(gate);
    }
    await plugin.inStep();
    const text = await Deno.readTextFile(haproxy.file);
    assert.deepEqual(text.match(/server \w(?= )/g), ["server c"]);
  },
);

testWithHaproxy(
  "two backends of one file, with sockets that may fail",
  async (haproxy) => {
    const web = memberAt(haproxy.serve("ok"));
    const socket = `${haproxy.folder}/other.sock`;
    await using plugins = await PluginBench.start(
      [entryFor(haproxy), {
        ...entryFor(haproxy, { backend: "api", socket }),
        name: "api",
      }],
      [web("a")],
    );
    await until(
      "the reason",
      () =>
        plugins.log.some((line) =>
          /^WARN .*api: HAProxy at .*other\.sock: no such file/.test(line)
        ),
    );
    await until("the other", async () => await haproxy.states() === "a:UP");
    Deno.symlinkSync(haproxy.socket, socket);
    await until(
      "both",
      () => plugins.host.report().every((each) => each.in_step),
    );
    assert.match(await haproxy.ask("show stat api 4 -1"), /^api,a,.*,UP/m);
    // Neither has overwritten the block of the other.
    const text = await Deno.readTextFile(haproxy.file);
    assert.equal(text.match(/server a /g)?.length, 2);
  },
  ["", "backend api"],
);

testWithHaproxy(
  "servers that are listed already are named",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const line = `    server a 127.0.0.1:${a().service.port} check\n`;
    haproxy.edit("\nbackend web\n", `\nbackend web\n${line}`);
    await haproxy.reload();
    const kind = await loadKind("haproxy");
    const { file, socket } = haproxy;
    const findings = await kind.inspect?.(
      { ...PROGRAM, file, socket, backend: "web" },
      { given: new Set(), members: () => Promise.resolve([a()]) },
    );
    assert.deepEqual(findings?.map(({ isGood }) => isGood), [
      true,
      false,
      true,
    ]);
    assert.match(findings?.[1]?.text ?? "", /lists servers already: a$/);
    assert.match(findings?.[1]?.advice ?? "", /^Delete each line when/);

    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    await plugin.inStep();
    assert.match(
      plugin.status.warnings?.join() ?? "",
      /haproxy.cfg:14 lists a-\w{6} a second time. Delete the line "server a" and reload/,
    );
    haproxy.edit(line, "");
    await until("the end of it", () => plugin.status.warnings?.length === 0);
    await plugin.inStep();
    await until(
      "its own name",
      async () => /^a-\w{6}:MAINT a:UP$/.test(await haproxy.states()),
    );
    assert.equal(await haproxy.get(), "a");
  },
);

testWithHaproxy(
  "servers that match no member are a detail for admins",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    await plugin.inStep();
    const { status, host } = plugin;
    assert.deepEqual(status.other_servers, ["far", "server-template spare"]);
    assert.match(
      statusText([status]),
      /^ +others +far, server-template spare: /m,
    );
    assert.deepEqual(status.warnings, []);
    assert.equal(pluginState(status).level, "ok");
    assert.equal(host.report(NO_PERMISSIONS)[0]?.other_servers, undefined);
  },
  [
    "server far 127.0.0.1:9 backup",
    "server-template spare 2 127.0.0.1:9 backup",
  ],
);

testWithHaproxy(
  "a line that a later file names is kept",
  async (haproxy) => {
    const a = serving(haproxy, "a");
    const later = `${haproxy.folder}/later.cfg`;
    await haproxy.stop();
    const line = `server s1 127.0.0.1:${a().service.port} check\n`;
    haproxy.edit("\nbackend web\n", `\nbackend web\n${line}`);
    Deno.writeTextFileSync(later, "backend b\nserver b :9 track web/s1\n");
    await haproxy.run([haproxy.file, later]);
    await using plugin = await PluginBench.start(entryFor(haproxy), [a()]);
    await plugin.inStep();
    assert.match(`${plugin.status.warnings}`, /Keep the line .*later\.cfg:2\./);
  },
);

testWithHaproxy("the advised socket is open to its group", async (haproxy) => {
  const kind = await loadKind("haproxy");
  const adviceFor = async (socket: string): Promise<string> => {
    const options = { ...PROGRAM, file: haproxy.file, socket };
    return (await kind.inspect?.(options))?.at(-1)?.advice ?? "";
  };
  const socket = `${haproxy.folder}/new.sock`;
  assert.match(await adviceFor(socket), /with -set socket=\S+admin\.sock$/);
  const [line = ""] =
    /stats socket .*/.exec(Deno.readTextFileSync(haproxy.file)) ?? [];
  haproxy.edit(line, "");
  const advice = await adviceFor(socket);
  // An HAProxy that is not root may not start with a group.
  assert.match(
    advice,
    /mode 660 level admin" in "global". If it starts as root, add "group"/,
  );
  haproxy.edit(
    "global\n",
    `global\n${/stats socket [^"]+/.exec(advice)}\n${line}\n`,
  );
  assert.equal(await adviceFor(socket), "Start or reload HAProxy");
  await haproxy.stop();
  await haproxy.run();
  assert.equal(await modeOf(socket), 0o660);
  assert.equal(await adviceFor(socket), "");
  Deno.writeTextFileSync(haproxy.file, "backend web\n");
  assert.match(
    await adviceFor(`${haproxy.folder}/none/new.sock`),
    /needs the directory \S+none at each start$/,
  );
});

testWithHaproxy("a socket without level admin is named", async (haproxy) => {
  haproxy.edit(" level admin", "");
  await haproxy.reload();
  const { file, socket } = haproxy;
  const kind = await loadKind("haproxy");
  const findings = await kind.inspect?.({ ...PROGRAM, file, socket });
  assert.equal(findings?.at(-1)?.isGood, false);
  assert.match(findings?.at(-1)?.advice ?? "", /^Add "level admin"/);
  await using plugin = await PluginBench.start(entryFor(haproxy), [
    memberAt("80")("a"),
  ]);
  assert.match(await plugin.failure(), /Permission denied\. Add "level admin"/);
});

testWithHaproxy(
  "a file that the check lacks is named",
  async (haproxy) => {
    await haproxy.stop();
    haproxy.edit("default_backend web", "default_backend other");
    await Deno.writeTextFile(`${haproxy.folder}/other.cfg`, "backend other\n");
    await haproxy.run(["haproxy.cfg", "other.cfg"]);
    await using plugin = await PluginBench.start(entryFor(haproxy), [
      memberAt("80")("a"),
    ]);
    assert.match(
      await plugin.failure(),
      /\(HAProxy also reads other\.cfg, which the option "haproxy" lacks\)$/,
    );
  },
);
