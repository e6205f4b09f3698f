/** When the dates of a certificate cause a warning, and where an agent shows it. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { OpenParts } from "../../lib/agent/open_parts.ts";
import { validityProblem } from "../../lib/parts/certificate_validity.ts";
import { readSettings } from "../agent/read_settings.ts";
import { TestAgent } from "../agent/test_agent.ts";
import { serf } from "../tools/command.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { tempFolder } from "../tools/folder.ts";

const DAY_MS = 86_400_000;

function fixture(name: string): string {
  return fileURLToPath(
    new URL(`../access/certificates/${name}`, import.meta.url),
  );
}

Deno.test("validityProblem() warns two weeks ahead, or later for a short-lived certificate", () => {
  for (
    const [lifeDays, day, level] of [
      [90, -1, "fail"],
      [90, 75.9, undefined],
      [90, 76, "warn"],
      [90, 90, "warn"],
      [90, 90.1, "fail"],
      [14, 0, undefined],
      [10, 7.4, undefined],
      [10, 7.5, "warn"],
      [1, 0.7, undefined],
      [1, 0.75, "warn"],
    ] as const
  ) {
    const validFrom = new Date(0).toUTCString();
    const validTo = new Date(lifeDays * DAY_MS).toUTCString();
    const problem = validityProblem("It", { validFrom, validTo }, day * DAY_MS);
    assert.equal(problem?.level, level, `day ${day} of ${lifeDays}`);
  }
});

for (
  const [name, level, severity] of [
    ["one", "ok", 0],
    ["expired", "fail", 2],
    ["unnamed", "fail", 2],
  ] as const
) {
  Deno.test(`doctor and the metrics judge the certificate in use: ${name}`, async () => {
    using folder = tempFolder();
    const tlsCertFile = folder.at("node.pem");
    Deno.copyFileSync(fixture(`${name}.pem`), tlsCertFile);
    const httpAddr = freeAddress().text;
    await using a = await TestAgent.start("a");
    const settings = await readSettings([{
      httpAddr,
      rpcTlsAddr: freeAddress().text,
      tlsCertFile,
      tlsKeyFile: fixture("one.key"),
    }], { hostname: () => "host" });
    await using ends = new AsyncDisposableStack();
    await new OpenParts().open("ports", a.agent, settings, ends);
    // The file is renewed, but the agent is not reloaded.
    Deno.copyFileSync(fixture("one.pem"), tlsCertFile);

    const { stdout } = await serf(["doctor", "-format=json"], { agent: a });
    const checks: { name: string; level: string }[] = JSON.parse(stdout).checks;
    assert.equal(
      checks.find(({ name }) => name === "certificate")?.level,
      level,
    );
    const metrics = await (await fetch(`http://${httpAddr}/metrics`)).text();
    assert.ok(metrics.includes(`\nserf_certificate_severity ${severity}\n`));
    await ends.disposeAsync();
    assert.equal(a.agent.certificates.size, 0);
  });
}
