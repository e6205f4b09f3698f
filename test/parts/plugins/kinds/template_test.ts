import assert from "node:assert/strict";
import { Liquid } from "liquidjs";
import { renderWithinLimits } from "../../../../lib/parts/plugins/kinds/template/limits.ts";
import { checkNames } from "../../../../lib/parts/plugins/kinds/template/names.ts";
import {
  ESCAPES,
  safeWord,
} from "../../../../lib/parts/plugins/files/escape.ts";
import { checkEntries } from "../../../../lib/parts/plugins/entry.ts";
import {
  type EntryJson,
  PluginBench,
  rawEntry,
} from "../../../tools/plugins/harness.ts";
import {
  holdClockWhileComputing,
  processorMsOf,
} from "../../../tools/computing_time.ts";
import { viewMember } from "../../../tools/fake_agent.ts";
import { until } from "../../../tools/until.ts";

const HOSTILE = "x;}\n\"'`{{ y }}{% raw %}$(id) \\ #";
const WEB = { port: "8080" };

async function folderWith(template: string) {
  const folder = await Deno.makeTempDir();
  await Deno.writeTextFile(`${folder}/in`, template);
  return {
    folder,
    options: {
      use: "template",
      template: `${folder}/in`,
      file: `${folder}/out`,
    },
    text: () => Deno.readTextFile(`${folder}/out`),
  };
}

Deno.test("a template gets members, and the servers that get traffic", async () => {
  const { options, text } = await folderWith(
    "{% for s in servers %}{{ s.name }} {{ s.addr }}:{{ s.port }}\n{% endfor %}" +
      "{% for m in members %}{{ m.name }} {{ m.status }} {{ m.tags.dc }}\n{% endfor %}",
  );
  await using plugin = await PluginBench.start(options, [
    viewMember("a", { ...WEB, dc: "eu" }, { ip: "10.0.0.1" }),
    viewMember("b", WEB, { status: "failed" }),
  ]);
  await plugin.inStep();
  assert.equal(await text(), "a 10.0.0.1:8080\na alive eu\nb failed \n");
});

Deno.test("a number equals its text wherever a template compares", async () => {
  const each = (body: string) => `{% for s in servers %}${body}{% endfor %}`;
  const where = (condition: string) =>
    each(`{% if ${condition} %}{{ s.name }}{% endif %}`);
  const filtered = (filter: string) =>
    `{{ servers | ${filter} | map: "name" | join: "" }}`;
  const cases = [
    [where("s.tags.prio == 10"), "a"],
    [where("10 != s.tags.prio"), "bc"],
    [where('s.port == "8080"'), "abc"],
    [where("s.tags.prio == nil"), "c"],
    [where("s.tags.prio != blank"), "ab"],
    [where("s.tags.prio > 9"), "a"],
    [
      '{% assign list = "9,11" | split: "," %}' + where("list contains 9"),
      "abc",
    ],
    [
      each(
        "{% case s.tags.prio %}{% when 9, 8 %}x{% when nil %}y{% else %}z{% endcase %}",
      ),
      "zxy",
    ],
    [filtered('where: "tags.prio", 10'), "a"],
    [filtered('where: "tags.prio"'), "ab"],
    [filtered('where: "tags.prio", nil'), "c"],
    [filtered('reject: "tags.prio", 10'), "bc"],
    [filtered('find: "tags.prio", 9'), "b"],
    [filtered('where_exp: "s", "s.tags.prio == 9"'), "b"],
    ['{{ servers | has: "port", "8080" }}', "true"],
  ] as const;
  const { options, text } = await folderWith(
    cases.map(([line]) => line).join("\n"),
  );
  await using plugin = await PluginBench.start(options, [
    viewMember("a", { ...WEB, prio: "10" }),
    viewMember("b", { ...WEB, prio: "9" }),
    viewMember("c", WEB),
  ]);
  await plugin.inStep();
  assert.deepEqual((await text()).split("\n"), cases.map(([, gives]) => gives));
});

