/** How tests find out which programs are missing. */

import assert from "node:assert/strict";
import {
  addFoldersOfRoot,
  has,
  lacks,
  lacksAbility,
  missingPrograms,
  SKIPPED_FILE,
} from "./tools/programs.ts";
import { withEnv } from "./with_env.ts";

Deno.test(
  "lacks() looks for programs on the PATH, and notes the first missing one",
  {
    ignore: Deno.build.os === "windows",
  },
  () => {
    const folder = Deno.makeTempDirSync();
    const notes = `${folder}/notes`;
    const env = {
      PATH: `/nonexistent:${folder}`,
      SERF_ORACLE: undefined,
      [SKIPPED_FILE]: notes,
    };
    try {
      Deno.writeTextFileSync(notes, "");
      Deno.writeTextFileSync(`${folder}/zsh`, "");
      Deno.mkdirSync(`${folder}/tar`);
      withEnv(env, () => {
        assert.deepEqual(
          [has("zsh"), has("serf"), has("tar")],
          [true, false, false],
        );
        assert.equal(lacks(), false);
        assert.equal(lacks("zsh"), false);
        assert.equal(lacks("zsh", "tar", "serf"), true);
        assert.equal(lacksAbility("the right to mount", true), false);
        assert.equal(lacksAbility("the right to mount", false), true);
        const missing = missingPrograms();
        assert.ok(missing.includes("serf") && !missing.includes("zsh"));
        // Part of every Debian.
        assert.ok(!missing.includes("tar"));
        assert.ok(missingPrograms("all").includes("tar"));
      });
      assert.equal(Deno.readTextFileSync(notes), "tar\nthe right to mount\n");
    } finally {
      Deno.removeSync(folder, { recursive: true });
    }
  },
);

Deno.test("has() looks for HashiCorp's serf where SERF_ORACLE says", () => {
  withEnv({ SERF_ORACLE: Deno.execPath(), PATH: "" }, () => {
    assert.ok(has("serf"));
  });
  withEnv({ SERF_ORACLE: "/nonexistent/serf" }, () => assert.ok(!has("serf")));
});

Deno.test(
  "addFoldersOfRoot() puts /usr/sbin behind the user's directories, once",
  {
    ignore: Deno.build.os === "windows",
  },
  () => {
    withEnv({ PATH: "/sbin:/usr/bin" }, () => {
      addFoldersOfRoot();
      assert.equal(Deno.env.get("PATH"), "/sbin:/usr/bin:/usr/sbin");
    });
  },
);
