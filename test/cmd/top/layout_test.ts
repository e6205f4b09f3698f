/** The live screen of `serf top` without a terminal: polls and keys go in, lines come out. */

import assert from "node:assert/strict";
import { clusterOf, type ClusterOverview } from "../../../cmd/top/cluster.ts";
import { parseKeys } from "../../../cmd/top/keys.ts";
import {
  type Display,
  pictureOf,
  viewportOf,
} from "../../../cmd/top/layout.ts";
import {
  initialModel,
  type Model,
  withCluster,
  withExplanation,
  withKey,
} from "../../../cmd/top/model.ts";
import { widthOf, wrap } from "../../../cmd/cli/width.ts";
import type { RolesReport } from "../../../lib/parts/why/roles.ts";
import type { RoleSummary, SummaryLevel } from "../../../lib/views/summary.ts";

const DISPLAY: Display = {
  columns: 80,
  rows: 24,
  rowsMax: Infinity,
  hasKeys: true,
  silentMs: 0,
};
const [ESC, ENTER, END, PAGE_DOWN] = ["\x1b", "\r", "\x1b[F", "\x1b[6~"];

interface Given {
  readonly status?: string;
  readonly state?: string;
  readonly rtt_ms?: number;
  readonly tags?: Readonly<Record<string, string>>;
}

function cluster(
  members: Readonly<Record<string, Given>>,
  health?: RolesReport,
): ClusterOverview {
  const entries = Object.entries(members);
  return clusterOf({
    frame: {
      name: "lb",
      health_score: 0,
      queued: 0,
      events_per_second: 0,
      queries_per_second: 0,
      ...(health && { health }),
      members: entries.map(([name, given], i) => (
        {
          name,
          address: `10.0.0.${i + 1}:7946`,
          status: "alive",
          rtt_ms: null,
          ...given,
        }
      )),
    },
    tags: new Map(
      entries.map((
        [name, { tags = {} }],
      ) => [name, new Map(Object.entries(tags))]),
    ),
  });
}

function webServers(count: number): Record<string, Given> {
  return Object.fromEntries(
    Array.from({ length: count }, (_, i) => [`web${i + 1}`, {}]),
  );
}

function role(name: string, level: SummaryLevel, text: string): RoleSummary {
  return {
    role: name,
    level,
    text,
    servers: 1,
    serving: 1,
    healthy: 1,
    kept: 0,
    details: [],
    members: [],
  };
}

function press(model: Model, input: string, display = DISPLAY): Model {
  return parseKeys(input).keys.reduce(
    (each, key) => withKey(each, key, viewportOf(each, display)),
    model,
  );
}

function lines(model: Model, display = DISPLAY): string[] {
  return pictureOf(model, display).lines.map((line) => line.trimEnd());
}

function selected(model: Model): string | undefined {
  const { lines, highlighted = -1 } = pictureOf(model, DISPLAY);
  return /^> (\S+)/.exec(lines[highlighted] ?? "")?.[1];
}

function names(model: Model): string[] {
  return lines(model).flatMap((line) =>
    /^[> ] (\S+) .*:7946/.exec(line)?.[1] ?? []
  );
}

const OUTAGE = cluster({
  web10: { rtt_ms: 9 },
  web2: { rtt_ms: 1, tags: { port: "80", role: "web" } },
  web3: { state: "drained", rtt_ms: 2 },
  web4: { state: "critical", rtt_ms: 3, tags: { role: "web" } },
  web5: { status: "failed", rtt_ms: 4 },
  web6: { state: "unreachable", rtt_ms: 5 },
}, {
  level: "fail",
  text: "",
  roles: [
    role("web", "warn", "2 of 6 get traffic"),
    role("db", "ok", "1 of 1 gets traffic"),
  ],
  plugins: [
    { name: "a", level: "fail", text: "cannot write" },
    { name: "b", level: "fail", text: "cannot write" },
    { name: "c", level: "ok", text: "in step" },
    {
      name: "d",
      level: "warn",
      text: "web4 is DOWN",
      caused_by_role: "web",
    },
  ],
});

