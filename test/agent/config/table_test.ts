import assert from "node:assert/strict";
import { AGENT_FLAGS, command } from "../../../cmd/agent.ts";
import { renderHelp } from "../../../cmd/help_text.ts";
import {
  OUTER_KEYS,
  settingOf,
  SETTINGS,
} from "../../../lib/agent/config/table.ts";
import { FakeTerminal } from "../../tools/fake_terminal.ts";
import { filesBelow, read } from "../../packaging/tools.ts";

Deno.test("SETTINGS has each key and each flag once", () => {
  const keys = SETTINGS.flatMap(({ key }) => key ?? []);
  assert.equal(new Set(keys).size, keys.length);
  for (const key of keys) {
    assert.match(key, /^([a-z]+\.)?[a-z]+(_[a-z0-9]+)*$/);
    const [outer = "", inner] = key.split(".");
    assert.equal(Object.hasOwn(OUTER_KEYS, outer), inner !== undefined, key);
  }
  const flags = SETTINGS.flatMap(({ flagName }) => flagName ?? []);
  assert.equal(new Set(flags).size, flags.length);
});

Deno.test("serf agent -help shows all flags in order, on lines that fit", () => {
  const help = renderHelp(command.help(new FakeTerminal()));
  const shown = [...help.matchAll(/^ {2}-([a-z0-9-]+)/gm)].map(([, name]) =>
    name
  );
  assert.deepEqual(shown, Object.keys(AGENT_FLAGS).sort());
  for (const line of help.split("\n")) assert.ok(line.length <= 84, line);
  assert.match(help, /^ {2}-bind=0\.0\.0\.0:7946 {8}Address for gossip, /m);
  assert.match(
    help,
    /^ {2}-retry-interval=30s {7}Pause between the attempts /m,
  );
  assert.match(help, /^ {2}-retry-max=0 {14}How often -retry-join retries /m);
});

Deno.test("errors blame settings that exist", () => {
  const blames =
    /(?:\bsetting: |\bstarting\(\s*|\bstartErrorOf\([^;]*, )"(\w+)"/g;
  const named = filesBelow("lib").filter((path) => path.endsWith(".ts"))
    .flatMap((path) =>
      [...read(path).matchAll(blames)].map(([, name]) => name)
    );
  assert.ok(named.length > 10, `only ${named.length} were found`);
  for (const name of named) assert.ok(settingOf(name), name);
});
