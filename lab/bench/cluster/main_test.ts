/**
 * The whole benchmark with small clusters of both implementations. Times are not
 * looked at, only that everything was measured and that nothing is left running.
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { lacks, lacksMoreLoopbacks } from "../../../test/tools/programs.ts";
import { comesTrue } from "../../../test/tools/until.ts";
import { ROWS } from "./results.ts";
import { endProcess } from "../../../test/tools/process_tree.ts";
import { SERF_FILE_TEXT } from "../../../test/tools/serf.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const FIRST = SERF_FILE_TEXT ? [`-first=${SERF_FILE_TEXT}`] : [];
const SMALL =
  "start:1,first:1,mass:1,join:1,idle:1,events:2,queries:1,storm:1," +
  "kill:1,silence:1,leave:1";
/** Rows that only a network of their own can fill. */
const TRAFFIC = /Packets$|Bytes$|Connections$/;

function benchmark(...args: readonly string[]): Deno.Command {
  return new Deno.Command(Deno.execPath(), {
    args: [
      "run",
      "-A",
      "lab/bench/cluster/main.ts",
      "-nodes=3",
      ...FIRST,
      ...args,
    ],
    cwd: ROOT,
    stdout: "piped",
    stderr: "piped",
  });
}

const ignore = Deno.build.os !== "linux" || lacks("serf") ||
  lacksMoreLoopbacks();

Deno.test({
  name: "bench:cluster measures every row for both implementations",
  ignore,
  async fn() {
    const { success, stdout, stderr } = await benchmark(
      "-rounds=1",
      `-measures=${SMALL}`,
      "-format=json",
    ).output();
    const progress = new TextDecoder().decode(stderr);
    assert.ok(success, progress);
    const { rows, notes } = JSON.parse(new TextDecoder().decode(stdout));
    const isCounted = notes.length === 1;
    assert.deepEqual(
      rows.map(({ id }: { id: string }) => id),
      Object.keys(ROWS).filter((id) => isCounted || !TRAFFIC.test(id)),
    );
    for (const { id, results } of rows) {
      assert.equal(results.length, 2, id);
      for (const { label, rounds, missing } of results) {
        // A busy machine may drop packets with updates; changes are repeated.
        const isCertain = id.endsWith("Seen");
        assert.ok(!isCertain || missing === 0, `${id}, ${label}: ${missing}`);
        assert.ok(missing > 0 || rounds[0].length > 0, `${id}, ${label}`);
      }
    }
  },
});

Deno.test({
  name: "bench:cluster ends its agents when it is interrupted",
  ignore,
  async fn() {
    const child = benchmark("-measures=idle:600").spawn();
    const ended = child.output();
    let pids: number[] = [];
    const isReady = await comesTrue(() => {
      pids = childrenOf(child.pid);
      return pids.length === 3;
    });
    await endProcess(child, "SIGINT");
    assert.equal((await ended).code, 130);
    assert.equal(isReady, true);
    assert.equal(await comesTrue(() => !pids.some(isRunning)), true);
  },
});

function childrenOf(pid: number): number[] {
  const path = `/proc/${pid}/task/${pid}/children`;
  return Deno.readTextFileSync(path).split(" ").filter(Boolean).map(Number);
}

function isRunning(pid: number): boolean {
  try {
    return !/^State:\s+Z/m.test(Deno.readTextFileSync(`/proc/${pid}/status`));
  } catch {
    return false;
  }
}
