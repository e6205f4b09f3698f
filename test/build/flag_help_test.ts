/** The first of several lines of a flag's help is shown in place of its name. */

import assert from "node:assert/strict";
import { NO_ENVIRONMENT } from "../../build/man.ts";
import { shownFlag } from "../../cmd/cli/flags.ts";
import { COMMANDS } from "../../cmd/mod.ts";
import { run } from "../tools/run.ts";

Deno.test("the help of each command shows the names of its flags", async () => {
  for (const [command, load] of COMMANDS) {
    const flags = (await load()).help(NO_ENVIRONMENT)?.flags ?? {};
    for (const [name, flag] of Object.entries(flags)) {
      assert.equal(shownFlag(name, flag).split(/[= ]/)[0], name, command);
    }
  }
});

Deno.test("the help of compile and release shows the names of their flags", async () => {
  for (const task of ["build/main.ts", "build/release.ts"]) {
    const { stderr } = await run([Deno.execPath(), "run", "-A", task, "-h"]);
    assert.match(stderr, /^ {2}-self-extracting /m);
    assert.doesNotMatch(stderr, /^ {2}-[^a-z]/m);
  }
});
