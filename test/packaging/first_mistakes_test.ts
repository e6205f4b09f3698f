/**
 * What an operator sees after the usual first mistakes, on a terminal of 80 columns:
 * `first_mistakes.txt`. The package's service runs as the user serf, beside Debian's programs.
 *
 * Read the file from top to bottom after a change. To record the present output:
 *
 *     deno task test test/packaging/first_mistakes_test.ts -- --update
 */

import assert from "node:assert/strict";
import { shellWord } from "../../lib/kit/shell_words.ts";
import { DebianMachine, lacksBootedMachine } from "../tools/debian_machine.ts";
import { lacks } from "../tools/programs.ts";
import {
  COLUMNS,
  overlongBlocks,
  screenLines,
  unreadableLines,
  withoutChance,
} from "../tools/screen.ts";
import {
  commandsOf,
  parseTranscript,
  renderTranscript,
  type TranscriptBlock,
} from "../tools/transcript.ts";

const RECORD = new URL("first_mistakes.txt", import.meta.url);
const IS_UPDATE = Deno.args.includes("--update");
/** `plugin install` has stopped waiting for the first result. */
const LATE = "it is still applying a change";
/** A plug-in retries after 30 s at most. */
const WAIT_SECONDS = 90;
const REPEATS_MAX = 10;

/** Performs a line of the transcript, and returns what it leaves on the screen. */
async function perform(
  machine: DebianMachine,
  line: string,
): Promise<string[]> {
  const [, prompt, script = ""] = /^lb([$:?]) (.*)$/.exec(line) ??
    assert.fail(line);
  if (prompt === ":") await machine.call(script);
  if (prompt === "?") {
    await machine.call(
      `for i in $(seq ${WAIT_SECONDS}); do ${script} && exit; sleep 1; done; exit 1`,
    );
  }
  if (prompt !== "$") return [];
  const typed = shellWord(`stty cols ${COLUMNS} rows 24; ${script}`);
  const { stdout, code } = await machine.run(
    `NO_COLOR=1 TERM=xterm script -qec ${typed} /dev/null`,
  );
  return screenLines(stdout, code);
}

/** Performs a block. An installation whose result was late on a busy machine is repeated. */
async function outputOf(
  machine: DebianMachine,
  block: TranscriptBlock,
): Promise<string[]> {
  const mayBeLate = block.output.join().includes(LATE);
  const output: string[] = [];
  for (const line of commandsOf(block)) {
    const [, kind] = /plugin install (\S+)/.exec(line) ?? [];
    let lines = await perform(machine, line);
    for (
      let i = 0;
      i < REPEATS_MAX && kind && !mayBeLate && lines.join().includes(LATE);
      i++
    ) {
      await machine.call(`serf plugin remove ${kind}`);
      lines = await perform(machine, line);
    }
    output.push(...lines);
  }
  return output;
}

Deno.test("an operator sees what first_mistakes.txt shows", {
  ignore: lacksBootedMachine() ||
    lacks(
      "haproxy",
      "nginx",
      "nutcracker",
      "dnsmasq",
      "named",
      "prometheus",
      "nagios4",
    ),
}, async () => {
  const written = Deno.readTextFileSync(RECORD);
  await using machine = await DebianMachine.boot({ hasSystemd: true });
  await machine.addPackage("/opt/serf.deb");
  await machine.addUnpacked();
  const seen = [];
  for (const block of parseTranscript(written)) {
    seen.push({ ...block, output: await outputOf(machine, block) });
  }
  const now = renderTranscript(seen);
  if (IS_UPDATE) Deno.writeTextFileSync(RECORD, now);
  else assert.equal(withoutChance(now), withoutChance(written));
  assert.deepEqual(unreadableLines(seen.flatMap(({ output }) => output)), []);
  assert.deepEqual(overlongBlocks(seen), []);
});
