/** Which scripts count as ended by Ctrl-C on Windows. */

import assert from "node:assert/strict";
import { isEndedByCtrlC } from "../../../lib/parts/handlers/ctrl_c.ts";

Deno.test("a program that succeeds despite Ctrl-C has finished, unless its status may hide that", () => {
  const cases = [
    ["deploy.exe", 0, true, false],
    ["java -jar deploy.jar", 130, true, true],
    ["PowerShell -File deploy.ps1", 0, true, true],
    ['"C:\\my app\\deploy.CMD" web', 0, true, true],
    ["deploy.cmd", 1, false, false],
    ["deploy.exe", 0xc000013a | 0, false, true],
  ] as const;
  for (const [script, code, sawCtrlC, isEnded] of cases) {
    const end = { kind: "exited", code } as const;
    assert.equal(isEndedByCtrlC(script, end, sawCtrlC), isEnded, script);
  }
});
