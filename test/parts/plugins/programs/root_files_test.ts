/** The files that root writes for the agent are whole, and no more readable than their mode. */

import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { utf8Bytes } from "../../../../lib/kit/bytes.ts";
import {
  runAsRoot,
  writeAsRoot,
} from "../../../../lib/parts/plugins/programs/as_root.ts";
import { checkEntries } from "../../../../lib/parts/plugins/entry.ts";
import { installFile } from "../../../../lib/parts/plugins/files/install_file.ts";
import type { FilePlugin } from "../../../../lib/parts/plugins/plugin.ts";
import { publicFolder } from "../../../tools/folder.ts";
import { rawEntry } from "../../../tools/plugins/harness.ts";
import { lacks } from "../../../tools/programs.ts";
import { run } from "../../../tools/run.ts";
import {
  asNobody,
  lacksRootSide,
  NOBODY,
  RootSide,
  SCRIPT,
} from "./root_side.ts";

const STRANGER = 54_321;

/** Allows any content for the file `app`, and returns its check. */
function allowAnyContent(root: RootSide, directory = root.folder): string[] {
  const check = ["test", "-s", `${directory}/.app.serf.new`];
  root.allow(["any-content", ...check]);
  return check;
}

/** Installs a pushed file as an agent without privileges does. */
async function push(file: string, mode: string, text: string): Promise<void> {
  const entry = { use: "config-sync", config: "app", file, mode };
  const [checked] = await checkEntries([rawEntry(entry)]);
  await asNobody(() =>
    installFile(checked!.plugin as FilePlugin, text, {
      beforeChange: () => undefined,
    })
  );
}

function accessOf(path: string): string {
  const { uid, gid, mode } = Deno.statSync(path);
  return `${uid}:${gid} ${(mode! & 0o777).toString(8)}`;
}

Deno.test("root lets only the agent read a new file with a private mode", {
  ignore: lacksRootSide() || lacks("setfacl"),
}, async () => {
  await using root = await RootSide.start();
  const file = `${root.folder}/app`;
  allowAnyContent(root);
  for (
    const [mode, access] of [
      ["0644", "0:0 644"],
      ["0666", "0:0 644"],
      ["0640", `0:${NOBODY} 640`],
      ["600", `0:${NOBODY} 640`],
    ] as const
  ) {
    await push(file, mode, "first");
    assert.equal(accessOf(file), access, mode);
    // An existing file keeps its readers.
    Deno.chmodSync(file, 0o664);
    await push(file, mode, "second");
    assert.match(accessOf(file), / 664$/);
    Deno.removeSync(file);
  }

  // A directory that passes its group on.
  Deno.chownSync(root.folder, 0, STRANGER);
  Deno.chmodSync(root.folder, 0o2755);
  await push(file, "0640", "secret");
  assert.equal(accessOf(file), `${NOBODY}:${STRANGER} 640`);
  Deno.removeSync(file);
  root.allow(["test", "-s", file]);
  await push(file, "0640", "secret");
  assert.equal((await runAsRoot(["test", "-s", file])).code, 0);
  Deno.removeSync(file);
  Deno.chownSync(root.folder, 0, 0);

  await run(["setfacl", "-d", "-m", `u:${STRANGER}:r`, root.folder]);
  const asStranger = ["setpriv", `--reuid=${STRANGER}`, `--regid=${STRANGER}`];
  for (const [mode, output] of [["0640", "secret"], ["0600", ""]] as const) {
    await push(file, mode, "secret");
    const read = await run([...asStranger, "--clear-groups", "cat", file]);
    assert.equal(read.stdout, output, mode);
    Deno.removeSync(file);
  }
});

Deno.test("root keeps a new file in which the agent may change only servers", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  const file = `${root.folder}/app`;
  root.allow(["test", "-s", `${root.folder}/.app.serf.new`]);
  // The directory passes on its group.
  Deno.chownSync(root.folder, 0, STRANGER);
  Deno.chmodSync(root.folder, 0o2755);
  for (const text of ["server 10.0.0.1:80;\n", "server 10.0.0.2:80;\n"]) {
    await push(file, "0640", text);
    assert.equal(accessOf(file), `0:${NOBODY} 640`);
    assert.equal(Deno.readTextFileSync(file), text);
  }
});

