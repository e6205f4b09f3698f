import assert from "node:assert/strict";
import { DemoSandbox } from "../../../../../demo/sandbox.ts";
import { readStatus } from "../../../../../lib/parts/plugins/kinds/nagios/status.ts";

function block(kind: string, ...fields: string[]): string {
  return `${kind} {\n${fields.map((each) => `\t${each}\n`).join("")}\t}\n\n`;
}

Deno.test("readStatus() finds all hosts in a file of over 16 MiB", async () => {
  await using sandbox = new DemoSandbox();
  const output = `plugin_output=${"x".repeat(1_000)}`;
  const hosts = Array.from({ length: 500 }, (_, i) => ({
    name: `web${i}`,
    isChecked: true,
    isDown: i % 2 === 1,
    notifies: true,
  }));
  const path = sandbox.write(
    "status.dat",
    [
      "# NAGIOS STATUS FILE\n\n",
      block("info", "created=7"),
      block("programstatus", "passive_service_checks_enabled=0"),
      ...hosts.map(({ name, isDown }) =>
        block(
          "hoststatus",
          `host_name=${name}`,
          "has_been_checked=1",
          output,
          `current_state=${+isDown}`,
        )
      ),
      block("servicestatus", "host_name=web0", output).repeat(17_000),
    ].join(""),
  );
  assert.deepEqual(await readStatus(path), {
    createdMs: 7_000,
    acceptsResults: false,
    hosts,
  });
  assert.deepEqual((await readStatus(`${path}.missing`)).hosts, []);
});
