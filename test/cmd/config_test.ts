/** What `serf config status` makes of the answers; the rest is in `exchange_test.ts`. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import {
  decodePushedStatus,
  encodePushedStatus,
  type PushedStatus,
} from "../../lib/parts/pushed_files/pushed_status.ts";
import { statusText } from "../../cmd/config/status.ts";
import { statusOf } from "../../lib/parts/pushed_files/client/pushed_files.ts";
import { FakeTarget } from "../tools/fake_agent.ts";
import { utf8Bytes } from "../../lib/kit/bytes.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { tempFolder } from "../tools/folder.ts";
import { NOBODY, serf } from "../tools/command.ts";

const NEW = "a".repeat(64);
const OLD = "b".repeat(64);
const pushedMs = Date.UTC(2027, 0, 2, 3, 4, 5);

Deno.test("statusText() says what is wrong with each member", () => {
  const answers: Readonly<Record<string, PushedStatus>> = {
    used: { state: "used", sha256: NEW, pushedMs },
    kept: { state: "kept", sha256: NEW, pushedMs },
    behind: { state: "used", sha256: OLD, pushedMs: pushedMs - 1 },
    fetches: { state: "fetching", sha256: OLD, pushedMs: pushedMs - 1 },
    full: { state: "fetching", problem: "no space left on device" },
    none: { state: "none" },
    refused: {
      state: "refused",
      sha256: NEW,
      pushedMs,
      problem: "nginx -t:\nunknown directive",
    },
  };
  const members = [...Object.keys(answers), "silent", "hashicorp"].map(
    (name) => ({
      name,
      tags: new Map(name === "hashicorp" ? [] : [["bodies", "7947"]]),
    }),
  );
  const sent = new Map(
    Object.entries(answers).map(([name, status]) => {
      const received = decodePushedStatus(encodePushedStatus(status));
      assert.deepEqual(received, status);
      return [name, received] as const;
    }),
  );
  assert.deepEqual(statusText(statusOf("app", members, sent)).split("\n"), [
    "app  aaaaaaaaaaaa  pushed 2027-01-02T03:04:05Z",
    "  used       in use",
    "  kept       has it",
    "  behind     has bbbbbbbbbbbb",
    "  fetches    has bbbbbbbbbbbb, fetches a newer one",
    "  full       has no version, cannot get a newer one: no space left on device",
    "  none       has no version",
    "  refused    refused it: nginx -t:\\nunknown directive",
    "  silent     did not answer",
    "  hashicorp  takes no configs",
    "",
  ]);
  assert.match(
    statusText(statusOf("app", members, new Map())),
    /^app {2}no version\n/,
  );
});

Deno.test("an answer fits into a query, however long the reason", () => {
  for (const character of ["x", "\u{1F600}", "\u540d", "\x01"]) {
    const problem = character.repeat(5_000);
    const status = {
      state: "refused",
      sha256: NEW,
      pushedMs,
      problem,
    } as const;
    const { length } = encodePushedStatus(status);
    assert.ok(length > 600 && length <= 800, `${length} bytes`);
  }
  for (const other of ["", "null", "ok", '{"state":"x"}']) {
    assert.equal(decodePushedStatus(utf8Bytes(other)), undefined);
  }
});

Deno.test("serf config explains errors before it begins", async () => {
  const agent = new FakeTarget();
  const file = fileURLToPath(import.meta.url);
  const actions =
    "The action must be one of push, status, versions, show, rollback";
  const cases: [args: string[], complaint: string][] = [
    [[], actions],
    [["pull"], actions],
    [["push", "app"], "serf config push takes a name and a file."],
    [["status", "a", "b"], "serf config status takes at most one name."],
    [
      ["push", "app", "/nowhere"],
      "Error: open /nowhere: no such file or directory",
    ],
    [
      ["push", "-batch=50%", "app", file],
      "-batch takes a number of members",
    ],
  ];
  for (const [args, complaint] of cases) {
    const { code, stdout } = await serf(["config", ...args], { agent });
    assert.equal(code, 1);
    assert.ok(stdout.startsWith(complaint), stdout);
  }
  assert.deepEqual(agent.calls, []);
});

Deno.test("each action of serf config has a help of its own", async () => {
  for (const action of ["push", "status", "versions", "show", "rollback"]) {
    const args = ["config", action, "-help"];
    const { code, stderr } = await serf(args, { agent: NOBODY });
    assert.equal(code, 0);
    assert.match(stderr, new RegExp(`^Usage: serf config ${action} `));
  }
});

Deno.test("an empty file is an error, at a terminal and in a script", async () => {
  using folder = tempFolder({ empty: "" });
  for (const isTerminal of [true, false]) {
    const terminal = new FakeTerminal();
    terminal.isTerminal = isTerminal;
    const args = ["config", "push", "app", folder.at("empty")];
    const { code, stdout } = await serf(args, { terminal });
    assert.equal(code, 1);
    assert.match(stdout, /empty is empty\. .* push it with -allow-empty\n$/);
  }
});