Deno.test("root does not install the beginning of a file", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  const file = `${root.folder}/app`;
  const check = allowAnyContent(root);
  Deno.writeTextFileSync(file, "good");
  const content = utf8Bytes("half");
  assert.deepEqual(
    await runAsRoot(["write-file", "8", "644", ...check], { content }),
    { code: undefined, output: `${file}: only 4 of 8 bytes have arrived` },
  );
  assert.equal(Deno.readTextFileSync(file), "good");
});

Deno.test("root replaces servers in a file that was saved with CRLF", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  const check = ["test", "-s", `${root.folder}/.app.serf.new`];
  root.allow(check);
  const block = (line: string): string => `backend web\r\n  ${line}\r\n`;
  const write = async (line: string): Promise<number | undefined> =>
    (await writeAsRoot(check, utf8Bytes(block(line)))).code;
  Deno.writeTextFileSync(`${root.folder}/app`, block("server a 10.0.0.1:80"));
  assert.equal(await write("server b 10.0.0.2:80 check"), 0);
  // A program may take a single CR for the end of the comment.
  assert.equal(await write("# comment\rdaemon"), undefined);
});

Deno.test("the review names the lines of the list that allow nothing", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  const review = async (content: string | Uint8Array): Promise<string> => {
    const bytes = typeof content === "string" ? utf8Bytes(content) : content;
    Deno.writeFileSync(root.list, bytes);
    return (await root.review()).stdout;
  };
  const harmless =
    "\ufeff# a\r\n\r\n  # b\ntrue -x \r\nserver-args  sni str(a)\n";
  assert.equal(await review(harmless), "");
  for (
    const line of ["\ufefftrue", " true", "true  -x", "true # a", "true 'a'"]
  ) {
    assert.match(await review(`\n${line}\n`), /^Line 2 of \S+ allows nothing/);
  }
  const utf16 = new Uint8Array([0xff, 0xfe, 0x61, 0, 0x0a, 0]);
  assert.match(
    await review(utf16),
    /^\S+ allows nothing, because it is in UTF-16/,
  );
});

Deno.test(
  "the review names an unsafe list, an unsafe path and missing options",
  {
    ignore: lacksRootSide(),
  },
  async () => {
    await using root = await RootSide.start();
    const review = async (): Promise<string> => (await root.review()).stdout;
    // A machine without a list has nothing to fix.
    assert.deepEqual(await root.review(), { code: 0, stdout: "", stderr: "" });

    const file = `${root.folder}/app`;
    Deno.writeTextFileSync(file, "");
    root.allow(["cat", file]);
    Deno.chmodSync(root.list, 0o664);
    assert.match(await review(), /^\S+ must belong to root/);
    Deno.chmodSync(root.list, 0o644);

    Deno.chownSync(file, NOBODY, null);
    assert.match(await review(), /^Root does not use \S+\/app,/);
    Deno.chownSync(file, 0, null);

    Deno.writeTextFileSync(
      file,
      "# BEGIN serf web\nserver a 10.0.0.1:80 crt a.pem\n# END serf web\n",
    );
    root.allow(
      ["test", "-s", `${root.folder}/.app.serf.new`],
      ["server-args", "ssl crt a.pem"],
    );
    assert.match(await review(), /: server-args crt a\.pem\n$/);
  },
);

Deno.test(
  "root gives the agent a new file only if another group must read it",
  {
    ignore: lacksRootSide(),
  },
  async () => {
    await using root = await RootSide.start();
    const file = `${root.folder}/app`;
    allowAnyContent(root);
    // The number of this group is a part of the number of the agent's group.
    const similar = 553;
    for (
      const [group, mode, access] of [
        [NOBODY, "0640", `0:${NOBODY} 640`],
        [STRANGER, "0600", `0:${NOBODY} 640`],
        [similar, "0640", `${NOBODY}:${similar} 640`],
      ] as const
    ) {
      // The directory passes on its group.
      Deno.chownSync(root.folder, 0, group);
      Deno.chmodSync(root.folder, 0o2755);
      await push(file, mode, "secret");
      assert.equal(accessOf(file), access, `${group}, ${mode}`);
      Deno.removeSync(file);
    }
  },
);

