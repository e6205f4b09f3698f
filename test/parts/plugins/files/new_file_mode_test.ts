/** A new file is as private as its source, unless `mode` is set. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../../../lib/kit/bytes.ts";
import { Cycle } from "../../../../lib/parts/plugins/cycle/cycle.ts";
import { checkEntries } from "../../../../lib/parts/plugins/entry.ts";
import {
  type Folder,
  publicFolder,
  tempFolder,
} from "../../../tools/folder.ts";
import { rawEntry } from "../../../tools/plugins/harness.ts";

const ignore = Deno.build.os === "windows";

/** Lets a new agent write the file `app` from a source with the word `secret`. */
async function install(
  use: string,
  folder: Folder,
  { isPrivate, stateDirectory, ...options }: {
    readonly isPrivate: boolean;
    readonly stateDirectory?: string;
    readonly [option: string]: unknown;
  },
): Promise<{ error: string; warnings: string }> {
  const template = folder.write("in", "{{ 'secret' }}");
  Deno.chmodSync(template, isPrivate ? 0o640 : 0o644);
  const source = use === "template" ? { template } : { config: "app" };
  const [entry] = await checkEntries([
    rawEntry({ use, file: folder.at("app"), ...source, ...options }),
  ]);
  assert.ok(entry);
  const content = utf8Bytes("secret");
  const pushed = {
    sha256: "1",
    content,
    pushedMs: 1,
    isStaged: false,
    isPrivate,
  };
  const plugin = entry.kind.open(entry.options, {
    log() {},
    wake() {},
    pushedFiles: {
      read: () => Promise.resolve(pushed),
      absenceText: () => "no version",
      isAwaited: () => true,
      subscribe: () => ({ report() {}, close() {} }),
    },
  });
  const cycle = new Cycle(plugin, { stateDirectory, options: entry.options });
  const { error } = await cycle.run([]);
  return {
    error: (error as Error | undefined)?.message ?? "",
    warnings: plugin.warnings?.join() ?? "",
  };
}

function modeIn(folder: Folder, name: string = "app"): number {
  return Deno.statSync(folder.at(name)).mode! & 0o777;
}

for (const use of ["config-sync", "template"]) {
  Deno.test(
    `${use}: a new file and its candidate have the mode for their source`,
    { ignore },
    async () => {
      for (
        const [isPrivate, mode, expected] of [
          [true, undefined, 0o600],
          [false, undefined, 0o644],
          [true, "0644", 0o644],
          [false, "0640", 0o640],
        ] as const
      ) {
        using folder = publicFolder();
        const check = ["cp", "-p", "{file}", folder.at("candidate")];
        assert.deepEqual(
          await install(use, folder, { isPrivate, check, ...mode && { mode } }),
          { error: "", warnings: "" },
        );
        assert.deepEqual(
          [modeIn(folder), modeIn(folder, "candidate")],
          [expected, expected],
        );
      }
    },
  );

  Deno.test(`${use}: an existing public file keeps its mode, with a warning`, {
    ignore,
  }, async () => {
    using folder = publicFolder();
    folder.write("app", "old");
    Deno.chmodSync(folder.at("app"), 0o644);
    const warningsOf = async (
      isPrivate: boolean,
      options = {},
    ): Promise<string> =>
      (await install(use, folder, { isPrivate, ...options })).warnings;
    assert.match(await warningsOf(true), /^All users can read /);
    assert.deepEqual([folder.read("app"), modeIn(folder)], ["secret", 0o644]);
    assert.equal(await warningsOf(false), "");
    assert.equal(await warningsOf(true, { mode: "0644" }), "");
    Deno.chmodSync(folder.at("app"), 0o640);
    assert.equal(await warningsOf(true), "");
  });

  Deno.test(
    `${use}: a failure with a private file leads to "mode", which gets an attempt`,
    { ignore },
    async () => {
      using folder = publicFolder();
      using state = tempFolder();
      // It stands for a program of another user, which also runs without the file.
      const script = '! test -e "$0" || find "$0" -perm -040 | grep -q .';
      const reload = ["sh", "-c", script, folder.at("app")];
      const options = { isPrivate: true, reload, stateDirectory: state.path };
      const { error } = await install(use, folder, options);
      assert.match(error, /exit status 1\. Only .* set "mode": "0640"/);
      for (const mode of ["0640", "0644"]) {
        assert.equal(
          (await install(use, folder, { ...options, mode })).error,
          "",
        );
        Deno.removeSync(folder.at("app"));
      }
      for (
        const other of [{ isPrivate: false }, { isPrivate: true, mode: "0600" }]
      ) {
        const failed = await install(use, folder, {
          ...other,
          reload: ["false"],
        });
        assert.equal(failed.error, "false: exit status 1");
      }
    },
  );
}
