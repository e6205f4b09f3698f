/**
 * Nothing that a user types or writes into a file makes a command crash.
 *
 * Each flag of each command, and each setting, gets some odd values. A crash would leave
 * the command as an error, which the program shows with its stack. Messages must be short,
 * and a value that is refused must end in an exit code.
 *
 * Nothing here is a host and a port, or a name to look up, so no packet leaves.
 */

import assert from "node:assert/strict";
import { COMMANDS } from "../../cmd/mod.ts";
import { FILE_SETTINGS } from "../../lib/agent/config/table.ts";
import { Random } from "../../lib/kit/random.ts";
import { NOBODY, serf } from "../tools/command.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { tempFolder } from "../tools/folder.ts";

const TEXTS = [
  ...["", " ", "x y", "-1", "0", "9".repeat(30), "1e9", "0x10", "NaN", "1.5"],
  ...["{", "[", "=", "a=", "=b", ":", "[::1", "10 m", "9999999999h", "-5s"],
  ...["%s", "é", "\u202e", "\n", "a,,b", ",", "../x", "(", "*", "true"],
  ...["member-left=/bin/true", "deploy=x.sh", "x".repeat(5_000)],
];
/** For settings that may be the name of a host. */
const NO_HOSTS = ["", "1.2.3", ":", "[::1", "99999", "1:2:3", "[]:x"];
const VALUES: readonly unknown[] = [
  ...TEXTS,
  ...[null, true, false, 0, -1, 1.5, 1e300, [], {}, [[]], [{}], [null], [""]],
  ...[["member-left=x"], ["user=x", "y"], { "": "" }, { a: 1 }, { a: "b" }],
  [{ filter: "user", script: "x", timeout: "10" }],
  [{ filter: "deploy", script: "x", concurrency: -1, on_full: "x" }],
  [{ script: "x", resume: "/" }],
  [{ use: "nginx", where: 1 }],
  [{ use: "no" }, { use: "template", file: "" }],
];

/** What a command needs to look at its flags, if it needs more. */
const ARGUMENTS: Readonly<Record<string, readonly string[]>> = {
  "config": ["push", "app", "/nowhere"],
  "event": ["deploy"],
  "plugin": ["render", "hosts"],
  "query": ["load"],
  "rollout": ["deploy"],
  "rtt": ["a", "b"],
  "token": ["list"],
  "why": ["a"],
};

/** Types a command line, and returns everything that is printed. */
async function said(
  args: readonly string[],
  what = JSON.stringify(args).slice(0, 200),
): Promise<{ code: number; stdout: string; text: string }> {
  try {
    const { code, stdout, stderr } = await serf(args, { agent: NOBODY });
    const text = stdout + stderr;
    assert.doesNotMatch(text, /\n {4}at |undefined|\[object/, what);
    return { code, stdout, text };
  } catch (cause) {
    throw new Error(`${what} crashes: ${(cause as Error).stack}`);
  }
}

Deno.test("each flag of each command takes odd values, or says what is wrong", async () => {
  const random = new Random(1);
  const help = new FakeTerminal();
  // Some commands make the files that flags name.
  using folder = tempFolder();
  const before = Deno.cwd();
  Deno.chdir(folder.path);
  using _back = { [Symbol.dispose]: () => Deno.chdir(before) };
  // Together, because orders wait for a moment for an agent that refuses connections.
  const calls: Promise<void>[] = [];
  for (const name of COMMANDS.keys()) {
    const flags = (await COMMANDS.get(name)?.())?.help(help)?.flags ?? {};
    const last = ARGUMENTS[name] ?? [];
    for (const flag of Object.keys(flags)) {
      // `-check=0` would start an agent.
      if (flag === "check") continue;
      const texts = ["bind", "advertise"].includes(flag) ? NO_HOSTS : TEXTS;
      for (let i = 0; i < 3; i++) {
        const odd = `-${flag}=${texts[random.below(texts.length)]}`;
        const first = name === "agent" ? ["-check"] : [];
        // Its values are sizes of work; the wrong ones are refused at once.
        if (name === "simulate" && !/=(-|x y|\{|NaN|\(|10 m)/.test(odd)) {
          continue;
        }
        const args = [name, ...first, odd, ...last];
        calls.push(
          said(args).then(({ code }) => {
            assert.ok([0, 1, 2].includes(code), `${args}: ${code}`);
          }),
        );
      }
    }
  }
  await Promise.all(calls);
});

Deno.test("each setting takes odd values, or -check says what is wrong", async () => {
  const random = new Random(2);
  using folder = tempFolder();
  const path = folder.at("a.json");
  for (const key of FILE_SETTINGS.keys()) {
    const isHost = ["bind", "advertise"].includes(key);
    const list = ["event_handlers", "plugins"].includes(key);
    const values = isHost ? NO_HOSTS : VALUES;
    for (let i = 0; i < (list ? values.length : 6); i++) {
      const value = list ? values[i] : values[random.below(values.length)];
      const [outer = "", inner] = key.split(".");
      const config = { [outer]: inner ? { [inner]: value } : value };
      const text = JSON.stringify(config);
      folder.write("a.json", text);
      const args = ["agent", "-check", `-config-file=${path}`];
      const report = await said([...args, "-format=report"], text);
      const { valid, problems } = JSON.parse(report.stdout);
      assert.equal(report.code, valid ? 0 : 1, text);
      assert.equal(problems.length === 0, valid, text);
      for (const problem of problems as string[]) {
        assert.ok(problem.split("\n").length <= 12, problem);
      }
    }
  }
});