Deno.test("no output of a template can leave its place", async () => {
  // All ways to print a value.
  const { options, text } = await folderWith(
    "[{{ members[0].name }}]\n" +
      "[{% echo members[0].name %}]\n" +
      "[{% cycle members[0].name, 'b' %}]\n" +
      "[{{ members[0].name | url_encode | url_decode }}]\n" +
      "[{% capture all %}{{ members[0].name }}{% endcapture %}{{ all }}]\n" +
      "[{% liquid\n  echo members[0].name\n%}]\n",
  );
  await using plugin = await PluginBench.start(options, [viewMember(HOSTILE)]);
  await plugin.inStep();
  const lines = (await text()).trimEnd().split("\n");
  assert.equal(lines.length, 6);
  for (const line of lines) assert.match(line, /^\[[\w.:-]+\]$/);
});

Deno.test("a template cannot print a value without escaping it", async () => {
  const { options } = await folderWith("{{ members[0].name | raw }}");
  await assert.rejects(
    () => PluginBench.start(options),
    /template: undefined filter: raw\n.*in, line 1, column 1/,
  );
});

Deno.test("hash filters and Liquid's literals print their values", async () => {
  const { options, text } = await folderWith(
    '{{ "abc" | sha256 }}\n' +
      '{{ "what do ya want for nothing?" | hmac_sha256: "Jefe" }}\n' +
      "{{ members[0].tags.none | sha256 | slice: 0, 8 }}\n" +
      "{{ members[0].tags.none | default: nil }} {{ empty }} {{ blank }}",
  );
  await using plugin = await PluginBench.start({ ...options, format: "json" }, [
    viewMember("a"),
  ]);
  await plugin.inStep();
  assert.deepEqual((await text()).split("\n"), [
    // FIPS 180-2, appendix B.1, and RFC 4231, section 4.3.
    '"ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"',
    '"5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"',
    '"e3b0c442"',
    'null "" ""',
  ]);
});

Deno.test("checkNames() does not take quadratic time for many variables", () => {
  const count = 80_000;
  const variables = Array.from({ length: count }, (_, i) => [`a${i}`, 1]);
  const example = { ...Object.fromEntries(variables), servers: [{}] };
  const loop = new Liquid().parse("{% for s in servers %}{{ s }}{% endfor %}");
  const parsed = Array(count).fill(loop).flat();
  const ms = processorMsOf(() =>
    assert.deepEqual(checkNames(parsed, example), [])
  );
  // It takes a fraction of a second. In quadratic time it would take half a minute.
  assert.ok(ms < 5_000, `${ms} ms`);
});

Deno.test("checkNames() forgets the variable of a loop at its end", () => {
  const check = (text: string) =>
    checkNames(new Liquid().parse(text), { servers: [{ name: "a" }] });
  assert.throws(
    () => check("{% for s in servers %}{% endfor %}{{ s }}"),
    /"s" does not exist/,
  );
  assert.throws(
    () => check("{% for s in servers %}{% endfor %}{{ unknown }}"),
    (error) => /the names here are servers\b(?!,)/.test(Deno.inspect(error)),
  );
  assert.deepEqual(
    check("{% for servers in servers %}{% endfor %}{{ servers.first.name }}"),
    [],
  );
});

