import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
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
  const program = fileURLToPath(new URL("../one_plugin.ts", import.meta.url));
  const mounted = 'mount --bind "$0" /etc/hosts && exec "$@"';
  const { stdout, stderr } = await run([
    ...["unshare", "-m", "sh", "-c", mounted, file],
    ...[Deno.execPath(), "run", "-A", program, '{"use": "hosts"}'],
    ...["web1=10.0.0.1", "web2=fd00::2"],
  ]);
  assert.match(stdout, /"verified":true/, stderr);
  assert.match(Deno.readTextFileSync(file), /\n10\.0\.0\.1 web1\n/);
});
