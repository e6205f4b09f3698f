/**
 * Everything that we ship contains the licences of the code in it. The list of libraries comes
 * from the bundler, so a new dependency needs no change here.
 */

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { bundle } from "../../build/bundle.ts";
import { VERSION } from "../../lib/kit/version.ts";
import { Workshop } from "../build/workshop.ts";
import { lacksRegistry } from "../tools/fetched.ts";
import { tempFolder } from "../tools/folder.ts";
import { lacks } from "../tools/programs.ts";
import { ROOT, run, type RunOptions } from "../tools/run.ts";
import { read } from "./tools.ts";

/** A package's directory in Deno's cache ends with its version. */
const PACKAGE_FOLDER = /^.*\/npm\/.+?\/\d+\.\d+\.\d+[^/]*(?=\/)/;
const INSTALLED = "/usr/share/doc/serf/copyright";

/** Returns the texts that a copy of the program must come with, by their origin. */
async function requiredTexts(): Promise<Map<string, string>> {
  using into = tempFolder();
  const sources: string[] = [];
  await bundle({ into: into.path, onSource: (path) => sources.push(path) });
  const texts = new Map([["serf", read("LICENSE")], ["Deno", "Deno authors"]]);
  const project = `${Deno.realPathSync(ROOT)}/`;
  for (const path of sources) {
    // The bundler's own helpers have no file.
    if (!isAbsolute(path)) continue;
    const [folder] = PACKAGE_FOLDER.exec(path) ?? [];
    if (folder === undefined) {
      assert.ok(path.startsWith(project), `${path} is not from a package`);
      continue;
    }
    const file = [...Deno.readDirSync(folder)]
      .find(({ name }) => /^licen[cs]e/i.test(name));
    assert.ok(file !== undefined, `${folder} has no licence`);
    const text = Deno.readTextFileSync(join(folder, file.name));
    texts.set(folder, text.replaceAll("\r", "").trim());
  }
  assert.ok(texts.size > 2, "no library was found");
  return texts;
}

/** Returns the output of a command line that must succeed. */
async function shell(line: string, options: RunOptions): Promise<string> {
  const { code, stdout, stderr } = await run(["sh", "-ec", line], options);
  assert.equal(code, 0, `${line}\n${stderr}`);
  return stdout;
}

Deno.test({
  name: "every artefact carries the licences of what it bundles",
  ignore: lacks("tar", "unzip", "dpkg-deb", "rpmbuild") ||
    await lacksRegistry(),
  fn: async (test) => {
    const required = await requiredTexts();
    using shop = await Workshop.open();
    const cwd = shop.folder();
    const check = (name: string, line: string) =>
      test.step(name, async () => {
        const notices = await shell(line, { cwd });
        const missing = [...required]
          .filter(([, text]) => !notices.includes(text));
        assert.deepEqual(missing.map(([origin]) => origin), []);
      });

    await shop.unpackInto(join(cwd, "var/cache/serf"));
    await check("the self-extracting file", "cat var/cache/serf/*/NOTICES.txt");

    // The step that follows the unpacking, with this directory as the root.
    const [, step = "false"] = /^RUN (.*NOTICES.*)$/m
      .exec(read("packaging/docker/Dockerfile")) ?? [];
    await check(
      "the image",
      `${step.replaceAll(" /", " ./")}; cat .${INSTALLED}`,
    );

    // The packers do not look beyond the first bytes of an executable.
    const head = "#!/bin/sh\n# serf \n";
    Deno.writeTextFileSync(join(cwd, "serf-linux-x64"), head);
    Deno.writeTextFileSync(join(cwd, "serf-windows-x64.cmd"), "@echo off\r\n");
    for (const target of ["linux-x64", "windows-x64", "npm"]) {
      const { code, stderr } = await run([
        ...[Deno.execPath(), "run", "-A", "build/release.ts"],
        ...["-self-extracting", `-target=${target}`],
        ...[`-executables=${cwd}`, `-output=${cwd}`],
      ]);
      assert.equal(code, 0, stderr);
    }
    const linux = `serf_${VERSION}_linux_x64`;
    const inNpm = "package/dist/npm/program/NOTICES.txt";
    await check("the archive", `tar -xOf ${linux}.tar.gz ${linux}/NOTICES.txt`);
    await check("the archive for Windows", "unzip -p *.zip '*/NOTICES.txt'");
    await check(
      "the package for Debian",
      `dpkg-deb --fsys-tarfile *.deb | tar -xO .${INSTALLED}`,
    );
    await check(
      "the RPM",
      `cat *.rpm | rpm2archive - | tar -xzO .${INSTALLED}`,
    );
    await check("the npm archive of a release", `tar -xOf *.tgz ${inNpm}`);

    // npm builds into the directory that it packs, so it gets a copy.
    cpSync(ROOT, join(cwd, "checkout"), {
      recursive: true,
      filter: (path) =>
        ![".git", "dist", "lab", "test"].some((n) => path === join(ROOT, n)),
    });
    await check(
      "the archive of npm pack",
      `cd checkout; npm pack --loglevel=warn >&2; tar -xOf *.tgz ${inNpm}`,
    );
  },
});