Deno.test("an outage shows each state and each problem once, the gravest first", () => {
  assert.deepEqual(lines(initialModel(OUTAGE), { ...DISPLAY, rows: 16 }), [
    "lb: 1 failed, 1 unreachable, 1 critical, 1 drained, 2 alive",
    "0.0 events/s, 0.0 queries/s, 0 messages waiting, network good",
    "Something does not work",
    "FAIL  plug-ins a, b: cannot write",
    "WARN  web: 2 of 6 get traffic",
    "ok    db: 1 of 1 gets traffic",
    "",
    "  NAME   STATE        ROUND TRIP  ADDRESS        TAGS",
    "> web5   failed                   10.0.0.5:7946",
    "  web6   unreachable              10.0.0.6:7946",
    "  web4   critical         3.0 ms  10.0.0.4:7946  role=web",
    "  web3   drained          2.0 ms  10.0.0.3:7946",
    "  web2   alive            1.0 ms  10.0.0.2:7946  role=web port=80",
    "  web10  alive            9.0 ms  10.0.0.1:7946",
    "",
    "q quit  j/k move  / filter  Enter why  p problems                      1-6 of 6",
  ]);
  assert.ok(
    lines(press(initialModel(OUTAGE), "p")).includes(
      "WARN  plug-in d: web4 is DOWN",
    ),
  );
});

Deno.test("members that no summary names get their state from their tags", () => {
  const { counts } = cluster({
    a: { tags: { drain: "yes" } },
    b: { tags: { check: "critical:http" } },
    c: { status: "failed", tags: { drain: "yes" } },
  });
  assert.equal(counts, "lb: 1 failed, 1 critical, 1 drained");
});

Deno.test("many long problems leave half of the screen to the members, and p shows them in full", () => {
  const roles = Array.from(
    { length: 30 },
    (_, i) => role(`r${i}`, "warn", `${"word ".repeat(30)}end${i}`),
  );
  const model = initialModel(
    cluster(webServers(50), { level: "warn", text: "", roles, plugins: [] }),
  );
  assert.equal(names(model).length, 12);
  assert.ok(lines(model).includes("... and 25 more"));
  assert.match(lines(press(model, `p${END}`)).at(-2) ?? "", / end29$/);
});

Deno.test("a long problem is wrapped if there is room for it", () => {
  const roles = [role("web", "warn", `${"word ".repeat(20)}end`)];
  const model = initialModel(
    cluster(webServers(3), { level: "warn", text: "", roles, plugins: [] }),
  );
  assert.match(lines(model)[4] ?? "", /^ +(word )+end$/);
});

Deno.test("the keys reach every member, and stop at both ends", () => {
  let model = initialModel(cluster(webServers(100)));
  const steps = [
    ["k", "web1"],
    ["jj\x1b[B", "web4"],
    ["\x1bOA", "web3"],
    [PAGE_DOWN, "web22"],
    [END, "web100"],
    ["j", "web100"],
    ["\x1b[5~", "web81"],
    ["\x1b[1~", "web1"],
  ] as const;
  for (const [input, name] of steps) {
    model = press(model, input);
    assert.equal(selected(model), name);
  }
  assert.match(lines(press(model, `${END}kk`)).at(-1) ?? "", /82-100 of 100$/);
});

Deno.test("the selection follows its member, and passes to the next row if that one goes", () => {
  const model = press(initialModel(cluster(webServers(4))), "j");
  const sick = cluster({ ...webServers(4), web4: { status: "failed" } });
  assert.equal(selected(withCluster(model, sick)), "web2");
  assert.equal(
    selected(withCluster(model, cluster({ web1: {}, web3: {}, web4: {} }))),
    "web3",
  );
  assert.equal(selected(withCluster(model, cluster({}))), undefined);
});

Deno.test("an unattended screen stays at the gravest states", () => {
  const sick = cluster({ ...webServers(50), web50: { status: "failed" } });
  const model = withCluster(initialModel(sick), cluster(webServers(50)));
  assert.equal(names(model)[0], "web1");
});

