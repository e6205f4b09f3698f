/**
 * The cases of `check_start_test.ts` that depend on the machine. They get namespaces without a log
 * daemon, and with Linux's default for low ports, which Docker opens to all users.
 */

import assert from "node:assert/strict";
import { lacks, lacksOwnMounts } from "../../tools/programs.ts";
import { run } from "../../tools/run.ts";
import { SERF } from "../../tools/serf.ts";

const PLAIN_MACHINE = `
ip link set lo up
mount -t tmpfs none /run
[ ! -e /dev/log ] || mount --bind /dev/null /dev/log
exec setpriv --bounding-set=-net_bind_service --inh-caps=-all "$@"`;

const CASES: Readonly<Record<string, string>> = {
  "-syslog": "Syslog setup failed: Unix syslog delivery error",
  "-rpc-addr=127.0.0.1:1":
    "Error starting RPC listener: listen tcp 127.0.0.1:1: bind: permission",
};

async function outputOf(...flags: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run([
    ...["unshare", "-m", "-n", "sh", "-ec", PLAIN_MACHINE, "sh", ...SERF],
    ...["agent", "-bind=127.0.0.1", ...flags],
  ]);
  assert.equal(code, 1, stdout + stderr);
  return stdout;
}

for (const [flag, message] of Object.entries(CASES)) {
  Deno.test(`-check says what a start with ${flag} would fail with`, {
    ignore: lacks("ip", "setpriv", "unshare") || lacksOwnMounts(),
  }, async () => {
    const expected = `==> ${message}`;
    const started = await outputOf(flag);
    const at = started.indexOf(expected);
    assert.notEqual(at, -1, started);
    const checked = await outputOf("-check", flag);
    assert.ok(checked.includes(started.slice(at)), checked);
    assert.equal(checked.split(expected).length, 2, "only once");
  });
}
