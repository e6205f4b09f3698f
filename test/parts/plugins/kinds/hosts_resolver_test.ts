import assert from "node:assert/strict";
import { DemoSandbox } from "../../../../demo/sandbox.ts";
import { lacks, lacksOwnMounts } from "../../../tools/programs.ts";
import { run } from "../../../tools/run.ts";

const OWN =
  "127.0.0.1 localhost\n127.0.1.1\tdesk.example.org desk # this one\n";

Deno.test("hosts: the system's resolver finds the members", {
  ignore: lacks("unshare") || lacksOwnMounts(),
}, async () => {
  await using stage = new DemoSandbox();
  const file = stage.write("hosts", OWN);
  const program = new URL("../system_hosts.ts", import.meta.url).pathname;
  const mounted = 'mount --bind "$1" /etc/hosts && exec "$0" run -A "$2"';
  const { stdout, stderr } = await run([
    ...["unshare", "-m", "sh", "-c", mounted],
    ...[Deno.execPath(), file, program],
  ]);
  assert.match(stdout, /"verified":true/, stderr);
  assert.match(Deno.readTextFileSync(file), /\n10\.0\.0\.1 web1\n/);
});
