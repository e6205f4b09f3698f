/** What is in the packages for Linux, as the tools of the systems read them. */

import assert from "node:assert/strict";
import { linuxPackages } from "../../build/linux_packages.ts";
import { commonFiles } from "../../build/package.ts";
import { lacks } from "../tools/programs.ts";
import { run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";

/** Some files that both have. */
const FILES = [
  ...["/usr/bin/serf", "/etc/serf/00-service.json"],
  "/usr/lib/systemd/system/serf.service",
  ...["/usr/libexec/serf/serf-root", "/usr/libexec/serf/upgrade"],
  "/usr/lib/serf/patching/patch-role",
  ...["/usr/share/man/man1/serf.1.gz", "/usr/share/man/man5/serf-config.5.gz"],
  "/usr/share/bash-completion/completions/serf",
  "/usr/share/fish/vendor_completions.d/serf.fish",
  ...[
    "/usr/share/doc/serf/copyright",
    "/usr/share/doc/serf/docs/reference/install.md",
  ],
];

/**
 * Makes the packages of an invented release.
 *
 * @returns their paths, by name
 */
async function packagesIn(folder: string): Promise<Map<string, string>> {
  const release = {
    version: "1.2.0-rc.1",
    files: await commonFiles("Copyright"),
  };
  const paths = new Map<string, string>();
  for (const target of ["linux-arm64", "macos-arm64"]) {
    const executable = new TextEncoder().encode("#!/bin/sh\necho it runs\n");
    for await (const made of linuxPackages(target, executable, release)) {
      if ("lacks" in made) continue;
      const path = `${folder}/${made.name}`;
      Deno.writeFileSync(path, made.bytes);
      paths.set(made.name, path);
    }
  }
  return paths;
}

/** What a tool prints about a package. */
async function told(...command: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(command);
  assert.deepEqual([code, stderr], [0, ""]);
  return stdout;
}

Deno.test({
  name: "the package for Debian has its files in their places (wants dpkg-deb)",
  ignore: lacks("dpkg-deb"),
  fn: async () => {
    using folder = tempFolder();
    const path = (await packagesIn(folder.path))
      .get("serf_1.2.0~rc.1_arm64.deb");
    assert.ok(path !== undefined);
    const fields = await told("dpkg-deb", "--field", path);
    assert.match(fields, /^Version: 1:1\.2\.0~rc\.1$/m);
    assert.match(fields, /^Architecture: arm64$/m);
    assert.match(fields, /^Recommends: procps$/m);
    const root = `${folder.path}/root`;
    await told("dpkg-deb", "--raw-extract", path, root);
    const conffiles = Deno.readTextFileSync(`${root}/DEBIAN/conffiles`);
    const zsh = "/usr/share/zsh/vendor-completions/_serf";
    for (const file of [...FILES, zsh, ...conffiles.trim().split("\n")]) {
      assert.ok(Deno.statSync(root + file).isFile, file);
    }
    assert.equal((await run([`${root}/usr/bin/serf`])).stdout, "it runs\n");
    // Not the link, and not below /usr/lib, because of SELinux.
    assert.match(
      Deno.readTextFileSync(
        `${root}/usr/lib/systemd/system/serf-root@.service`,
      ),
      /^ExecStart=-\/usr\/libexec\/serf\/serf-root$/m,
    );
    // No file names a place that only an installation by hand has.
    for (
      const file of [
        ...["etc/init.d/serf", "usr/lib/systemd/system/serf.service"],
        "usr/lib/systemd/system/serf-root@.service",
      ]
    ) {
      const text = Deno.readTextFileSync(`${root}/${file}`);
      assert.doesNotMatch(text, /\/usr\/local\/(bin|lib)\/serf/, file);
    }
  },
});

Deno.test({
  name: "the package for RPM has its files in their places (wants rpmbuild)",
  ignore: lacks("rpmbuild"),
  fn: async () => {
    using folder = tempFolder();
    const path = (await packagesIn(folder.path))
      .get("serf-1.2.0~rc.1-1.aarch64.rpm");
    assert.ok(path !== undefined);
    const query = (...flags: readonly string[]) =>
      told("rpm", "--query", "--package", ...flags, path);
    assert.equal(await query(), "serf-1.2.0~rc.1-1.aarch64\n");
    assert.equal(await query("--configfiles"), "/etc/serf/00-service.json\n");
    assert.equal(await query("--recommends"), "procps-ng\n");
    const files = (await query("--list")).split("\n");
    const others = [
      "/usr/lib/sysusers.d/serf.conf",
      "/usr/share/zsh/site-functions/_serf",
    ];
    for (const file of [...FILES, ...others]) {
      assert.ok(files.includes(file), file);
    }
  },
});
