import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { dirname, normalize } from "node:path/posix";
import { VERSION } from "../../lib/kit/version.ts";
import { has, lacks } from "../tools/programs.ts";
import { type Outcome, ROOT, run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";
import { anchorsOf, filesBelow } from "./tools.ts";

const LINUX = `serf_${VERSION}_linux_x64`;
const WINDOWS = `serf_${VERSION}_windows_x64`;
const NPM = `serf-serf-${VERSION}.tgz`;
const ALL = [
  ...["serf-linux-arm64", "serf-linux-x64"],
  ...["serf-macos-arm64", "serf-macos-x64"],
  ...["serf-windows-arm64.exe", "serf-windows-x64.exe"],
];

/** What a release has for Linux besides, as far as this machine can make it. */
const PACKAGES = [
  ...has("dpkg-deb")
    ? [`serf_${VERSION}_amd64.deb`, `serf_${VERSION}_arm64.deb`]
    : [],
  ...has("rpmbuild")
    ? [`serf-${VERSION}-1.aarch64.rpm`, `serf-${VERSION}-1.x86_64.rpm`]
    : [],
];
const HAS_TOOLS = PACKAGES.length === 4;

/** The packages that the program imports, and theirs. */
const BUNDLED = [
  ...["@leichtgewicht/ip-codec", "@noble/ciphers", "commander", "dns-packet"],
  ...["htm", "liquidjs", "preact", "re2js"],
];

function release(...args: readonly string[]): Promise<Outcome> {
  return run([
    Deno.execPath(),
    "run",
    "--quiet",
    "-A",
    "build/release.ts",
    ...args,
  ]);
}

/** How the data begins that `deno compile` puts into an executable. */
const EMBEDDED = 'd3n0l4nd12345678{"argv":';

/**
 * A directory with executables of those names, and a stand-in for the npm archive, which is
 * slow to build. `npm_test.ts` builds the real one.
 */
function executables(folder: string, names: readonly string[]): string {
  const path = `${folder}/executables`;
  Deno.mkdirSync(path);
  Deno.writeTextFileSync(`${path}/${NPM}`, "npm");
  for (const name of names) {
    Deno.writeTextFileSync(
      `${path}/${name}`,
      `#!/bin/sh\necho ${name}\n# ${EMBEDDED}\n`,
    );
  }
  return path;
}

function sha256(path: string): string {
  return createHash("sha256").update(Deno.readFileSync(path)).digest("hex");
}

Deno.test("release packs all systems reproducibly, with checksums", async () => {
  using folder = tempFolder();
  const from = executables(folder.path, ALL);
  const sums: string[] = [];
  for (const name of ["first", "second"]) {
    const output = `${folder.path}/${name}`;
    // Another time zone, and no trace of what was there before.
    Deno.mkdirSync(output);
    if (HAS_TOOLS) {
      Deno.writeTextFileSync(`${output}/serf_0.0.1_linux_x64.tar.gz`, "old");
      Deno.writeTextFileSync(`${output}/serf-serf-0.0.1.tgz`, "old");
    }
    const { code, stderr } = await run(
      [
        ...[Deno.execPath(), "run", "--quiet", "-A", "build/release.ts"],
        ...[`-executables=${from}`, `-output=${output}`, `-tag=v${VERSION}`],
      ],
      { env: { TZ: name === "first" ? "UTC" : "Asia/Tokyo" } },
    );
    assert.equal(code, HAS_TOOLS ? 0 : 1, stderr);
    if (HAS_TOOLS) assert.equal(stderr, "");
    sums.push(Deno.readTextFileSync(`${output}/SHA256SUMS`));
    const names = [...Deno.readDirSync(output)].map(({ name }) => name).sort();
    const expected = names.filter((name) => name !== "SHA256SUMS")
      .map((name) => `${sha256(`${output}/${name}`)}  ${name}\n`);
    assert.equal(sums.at(-1), expected.join(""));
    for (const name of [...PACKAGES, NPM]) {
      assert.ok(names.includes(name), name);
    }
    // The npm archive and the list of what is in them besides.
    assert.equal(expected.length, ALL.length + PACKAGES.length + 2);
  }
  assert.equal(sums[0], sums[1]);
});

Deno.test({
  name: "the archive for Linux has all files in one directory (wants tar)",
  ignore: lacks("tar"),
  fn: async () => {
    using folder = tempFolder();
    const from = executables(folder.path, ["serf-linux-x64"]);
    await release(`-executables=${from}`, `-output=${folder.path}`);
    const { code, stdout } = await run(["tar", "-tzf", `${LINUX}.tar.gz`], {
      cwd: folder.path,
    });
    assert.equal(code, 0);
    const list = JSON.parse(
      Deno.readTextFileSync(`${folder.path}/serf_${VERSION}.cdx.json`),
    );
    // actions/attest demands these three. The pattern is that of CycloneDX's schema.
    assert.deepEqual([list.bomFormat, list.specVersion], ["CycloneDX", "1.6"]);
    assert.match(
      list.serialNumber ?? "",
      /^urn:uuid:[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/,
    );
    const parts: { name: string; purl: string; hashes?: unknown[] }[] =
      list.components;
    assert.deepEqual(parts.map(({ name }) => name), ["deno", ...BUNDLED]);
    const purls = parts.map(({ purl }) => purl);
    assert.deepEqual(list.dependencies[0], {
      ref: `pkg:generic/serf@${VERSION}`,
      dependsOn: purls,
    });
    for (const { dependsOn } of list.dependencies.slice(1)) {
      for (const purl of dependsOn) assert.ok(purls.includes(purl), purl);
    }
    for (const { hashes } of parts.slice(1)) assert.equal(hashes?.length, 1);
    const listed = stdout.trim().split("\n");
    assert.deepEqual(listed, [...listed].sort());
    const packaging = filesBelow("packaging")
      .filter((path) =>
        !/^packaging\/(debian|docker|linux|npm|rpm)\//.test(path)
      );
    for (
      const path of [
        ...[
          "serf",
          "LICENSE",
          "NOTICES.txt",
          "README.md",
          "CHANGELOG.md",
          "man/serf.1",
        ],
        ...["man/serf-agent.1", "man/serf-config.5", "completions/serf.bash"],
        ...[
          "completions/_serf",
          "completions/serf.fish",
          "docs/reference/install.md",
        ],
        ...packaging,
      ]
    ) assert.ok(listed.includes(`${LINUX}/${path}`), path);
    assert.deepEqual(listed.filter((path) => path.includes("internals")), []);
    await run(["tar", "-xzf", `${LINUX}.tar.gz`], { cwd: folder.path });
    const modes = ["serf", "LICENSE", "packaging/sysv/serf"].map((path) =>
      (Deno.statSync(`${folder.path}/${LINUX}/${path}`).mode ?? 0) & 0o777
    );
    assert.deepEqual(modes, [0o755, 0o644, 0o755]);
    // Its readers have no checkout.
    const textOf = (path: string) =>
      Deno.readTextFileSync(`${folder.path}/${path}`);
    for (const page of listed.filter((path) => path.endsWith(".md"))) {
      assert.doesNotMatch(
        textOf(page).replaceAll(/\s+/g, " "),
        /nothing to download|not published yet|no public repository/,
        page,
      );
      for (
        const [link, path = "", anchor] of textOf(page)
          .matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)/g)
      ) {
        const target = path === ""
          ? page
          : normalize(`${dirname(page)}/${path}`);
        assert.ok(listed.includes(target), `${page}: ${link}`);
        if (anchor === undefined) continue;
        assert.ok(
          anchorsOf(textOf(target)).includes(anchor),
          `${page}: ${link}`,
        );
      }
    }
    const readme = Deno.readTextFileSync(`${folder.path}/${LINUX}/README.md`);
    assert.equal(/^## .*$/m.exec(readme)?.[0], "## Install");
    assert.match(
      readme,
      /\[The quick start\]\(docs\/quick-start\.md\) connects/,
    );
    assert.match(readme, /install\.md#tested-platforms/);
    assert.doesNotMatch(readme, /^npx |deno task|dist\//m);
    const { stdout: said } = await run([`${folder.path}/${LINUX}/serf`]);
    assert.equal(said, "serf-linux-x64\n");
  },
});

Deno.test({
  name: "the archive for Windows is a zip file (wants unzip)",
  ignore: lacks("unzip"),
  fn: async () => {
    using folder = tempFolder();
    const from = executables(folder.path, ["serf-windows-x64.exe"]);
    await release(`-executables=${from}`, `-output=${folder.path}`);
    const { code, stdout } = await run(["unzip", "-t", `${WINDOWS}.zip`], {
      cwd: folder.path,
    });
    assert.equal(code, 0, stdout);
    assert.match(stdout, new RegExp(`${WINDOWS}/serf\\.exe +OK`));
    assert.match(stdout, new RegExp(`${WINDOWS}/docs/start\\.md +OK`));

    // One that extracts itself.
    Deno.removeSync(folder.at(`${WINDOWS}.zip`));
    Deno.removeSync(`${from}/serf-windows-x64.exe`);
    Deno.writeTextFileSync(`${from}/serf-windows-x64.cmd`, "@echo off\r\n");
    const flags = [`-executables=${from}`, `-output=${folder.path}`];
    const unasked = await release(...flags);
    assert.match(unasked.stderr, /windows-x64 \(its file extracts itself; /);
    assert.throws(() => Deno.statSync(folder.at(`${WINDOWS}.zip`)));
    await release(...flags, "-self-extracting");
    const script = await run(
      ["unzip", "-p", `${WINDOWS}.zip`, `${WINDOWS}/serf.cmd`],
      { cwd: folder.path },
    );
    assert.equal(script.stdout, "@echo off\r\n");
  },
});

Deno.test("release fails, names missing tools first, and missing files at the end", async () => {
  using folder = tempFolder();
  const from = executables(folder.path, ALL.slice(1));
  // A machine without the tools for packages.
  const { code, stderr } = await run(
    [
      ...[Deno.execPath(), "run", "--quiet", "-A", "build/release.ts"],
      ...[`-executables=${from}`, `-output=${folder.path}/out`],
    ],
    { env: { PATH: folder.path } },
  );
  assert.equal(code, 1);
  assert.equal(
    stderr,
    "dpkg-deb is not installed, so no .deb will be made (Debian has it in dpkg)\n" +
      "rpmbuild is not installed, so no .rpm will be made (Debian has it in rpm)\n" +
      "Not in this release: linux-arm64 (there is no executable), " +
      `serf_${VERSION}_amd64.deb (dpkg-deb is not installed), ` +
      `serf-${VERSION}-1.x86_64.rpm (rpmbuild is not installed)\n`,
  );
  const sums = Deno.readTextFileSync(`${folder.path}/out/SHA256SUMS`);
  // One archive less, the npm archive, and the list of what is in them.
  assert.equal(sums.trim().split("\n").length, ALL.length + 1);
});

Deno.test("release refuses other files, and then keeps earlier packages", async () => {
  const earlier = ["serf_0.0.1_amd64.deb", `${LINUX}.tar.gz`];
  const sums = earlier.map((name) => `${"0".repeat(64)}  ${name}\n`);
  using folder = tempFolder({
    ...Object.fromEntries(earlier.map((name) => [name, "old"])),
    "SHA256SUMS": sums.join(""),
    [NPM]: "npm",
    "serf-linux-x64": "",
    "serf-linux-arm64": "#!/bin/sh\nexec deno run main.ts\n",
  });
  const { code, stderr } = await release(
    `-executables=${folder.path}`,
    `-output=${folder.path}`,
    "-self-extracting",
  );
  assert.equal(code, 1);
  assert.match(stderr, /linux-x64 \(its file was not made by deno compile/);
  assert.match(stderr, /linux-arm64 \(its file was not made by deno compile/);
  for (const name of earlier) {
    assert.equal(Deno.readTextFileSync(folder.at(name)), "old");
  }
  const listed = Deno.readTextFileSync(folder.at("SHA256SUMS"));
  for (const line of sums) assert.ok(listed.includes(line), line);
});

Deno.test("release for one system needs no other, and keeps their files", async () => {
  const earlier = `${"0".repeat(64)}  ${WINDOWS}.zip\n`;
  using folder = tempFolder({ [`${WINDOWS}.zip`]: "old", SHA256SUMS: earlier });
  const from = executables(folder.path, ["serf-linux-x64", "serf-macos-x64"]);
  const flags = [`-executables=${from}`, `-output=${folder.path}`];
  // A machine without the tools for packages.
  const { code, stderr } = await run(
    [
      ...[Deno.execPath(), "run", "--quiet", "-A", "build/release.ts"],
      ...[...flags, "-target=linux-x64"],
    ],
    { env: { PATH: folder.path } },
  );
  assert.equal(code, 0, stderr);
  assert.match(stderr, /^rpmbuild is not installed/m);
  assert.deepEqual(
    Deno.readTextFileSync(folder.at("SHA256SUMS")).match(/serf_.*/g),
    [`serf_${VERSION}.cdx.json`, `${LINUX}.tar.gz`, `${WINDOWS}.zip`],
  );
  assert.equal(Deno.readTextFileSync(folder.at(`${WINDOWS}.zip`)), "old");

  const absent = await release(...flags, "-target=macos-arm64");
  assert.deepEqual(
    [absent.code, absent.stderr],
    [1, "Not in this release: macos-arm64 (there is no executable)\n"],
  );
  const unknown = await release(...flags, "-target=linux");
  assert.deepEqual([unknown.code, unknown.stdout], [1, ""]);
  assert.match(unknown.stderr, /^Unknown target "linux"\. .* linux-x64, /);
});

Deno.test("release refuses the tag of another version", async () => {
  const { code, stdout, stderr } = await release("-tag=v9.9.9");
  assert.deepEqual([code, stdout], [1, ""]);
  assert.match(stderr, /v9\.9\.9/);
});

Deno.test("Git ignores the npm archive, and the manual installs it as a file", () => {
  const read = (path: string): string =>
    Deno.readTextFileSync(`${ROOT}/${path}`);
  assert.ok(read(".gitignore").includes(`/${NPM.replace(VERSION, "*")}`));
  // npm takes `FOLDER/FILE` for a GitHub repository.
  for (const page of ["install.md", "library.md"]) {
    assert.match(
      read(`docs/reference/${page}`),
      /^npm install (-g )?[./]\S+\.tgz/m,
    );
  }
});