Deno.test("root keeps the owner, the group and the ACL of a file", {
  ignore: lacksRootSide() || lacks("setfacl"),
}, async () => {
  await using root = await RootSide.start();
  const file = `${root.folder}/app`;
  Deno.writeTextFileSync(file, "old", { mode: 0o600 });
  Deno.chownSync(file, STRANGER, STRANGER);
  await run(["setfacl", "-m", `u:${NOBODY}:r`, file]);
  const access = async (): Promise<string> =>
    (await run(["getfacl", "-n", file])).stdout;
  const before = await access();
  assert.ok(before.includes(`user:${NOBODY}:r--`), before);
  const { code } = await writeAsRoot(allowAnyContent(root), utf8Bytes("new"));
  assert.equal(code, 0);
  assert.equal(await access(), before);
});

Deno.test("root installs no file whose owner or permissions it cannot set", {
  ignore: lacksRootSide(),
}, async () => {
  for (
    const [program, old] of [
      ["chown", "# old\n"],
      ["cp", "# old\n"],
      ["chmod", undefined],
    ] as const
  ) {
    using folder = publicFolder();
    const file = folder.at("app");
    if (old !== undefined) folder.write("app", old);
    const check = `test -s ${folder.at(".app.serf.new")}`;
    const list = folder.write("commands", check);
    const failing = folder.write(`bin/${program}`, "#!/bin/sh\nexit 7\n");
    Deno.chmodSync(failing, 0o755);
    const { stdout } = await run([SCRIPT, list, "nobody"], {
      env: { PATH: `${folder.at("bin")}:${Deno.env.get("PATH")}` },
      stdin: `write-file 6 644 ${check}\n# new\n`,
    });
    assert.equal(stdout, "\nexit 7\n", program);
    assert.equal(existsSync(file) ? folder.read("app") : undefined, old);
  }
});

Deno.test("root locks the directory while it checks a file", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  // This check exits with 75 if another process has an exclusive lock.
  const check = [
    ...["flock", "--shared", "--nonblock", "-E", "75", root.folder],
    ...["test", "-s", `${root.folder}/.app.serf.new`],
  ];
  root.allow(check);
  assert.equal((await writeAsRoot(check, utf8Bytes("# new\n"))).code, 75);
});

Deno.test("root keeps its copy of a file where only root finds it", {
  ignore: lacksRootSide(),
}, async () => {
  await using root = await RootSide.start();
  using folder = publicFolder();
  folder.write("app", "by hand");
  const check = allowAnyContent(root, folder.path);
  for (const text of ["first", "second"]) {
    assert.equal((await writeAsRoot(check, utf8Bytes(text))).code, 0);
  }
  assert.deepEqual(readdirSync(folder.path), ["app"]);
  const copy = root.copies + folder.at("app");
  assert.equal(Deno.readTextFileSync(copy), "by hand");
  assert.equal(accessOf(copy), "0:0 600");
});

for (const when of ["a write", "an upgrade"]) {
  Deno.test(`root moves a copy that is beside its file, at ${when}`, {
    ignore: lacksRootSide(),
  }, async () => {
    await using root = await RootSide.start();
    using folder = publicFolder();
    folder.write("app", "pushed");
    const check = allowAnyContent(root, folder.path);
    const move = async (text: string): Promise<string[]> => {
      folder.write(".app.serf.old", text);
      const { code } = when === "a write"
        ? await writeAsRoot(check, utf8Bytes("new"))
        : await run([
          SCRIPT,
          "--move-copies",
          root.list,
          "nobody",
          root.copies,
        ]);
      assert.equal(code === 0, when === "a write" || text !== "no room");
      return readdirSync(folder.path).sort();
    };
    const copy = root.copies + folder.at("app");
    // A file in the place of a directory makes the copy fail.
    const obstacle = `${root.copies}/${folder.path.split("/")[1]}`;
    Deno.writeTextFileSync(obstacle, "");
    assert.deepEqual(await move("no room"), [".app.serf.old", "app"]);
    Deno.removeSync(obstacle);
    assert.deepEqual(await move("by hand"), ["app"]);
    assert.deepEqual(await move("after a downgrade"), ["app"]);
    assert.deepEqual(
      [copy, `${copy}.2`].map((path) => Deno.readTextFileSync(path)),
      ["by hand", "after a downgrade"],
    );
  });
}