Deno.test("the filter matches names, addresses, states and tags, and Esc clears it", () => {
  const model = initialModel(OUTAGE);
  const cases = [
    ["WEB1", ["web10"]],
    ["0.0.3", ["web3"]],
    ["drained", ["web3"]],
    ["role=web", ["web4", "web2"]],
    ["role=web alive", ["web2"]],
    ["role!=web drained", ["web3"]],
    ["role!=web 0.0.2", []],
    ["web5x\x7f", ["web5"]],
    ["x\x15web5", ["web5"]],
    ["qjk", []],
  ] as const;
  for (const [typed, expected] of cases) {
    const filtered = press(model, `/${typed}`);
    assert.deepEqual(names(filtered), expected, typed);
    assert.equal(filtered.hasQuit, false);
    assert.equal(names(press(filtered, ESC)).length, 6);
    assert.equal(names(press(filtered, ENTER + ESC)).length, 6);
  }
  const empty = press(model, `/nothing${ENTER}j${ENTER}`);
  assert.ok(lines(empty).includes("  No member matches."));
});

Deno.test("Enter opens why, which scrolls and ignores a late answer about another member", () => {
  const open = press(initialModel(OUTAGE), `j${ENTER}`);
  assert.ok(
    lines(withExplanation(open, "web5", "late")).includes(
      "Asking the agent...",
    ),
  );
  const text = Array.from({ length: 40 }, (_, i) => `line ${i}\n`).join("");
  const answered = withExplanation(open, "web6", text);
  assert.deepEqual(lines(answered).slice(2, 5), [
    "web6  unreachable  10.0.0.6:7946",
    "",
    "line 0",
  ]);
  assert.equal(lines(press(answered, `${END}jjk`)).at(-2), "line 38");
  for (const key of [ESC, "q"]) {
    const back = press(answered, key);
    assert.deepEqual([selected(back), back.hasQuit], ["web6", false]);
  }
});

Deno.test("q quits the list, and Ctrl-C quits everywhere", () => {
  for (const input of ["q", "\x03", "/a\x03", `${ENTER}\x03`, "p\x03"]) {
    assert.ok(press(initialModel(OUTAGE), input).hasQuit, input);
  }
});

Deno.test("a silent agent replaces the verdict", () => {
  assert.equal(
    lines(initialModel(OUTAGE), { ...DISPLAY, silentMs: 9_000 })[2],
    "The agent has not answered for 9 s, so this is out of date",
  );
});

Deno.test("foreign text stays text, and every picture fits its window", () => {
  const odd = "\x1b[2J\t\n\u202e\x9b東京🙂";
  const model = initialModel(cluster(
    {
      [odd]: { tags: { [odd]: odd } },
      ["東".repeat(100)]: {},
      ...webServers(9),
    },
    { level: "warn", text: "", roles: [role(odd, "warn", odd)], plugins: [] },
  ));
  const why = withExplanation(press(model, ENTER), odd, odd.repeat(20));
  for (
    const each of [model, why, press(model, "p"), press(model, `/東${END}`)]
  ) {
    for (const columns of [1, 2, 5, 20, 80]) {
      for (const rows of [1, 2, 5, 24]) {
        const shown = pictureOf(each, { ...DISPLAY, columns, rows }).lines;
        assert.equal(shown.length, rows);
        assert.doesNotMatch(shown.join(""), /[\p{Cc}\u202e]/u);
        assert.ok(shown.every((line) => widthOf(line) < columns));
      }
    }
  }
});

Deno.test("wide and combining characters keep the columns aligned", () => {
  const shown = lines(
    initialModel(cluster({ "abcdef": {}, "e\u0301": {}, "東京": {} })),
  );
  assert.deepEqual(shown.slice(4, 7).map((line) => line.split("alive")[0]), [
    "> abcdef  ",
    "  e\u0301       ",
    "  東京    ",
  ]);
  assert.deepEqual(wrap("東京東京 and more", 6), [
    "東京東",
    "  京",
    "  and",
    "  more",
  ]);
});

Deno.test("parseKeys() drops unknown sequences, and keeps an unfinished one for later", () => {
  assert.deepEqual(parseKeys("a\x1b[15;2~\x01🙂\x1b[6"), {
    keys: ["a", "🙂"],
    rest: "\x1b[6",
  });
  assert.deepEqual(parseKeys("\x1b\x1b[A\x1b").keys, [
    "escape",
    "up",
    "escape",
  ]);
});
