/**
 * Invalid configurations. Each gives its own error and exit code 1.
 *
 * For most of them there is recorded output of HashiCorp's Serf. Ours begins with
 * the same bytes, followed by hints. The others are errors only in this
 * program.
 */

import assert from "node:assert/strict";
import { serf } from "../tools/command.ts";
import { tempFolder } from "../tools/folder.ts";
import { LOOPBACK_INTERFACE } from "../tools/loopback.ts";
import type { Outcome } from "../tools/run.ts";

interface Recording {
  readonly name: string;
  readonly args: readonly string[];
  /** Content of the file, if there is one. */
  readonly config?: string;
  readonly exit: number;
  readonly stdout: string;
}

const { records } = JSON.parse(
  Deno.readTextFileSync(
    new URL("../vectors/cli/agent_config.json", import.meta.url),
  ),
) as { readonly records: readonly Recording[] };

/** HashiCorp's Serf refuses a byte-order mark. We read such files, see `text_file.ts`. */
const NOW_READ = "bom";
/** HashiCorp's Serf shows a token that is not a string. We do not. */
const SHOWN_TOKEN = "1.2345675e+06";

const RECORDED_BIND = "-bind=127.0.0.21:27946";
const FREE_BIND = "-bind=127.0.0.1:0";

/** Runs `serf agent` with a file. FILE stands for its path. */
async function run(args: readonly string[], config?: string): Promise<Outcome> {
  using folder = tempFolder();
  const path = folder.at("c.json");
  if (config !== undefined) folder.write("c.json", config);
  const printed = await serf([
    "agent",
    ...args.map((arg) => arg.replace("FILE", path)),
  ]);
  return {
    ...printed,
    stdout: printed.stdout.replaceAll(path, "FILE"),
  };
}

Deno.test("bad configurations have the errors of HashiCorp's Serf, and then hints", async () => {
  assert.ok(records.length > 30);
  for (const { name, args, config, exit, stdout } of records) {
    if (name === NOW_READ) continue;
    // One of these starts gets as far as binding, and macOS has only 127.0.0.1.
    const anywhere = args.map((arg) =>
      arg.replace(RECORDED_BIND, FREE_BIND).replace(
        /^-iface=lo$/,
        `-iface=${LOOPBACK_INTERFACE}`,
      )
    );
    const printed = await run(anywhere, config);
    assert.equal(printed.code, exit, name);
    const expected = stdout.replace(SHOWN_TOKEN, "(set)").replace(
      "Interface 'lo'",
      `Interface '${LOOPBACK_INTERFACE}'`,
    );
    assert.equal(printed.stdout.slice(0, expected.length), expected, name);
    assert.match(
      printed.stdout.slice(expected.length),
      /^( {4}\S.*\n)*$/,
      name,
    );
  }
});

const HANDLERS = "takes a list of handlers, such as " +
  '["member-join=/etc/serf/join.sh"] or ' +
  '[{"filter": "user:deploy", "script": "deploy.sh"}]';

/** Files that HashiCorp's Serf accepts, or reports in other words, and our error. */
const OURS: readonly (readonly [string, string])[] = [
  [
    '{"disable_compression": true}',
    "1 error(s) decoding:\n\n* '' has invalid keys: disable_compression\n" +
    '    line 1: "disable_compression" is only a flag: -disable-compression',
  ],
  [
    '{"query_size_limit": -1}',
    "1 error(s) decoding:\n\n* 'query_size_limit' is out of range, value: '-1'\n" +
    '    line 1: "query_size_limit" takes a number of bytes, such as 1024',
  ],
  [
    '{"reconnect_timeout": "-5s"}',
    "1 error(s) decoding:\n\n* 'reconnect_timeout' is out of range, value: '-5s'\n" +
    '    line 1: "reconnect_timeout" takes a duration, such as "30s"',
  ],
  [
    '{"protocol": 1e300}',
    "1 error(s) decoding:\n\n* 'protocol' is out of range, value: '1e+300'\n" +
    '    line 1: "protocol" takes a whole number from 2 to 5',
  ],
  [
    '{"event_handlers": [{"script": "x", "timeuot": "5s"}]}',
    "1 error(s) decoding:\n\n* 'event_handlers[0]' has invalid keys: timeuot\n" +
    '    line 1: did you mean "timeout" instead of "timeuot"?',
  ],
  [
    '{"event_handlers": ["a", {"script": "x", "concurrency": "2"}]}',
    "1 error(s) decoding:\n\n* 'event_handlers[1].concurrency' expected type " +
    "'int', got unconvertible type 'string', value: '2'\n" +
    `    line 1: "event_handlers" ${HANDLERS}`,
  ],
  [
    '{"event_handlers": [{"filter": "user"}]}',
    "1 error(s) decoding:\n\n* 'event_handlers[0]' needs a 'script'\n" +
    `    line 1: "event_handlers" ${HANDLERS}`,
  ],
];

Deno.test("files that HashiCorp's Serf accepts are refused with the reason", async () => {
  for (const [config, problem] of OURS) {
    assert.deepEqual(await run(["-config-file=FILE"], config), {
      code: 1,
      stdout: `==> Error decoding 'FILE': ${problem}\n`,
      stderr: "",
    });
  }
  const { stdout } = await run(
    ["-config-file=FILE", "-bind=127.0.0.1:0"],
    '{"validate_node_names": true, "node_name": "web_1"}',
  );
  assert.match(stdout, /: Node name contains invalid characters web_1 , Valid/);
});

Deno.test("an error in a flag is reported first, as in HashiCorp's Serf", async () => {
  const tag = ["-config-file=FILE", "-tag", "foo"];
  const interval = ["-config-file=FILE", "-retry-interval=x"];
  assert.equal(
    (await run([...interval, ...tag], "not json")).stdout,
    "==> Error: Invalid tag: 'foo'\n    did you mean -tag KEY=VALUE?\n",
  );
  assert.equal(
    (await run([...interval, "-broadcast-timeout=y"], "not json")).stdout,
    '==> Error: time: invalid duration "x"\n' +
      "    -retry-interval takes a time with its unit, such as 30s\n",
  );
});

Deno.test("-format is refused without -check", async () => {
  const { code, stdout } = await run(["-format=json"]);
  assert.equal(code, 1);
  assert.match(stdout, /^==> -format is for -check\n\nUsage: serf agent/);
});