Deno.test("escapes keep one value in each format", () => {
  assert.deepEqual(JSON.parse(ESCAPES.json(HOSTILE)), HOSTILE);
  assert.deepEqual(JSON.parse(ESCAPES.yaml(HOSTILE)), HOSTILE);
  assert.equal(ESCAPES.yaml("\x7f\u2028"), '"\\u007f\\u2028"');
  assert.doesNotMatch(ESCAPES.lines(HOSTILE), /\n/);
  assert.doesNotMatch(ESCAPES.xml(`<a b="c">${HOSTILE}`), /[<>"'\n]/);
  assert.equal(ESCAPES.xml("\ufffe\uffff\ud800𝄞"), "   𝄞");
  const { stdout } = new Deno.Command("/bin/sh", {
    args: ["-c", `printf %s ${ESCAPES.shell(HOSTILE)}`],
  }).outputSync();
  assert.equal(new TextDecoder().decode(stdout), HOSTILE);
});

Deno.test("safeWord() leaves usual names and keeps others apart", () => {
  for (const name of ["web-1.example.com", "web_1", "fd00::1", "a_x"]) {
    assert.equal(safeWord(name), name);
  }
  assert.equal(safeWord("a;b"), "a_x3b_b");
  assert.notEqual(safeWord("a_x3b_b"), safeWord("a;b"));
  assert.match(safeWord("é𝄞\n"), /^\w+$/);
  assert.equal(safeWord("--help"), "_x2d_-help");
  assert.equal(ESCAPES.words(-5), "-5");
  // All texts of these parts, which look like escapes in every way.
  const parts = ["", "_", "x", "x3b", "x5f", "x2d", ";", "-"];
  const texts = new Set(
    parts.flatMap((a) =>
      parts.flatMap((b) =>
        parts.flatMap((c) =>
          parts.flatMap((d) => parts.map((e) => a + b + c + d + e))
        )
      )
    ),
  );
  assert.equal(new Set([...texts].map(safeWord)).size, texts.size);
});

Deno.test("a template with a name that does not exist is refused", async () => {
  const wrong: [template: string, message: RegExp][] = [
    [
      "{% for s in servers %}{{ s.nam }}{% endfor %}",
      /"nam" does not exist\n.* column 28: did you mean "name"\?/,
    ],
    ["{% if members[0].service.prt %}a{% endif %}", /did you mean "port"\?/],
    ["{{ members.first.nodename }}", /names here are name, addr, port, status/],
    ["{{ servers | map: 'adr' }}", /did you mean "addr"\?/],
    [
      "{% assign web = servers | where: 'role', 'web' %}{{ web.size }}",
      /a tag is written "tags.role"/,
    ],
    [
      "{% for s in servers %}{% unless forloop.lst %},{% endunless %}{% endfor %}",
      /did you mean "last"\?/,
    ],
    [
      "{{ members[0].name members[0].addr }}",
      /"members\[0\].addr" is unexpected after a complete value/,
    ],
    [
      "{% if members[0].tags.role == %}a{% endif %}",
      /a value is missing next to "=="/,
    ],
    ["{{ members[0].tags[] }}", /a name is missing/],
    ["{{ members[0].name.first }}", /a string or number has no properties/],
    [" \n", /the template is empty/],
    ["{{ $x := 1 }}", /Go template syntax/],
  ];
  for (const [template, message] of wrong) {
    const { options } = await folderWith(template);
    assert.match(await refusalOf(options), message);
  }
});

/** At the start if Liquid cannot read the template, or else when the file would be written. */
async function refusalOf(options: EntryJson): Promise<string> {
  try {
    await using plugin = await PluginBench.start(options, [
      viewMember("a", WEB),
    ]);
    return await plugin.failure();
  } catch (error) {
    return (error as Error).message;
  }
}

Deno.test("a template may use every name that exists, and any tag", async () => {
  const { options, text } = await folderWith([
    "{% for s in servers %}{{ sep }}{{ s.name }}{% assign sep = ':' %}",
    "{% if s.tags.x %}x{% endif %}{{ s.tags.y.z }}{{ s.tags['a b'] }}{{ s.slot }}",
    "{% unless forloop.last %};{% endunless %}{% endfor %}",
    "{% assign web = members | where: 'tags.role', 'web' | sort: 'name' %}",
    "{% for m in web reversed limit: 5 %}{{ m.service.ports.admin }}{% endfor %}",
    "{% for i in (1..members.size) %}{{ members[i].status }}{% endfor %}",
    "{% capture all %}{{ members | map: 'name' | join: '-' }}{% endcapture %}{{ all }}",
    "{% if members[0].unreachable or members[0].service.port_health %}x{% endif %}",
    "{% for tag in members[0].tags %}{{ tag[0] }}{% endfor %}",
    "{% if servers == empty or web.first.protocol > 3 and not false %}{% endif %}",
    "{% if web contains 'a' or (1..3) contains 2 %}{% endif %}{{ '“' | size }}",
    "{% for m in members limit: 0 offset: continue %}{% endfor %}",
    "{% tablerow m in web limit: 0 %}{{ tablerowloop.col }}{% endtablerow %}",
    "{% assign servers = 'a,b' | split: ',' %}{% increment n %}{{ servers.last }}",
    "{% case web.size %}{% when 7, 8 %}{% else %}{% endcase %}",
    "{% raw %}{{ .Name }}{% endraw %}",
  ].join(""));
  await using plugin = await PluginBench.start(options, [
    viewMember("a", { ...WEB, x: "1" }),
    viewMember("b", WEB),
  ]);
  await plugin.inStep();
  assert.equal(await text(), "ax;:balivea-bportx10b{{ .Name }}");
});

Deno.test("a template that has become empty or empties the file changes nothing", async () => {
  const { folder, options, text } = await folderWith(
    "{% for s in servers %}{{ s.name }}{% endfor %}",
  );
  await using plugin = await PluginBench.start(options, [viewMember("a", WEB)]);
  await plugin.inStep();
  await Deno.writeTextFile(`${folder}/in`, "");
  await plugin.reload();
  assert.match(await plugin.failure(), /the template is empty/);
  await Deno.writeTextFile(
    `${folder}/in`,
    "{% for s in servers %}{% if s.tags.rle %}{{ s.name }}{% endif %}{% endfor %}",
  );
  await plugin.reload();
  await until(
    "a refusal",
    () => /gives an empty file/.test(plugin.status.error?.text ?? ""),
  );
  assert.equal(await text(), "a");
  plugin.set([]);
  await until("an empty file", async () => await text() === "");
});

Deno.test("a changed template takes effect, and a broken one keeps the file", async () => {
  const { folder, options, text } = await folderWith("one {{ members.size }}");
  await using plugin = await PluginBench.start(options, [viewMember("a")]);
  await plugin.inStep();
  await Deno.writeTextFile(`${folder}/in`, "{% if %}");
  plugin.set([viewMember("a"), viewMember("b")]);
  assert.match(
    await plugin.failure(),
    /invalid value expression: ""\n {4}.*in, line 1, column 6/,
  );
  assert.equal(await text(), "one 1");
  await Deno.writeTextFile(`${folder}/in`, "two {{ members.size }}");
  await until("the new template", async () => await text() === "two 2");

  await Deno.writeTextFile(`${folder}/in`, "three");
  await plugin.reload();
  await until("the next template", async () => await text() === "three");
  await until("a warning", () => plugin.status.warnings?.length === 1);
});

Deno.test("words that have no effect are named, and the file is written", async () => {
  const invalidTemplates: Readonly<Record<string, RegExp>> = {
    '{% for s in members if s.status == "alive" %}{% endfor %}':
      /"if s\.status == "alive"" has no effect after the list of a loop/,
    "{% for s in members | sort: 'name' %}{% endfor %}": /has no effect after/,
    "{% for s in members reverse %}{% endfor %}": /did you mean "reversed"\?/,
  };
  for (const [template, reason] of Object.entries(invalidTemplates)) {
    const { options } = await folderWith(template);
    await using plugin = await PluginBench.start(options, [viewMember("a")]);
    await plugin.inStep();
    const [entry] = await checkEntries([rawEntry(options)]);
    assert.match(entry?.likelyErrors.join() ?? "", reason);
  }
  const { options } = await folderWith(
    "{% for s in members limit: 3 offset:1 reversed %}{{ s.name }}{% endfor %}" +
      "{% for i in (1..3) reversed, limit: 2 %}{{ i }}{% endfor %}" +
      "{% if members[0].tags.port == '80' %}{% endif %}",
  );
  await using plugin = await PluginBench.start(options, [viewMember("a")]);
  await plugin.inStep();
});

Deno.test("the tag size is a tag, and join writes its own separator", async () => {
  const { folder, options, text } = await folderWith(
    '{% for s in servers %}{{ s.tags.size | default: "small" }} ' +
      "{% for tag in s.tags %}{{ tag[0] }};{% endfor %}\n{% endfor %}" +
      '{% if true %}{{ servers | map: "name" | join: ", " }}{% endif %}\n' +
      '{{ servers | map: "port" | join: servers[0].tags.size }}\n',
  );
  await using plugin = await PluginBench.start(options, [
    viewMember("a", { ...WEB, size: "x;l" }),
    viewMember("b, c", WEB),
  ]);
  await plugin.inStep();
  assert.equal(
    await text(),
    "x_x3b_l port;size;\nsmall port;\na, b_x2c__x20_c\n8080x_x3b_l8080\n",
  );
  // The file has never had the content of somebody else, so no copy of it is kept.
  plugin.set([viewMember("d", WEB)]);
  await until("the next file", async () => (await text()).includes("\nd\n"));
  assert.throws(() => Deno.statSync(`${folder}/.out.serf.old`));
});

Deno.test("a template is read only up to its limit", async () => {
  const { options } = await folderWith("");
  await Deno.truncate(options.template, 4_000_001);
  await assert.rejects(
    checkEntries([rawEntry(options)]),
    /in is longer than 4000000 bytes/,
  );
  // The limit counts characters, which may take several bytes.
  await Deno.writeTextFile(options.template, "\u20ac".repeat(1_000_000));
  await checkEntries([rawEntry(options)]);
  await Deno.remove(options.template);
  await assert.rejects(
    checkEntries([rawEntry(options)]),
    (error: Error) => error.message.split(options.template).length === 2,
  );
});

Deno.test("append and prepend count only what they add", async () => {
  using _clock = holdClockWhileComputing();
  const { options, text } = await folderWith(
    `{% for i in (1..2000) %}{% assign all = all | append: "${
      "a".repeat(99)
    }" | prepend: 1 %}` +
      "{% endfor %}{{ all | size }}",
  );
  await using plugin = await PluginBench.start(options, [viewMember("a")]);
  await plugin.inStep();
  assert.equal(await text(), "200000");
});

Deno.test("a long template is parsed in order, also inside blocks", async () => {
  using _clock = holdClockWhileComputing();
  const numbers = Array.from({ length: 6_000 }, (_, i) => i);
  const outputs = numbers.map((i) => `{{ ${i} }}`).join("");
  const { options, text } = await folderWith(
    `${outputs} {% if true %}${outputs}{% endif %} {% liquid\necho 1\nif true\necho 2\nendif\n%}`,
  );
  await using plugin = await PluginBench.start(options, [viewMember("a")]);
  await plugin.inStep();
  assert.equal(await text(), `${numbers.join("")} ${numbers.join("")} 12`);
});

Deno.test("a template that needs too much gets a plain message", async () => {
  using _clock = holdClockWhileComputing();
  const repeated = (count: number, body: string) =>
    `{% assign a = "${
      "a".repeat(100_000)
    }" %}{% for i in (1..${count}) %}${body}{% endfor %}`;
  const tooLong = /a string, list or range has more than 16777216/;
  const cases: readonly (readonly [string, RegExp])[] = [
    [repeated(500, "b".repeat(500_000)), /the output has more than 16777216/],
    [repeated(49_000_000, ""), tooLong],
    [repeated(40, "{% assign a = a | append: a %}"), tooLong],
    [repeated(40, "{% capture a %}{{ a }}{{ a }}{% endcapture %}"), tooLong],
    [
      repeated(600, "{% assign b = a | strip %}"),
      /have built more than 50000000/,
    ],
    [
      `{% capture c %}${repeated(2_000, "b".repeat(500_000))}{% endcapture %}`,
      /a string is too long/,
    ],
    [
      "{% if true %}".repeat(20_000) + "{% endif %}".repeat(20_000),
      /nested too deeply/,
    ],
    ['{% include "in" %}', /a template cannot read other files/],
    ["a".repeat(1_000_001), /at most 1000000 characters/],
  ];
  for (const [template, expected] of cases) {
    const { options } = await folderWith(template);
    const failure = async () => {
      await using plugin = await PluginBench.start(options, [viewMember("a")]);
      return await plugin.failure();
    };
    assert.match(await failure().catch(({ message }) => message), expected);
  }
});

Deno.test("the time limit interrupts a filter", () => {
  const liquid = new Liquid();
  for (
    const filter of [
      'where_exp: "n", "n.value > 0"',
      'where: "value", 1',
      'map: "value"',
    ]
  ) {
    // Each item takes a millisecond, so the limit is reached in the middle of the list.
    let nowMs = 0;
    const { now } = performance;
    using stack = new DisposableStack();
    stack.defer(() => void (performance.now = now));
    performance.now = () => nowMs;
    const members = [{
      items: Array(10_000).fill({
        get value() {
          return ++nowMs;
        },
      }),
    }];
    const templates = liquid.parse(
      `{% assign a = members[0].items | ${filter} %}`,
    );
    assert.throws(
      () => renderWithinLimits(liquid, templates, { members }),
      /template render limit/,
    );
    assert.ok(nowMs < 2_000, filter);
  }
});
