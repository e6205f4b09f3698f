/**
 * Members choose their names and tags, and may choose anything. Here every kind of
 * plug-in gets names and tags that try to write configuration.
 *
 * For each kind, the same members are rendered twice: with harmless names and with
 * hostile ones. Both texts must have the same shape, in which each word of letters,
 * digits, "_", "." and "-" counts as the same. So a hostile name cannot add a line, an
 * argument, a block or a comment. Values in JSON must be equal to what the member has.
 */

import assert from "node:assert/strict";
import { Nagios } from "../../../demo/nagios/server.ts";
import { DemoSandbox } from "../../../demo/sandbox.ts";
import { defined } from "../../../lib/kit/assert.ts";
import { checkEntries } from "../../../lib/parts/plugins/entry.ts";
import type { Plugin } from "../../../lib/parts/plugins/plugin.ts";
import { KIND_NAMES } from "../../../lib/parts/plugins/registry.ts";
import { lacks, type ProgramName } from "../../tools/programs.ts";
import { type EntryJson, rawEntry } from "../../tools/plugins/harness.ts";
import { viewMember } from "../../tools/fake_agent.ts";

const HOSTILE = [
  "a\nb",
  "a\r\n10.6.6.6 bank.example",
  "a\u2028b\u0085c",
  "}\nserver 10.6.6.6:80;\n{",
  "{{ x }}{% raw %}",
  "{",
  "'",
  '"',
  "\\",
  "x\\",
  'x", "targets": ["10.6.6.6:80"], "y": "',
  "x; include /etc/shadow",
  "x;reboot",
  "$(reboot)",
  "`reboot`",
  "| reboot",
  "#",
  "x # y",
  "// x",
  "/* x",
  "*/",
  "--help",
  "-oProxyCommand=reboot",
  "../../etc/passwd",
  "@",
  "$INCLUDE /etc/shadow",
  "$ORIGIN .",
  "*",
  "*.example.com",
  "x 0 IN A 10.6.6.6",
  "_sip._tcp",
  "x\0y",
  "\x1b]0;title\x07",
  "\x7f",
  "\ud800",
  "\u202etxt.exe",
  "ünï çödé 名前",
  " ",
  "",
  "x y",
  "\t",
  "%s%n$HOSTNAME$",
  "!!python/object",
  "&anchor",
  "- x: y",
  ...["null", "true", "~", "IN", "A", "SOA", "define", "server", "all"],
  "localhost",
  "x".repeat(128),
  ".",
  "..",
  "a..b",
];

/** What a tag `addr` may be. Whether a plug-in can use it, is another question. */
const ADDRESS = /^[\w:][\w.:-]*$/;

interface Row {
  readonly options?: Readonly<Record<string, unknown>>;
  /** The file before, if the kind writes only a part of it. */
  readonly current?: string;
  /** For JSON: the names of the members in it. */
  namesIn?(text: string): string[];
  /** Lines that depend on whether a value is harmless. */
  readonly harmless?: RegExp;
  /** The program that checks the file. */
  readonly checker?: ProgramName;
}

const named = ({ name }: { name: string }) => name;

/** A row for each way in which a kind writes. */
function rowsOf(stage: DemoSandbox): Readonly<Record<string, readonly Row[]>> {
  const template = stage.write(
    "template",
    "{% for m in members %}name{{ m.name }} tag{{ m.tags.role }};\n{% endfor %}",
  );
  const nagios = new Nagios(stage);
  const haproxy = {
    current: "frontend all\n  bind 127.0.0.1:1\nbackend web\n",
    checker: "haproxy",
  } as const;
  const shared = { domain: "serf.example", shared_name: "web" };
  return {
    template: [{ options: { template } }],
    // It gets JSON, and no file is written.
    exec: [],
    // It writes nothing.
    "dns-forward": [],
    // Its content does not come from the members.
    "config-sync": [],
    "servers-file": [
      { namesIn: (text) => JSON.parse(text).map(named) },
      {
        options: { format: "yaml" },
        namesIn: (text) =>
          text.trimEnd().split("\n").map((line) =>
            named(JSON.parse(line.slice(2)))
          ),
      },
      { options: { format: "lines" } },
    ],
    hosts: [{}, { options: shared, current: "127.0.0.1 localhost\n" }],
    dnsmasq: [{}, { options: shared }],
    zone: [{
      options: { zone: "serf.example", shared_name: "web" },
      checker: "named",
    }],
    prometheus: [{
      options: { file: `${stage.folder}/members.json` },
      namesIn: (text) =>
        JSON.parse(text).map(({ labels }: { labels: Record<string, string> }) =>
          labels["__meta_serf_name"]
        ),
    }],
    nagios: [{
      options: {
        config: nagios.config,
        file: nagios.file,
        host: "member",
        services: ["web-server", "role=web web-server"],
      },
      harmless: /^ {2}_TAG_[A-Z\d_]* \w[\w.,:@/+=-]*$/,
      checker: "nagios4",
    }],
    haproxy: [
      { options: { backend: "web" }, ...haproxy },
      { options: { backend: "web", slots: 100 }, ...haproxy },
    ],
    nginx: [{ checker: "nginx" }],
    twemproxy: [{
      options: { pool: "web" },
      current: "web:\n  listen: 127.0.0.1:1\n",
      checker: "nutcracker",
    }],
  };
}

const HARMLESS_MEMBERS = HOSTILE.map((_, i) =>
  viewMember(`m${i}`, { port: "80", [`t${i}`]: "1" }, { ip: `10.0.0.${i}` })
);
const HOSTILE_MEMBERS = HOSTILE.map((text, i) =>
  viewMember(
    text,
    {
      role: text,
      slot: text,
      weight: text,
      // This one means what it says.
      ...(text === "true" ? {} : { backup: text, drain: text }),
      ...(ADDRESS.test(text) ? {} : { addr: text }),
      "port.x": text,
      port: "80",
      [text]: "1",
    },
    { ip: `10.0.0.${i}` },
  )
);

async function openPlugin(json: EntryJson): Promise<Plugin> {
  const [checked] = await checkEntries([rawEntry(json)]);
  return defined(checked, "entry").plugin;
}

/** The text with all words alike. */
function shapeOf(text: string, harmless: RegExp | undefined): string[] {
  return text.split("\n").filter((line) => !harmless?.test(line))
    .map((line) => line.replace(/[\w.:-]+/g, "w"));
}

Deno.test("no name and no tag of a member can write configuration", async (t) => {
  await using stage = new DemoSandbox();
  const rows = rowsOf(stage);
  for (const use of KIND_NAMES) {
    assert.ok(rows[use], `Add a row for the plug-in ${use}`);
    for (const [i, row] of rows[use].entries()) {
      const options = { file: `${stage.folder}/out`, ...row.options };
      await t.step(`${use} ${i + 1}`, async () => {
        const plugin = await openPlugin({ use, ...options });
        assert.ok(plugin.mode !== "pushedFile" && plugin.mode !== "noFile");
        const text = plugin.render(HOSTILE_MEMBERS, row.current);
        if (row.namesIn !== undefined) {
          assert.deepEqual(row.namesIn(text), HOSTILE);
          return;
        }
        const harmless = plugin.render(HARMLESS_MEMBERS, row.current);
        assert.deepEqual(
          shapeOf(text, row.harmless),
          shapeOf(harmless, row.harmless),
        );
        if (row.checker === undefined || lacks(row.checker)) return;
        await plugin.check?.(stage.write("candidate", text));
      });
    }
  }
});
