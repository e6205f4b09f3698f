/** The texts are those of systemd 252 and of later versions. The test of `docs/guides/deploys.md` runs the real one. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../../lib/kit/bytes.ts";
import { systemdRefusal } from "../../../lib/parts/handlers/systemd_refusal.ts";

const LOGS =
  "See system logs and 'systemctl status web.service' for details.\n";
const DENIED = "Failed to restart web.service: Access denied";

Deno.test("systemdRefusal() names the refusal, and a page that exists", () => {
  const asked =
    "Failed to reload a@1.service: Interactive authentication required";
  const noBus = "Failed to connect to bus: Connection refused";
  const noSystemBus =
    "Failed to connect to system scope bus via local transport: Connection refused";
  const explained =
    `${DENIED} as the requested operation requires interactive authentication. ` +
    "However, interactive authentication has not been enabled by the calling program.";
  const cases = [
    [`${explained}\n${LOGS}`, DENIED],
    [`${noSystemBus}\n`, noSystemBus],
    [`${"installed\n".repeat(100)}${DENIED}\n${LOGS}`, DENIED],
    [`${asked}.\n${LOGS}`, asked],
    [`${noBus}\n`, noBus],
  ] as const;
  for (const [output, refusal] of cases) {
    const [said, page = ""] =
      systemdRefusal(utf8Bytes(output))?.split(". See /usr/share/doc/serf/") ??
        [];
    assert.equal(said, refusal);
    assert.ok(Deno.statSync(page).isFile);
  }
});

Deno.test("systemdRefusal() does not hide another reason", () => {
  for (
    const output of [
      "",
      "Failed to restart web.service: Unit web.service not found.\n",
      `${DENIED}\n${LOGS}no space left\n`,
      "mysql: Access denied\n",
      "Failed to open database: Access denied\n",
    ]
  ) assert.equal(systemdRefusal(utf8Bytes(output)), undefined, output);
});
