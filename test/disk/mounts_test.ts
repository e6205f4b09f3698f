/** Writes to a file that is a mount point, and to a full disk. */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../lib/kit/bytes.ts";
import { openSnapshotFile } from "../../lib/disk/snapshot_disk.ts";
import { SmallDisk } from "../tools/faults/small_disk.ts";
import { tempFolder } from "../tools/folder.ts";
import { lacksAbility, lacksOwnMounts } from "../tools/programs.ts";

function namesIn(path: string): string[] {
  return [...Deno.readDirSync(path)].map(({ name }) => name).sort();
}

Deno.test("replaceFile() writes in place what is mounted by itself", {
  ignore: lacksOwnMounts(),
}, async () => {
  using folder = tempFolder();
  const path = folder.at;
  for (const name of ["host", "data", "fixed"]) {
    await Deno.writeTextFile(path(name), "a much longer text");
  }
  const modules = ["atomic_file.ts", "usable.ts"].map((name) =>
    import.meta.resolve(`../../lib/disk/${name}`)
  );
  const script = `
    import { replaceFile } from "${modules[0]}";
    import { checkReplaceable } from "${modules[1]}";
    const bytes = new TextEncoder().encode("new");
    for (const path of ["${path("data")}", "${path("fixed")}"]) {
      for (const work of [checkReplaceable, replaceFile]) {
        const end = work(path, ...work === replaceFile ? [bytes, { mode: 0 }] : []);
        console.info(await end.then(() => "done", ({ code }) => code));
      }
    }`;
  const mounts = `mount --bind "$1" "$2" && mount --bind -o ro "$1" "$3" &&
    exec "$4" eval --no-check "$5"`;
  const { stdout } = await new Deno.Command("unshare", {
    args: [
      ...["-m", "sh", "-c", mounts, "sh", path("host"), path("data")],
      ...[path("fixed"), Deno.execPath(), script],
    ],
    env: { NO_COLOR: "1" },
    stderr: "inherit",
  }).output();
  const said = new TextDecoder().decode(stdout).trim().split("\n");
  assert.deepEqual(said, ["done", "done", "EROFS", "EROFS"]);
  assert.equal(await Deno.readTextFile(path("host")), "new");
  assert.deepEqual(namesIn(path("")), ["data", "fixed", "host"]);
});

Deno.test({
  name: "SnapshotDisk undoes an incomplete write on a full disk",
  ignore: lacksAbility("the right to mount a disk", SmallDisk.isPossible()),
  fn: async () => {
    using small = SmallDisk.make();
    const path = `${small.path}/s`;
    const { disk } = await openSnapshotFile(path, { rejoinAfterLeave: false });
    await disk.append(utf8Bytes("clock: 1\n"));
    // More than there is room for, so that a part of it is written first.
    const much = utf8Bytes("clock: 2\n".repeat(10_000));
    const full = { message: `write ${path}: no space left on device` };
    await assert.rejects(disk.append(much), full);
    assert.equal(Deno.readTextFileSync(path), "clock: 1\n");
    await assert.rejects(disk.replace(much), {
      message: /failed to install new snapshot: .*no space left on device$/,
    });
    assert.deepEqual(namesIn(small.path), ["s"]);
    assert.equal(Deno.readTextFileSync(path), "clock: 1\n");
    await disk.append(utf8Bytes("clock: 3\n"));
    assert.equal(Deno.readTextFileSync(path), "clock: 1\nclock: 3\n");
    // Without room for a copy, the file gets a longer and a shorter summary in place.
    small.fill();
    for (const text of ["clock: 4\n".repeat(9), "clock: 5\n"]) {
      await disk.replace(utf8Bytes(text));
      await disk.append(utf8Bytes("leave\n"));
      assert.equal(Deno.readTextFileSync(path), `${text}leave\n`);
      assert.equal(await disk.change(), undefined);
    }
    disk.close();
  },
});
