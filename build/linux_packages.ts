/**
 * Makes the packages for Debian and for systems with RPM, with the tools of these systems:
 * `dpkg-deb` and `rpmbuild`, both of which Debian has. The same files give the same bytes.
 *
 * Both packages have the same files, as far as the systems agree on their places.
 * `packaging/debian` and `packaging/rpm` say what happens when they are installed, and both run
 * `packaging/linux/upgrade`.
 *
 * Sources: deb-control(5), deb-conffiles(5), rpm-spec(5)
 */

import { dirname, join } from "node:path";
import type { Archive, Release } from "./package.ts";
import { gzip, MODIFIED_SECONDS, type TarFile, textFile } from "./tar.ts";

const PACKAGING = new URL("../packaging/", import.meta.url);
/**
 * This file sorts first in /etc/serf, so that the machine's own settings
 * override it.
 */
const SETTINGS = "etc/serf/00-service.json";
const INIT_SCRIPT = "etc/init.d/serf";
const UNITS = "usr/lib/systemd/system";
/** With SELinux, systemd confines a program below /usr/lib so that it cannot write to /etc. */
const SERF_ROOT = "usr/libexec/serf/serf-root";
/** Higher than any version of Debian's own package, which has no epoch. */
const EPOCH = "1:";

/** The targets that have packages, and what Debian and RPM call their processors. */
const PROCESSORS = new Map<string, readonly [debian: string, rpm: string]>([
  ["linux-x64", ["amd64", "x86_64"]],
  ["linux-arm64", ["arm64", "aarch64"]],
]);

const TOOLS = [
  { tool: "dpkg-deb", kind: ".deb", toolPackage: "dpkg" },
  { tool: "rpmbuild", kind: ".rpm", toolPackage: "rpm" },
];

export type LinuxPackage = Archive | {
  readonly name: string;
  readonly lacks: string;
};

/**
 * Makes the packages with an executable, none for other systems than Linux.
 *
 * @param target a key of `TARGETS`
 */
export async function* linuxPackages(
  target: string,
  executable: Uint8Array,
  release: Release,
): AsyncGenerator<LinuxPackage> {
  const [debian, rpm] = PROCESSORS.get(target) ?? [];
  if (debian === undefined || rpm === undefined) return;
  const version = packageVersion(release.version);
  const kinds = [
    [`serf_${version}_${debian}.deb`, debian, buildDebian],
    [`serf-${version}-1.${rpm}.rpm`, rpm, buildRpm],
  ] as const;
  for (const [name, processor, build] of kinds) {
    const folder = Deno.makeTempDirSync({ prefix: "serf_package_" });
    try {
      const path = await build(folder, executable, processor, release);
      yield { name, bytes: Deno.readFileSync(path) };
    } catch (error) {
      if (!(error instanceof MissingTool)) throw error;
      yield { name, lacks: error.message };
    } finally {
      Deno.removeSync(folder, { recursive: true });
    }
  }
}

/**
 * Returns a line for each package that cannot be built here, so that users
 * learn it before a long build.
 */
export async function missingTools(): Promise<string[]> {
  const lines: string[] = [];
  for (const { tool, kind, toolPackage } of TOOLS) {
    try {
      await run(tool, ["--version"]);
    } catch (error) {
      if (!(error instanceof MissingTool)) throw error;
      lines.push(
        `${tool} is not installed, so no ${kind} will be made (Debian has it in ${toolPackage})`,
      );
    }
  }
  return lines;
}

/** Both systems sort what follows a tilde before the version itself. */
function packageVersion(version: string): string {
  return version.replaceAll("-", "~");
}

async function buildDebian(
  folder: string,
  executable: Uint8Array,
  processor: string,
  release: Release,
): Promise<string> {
  const files = [
    ...await installedFiles(executable, release, "vendor-completions"),
    { name: INIT_SCRIPT, bytes: initScript(), isExecutable: true },
  ];
  const bytes = files.reduce((sum, file) => sum + file.bytes.length, 0);
  const control = read("debian/control")
    .replace("@VERSION@", EPOCH + packageVersion(release.version))
    .replace("@ARCHITECTURE@", processor)
    .replace("@KILOBYTES@", String(Math.ceil(bytes / 1024)));
  const staged = join(folder, "staged");
  stage(staged, [
    ...files,
    textFile("DEBIAN/control", control),
    textFile("DEBIAN/conffiles", `/${INIT_SCRIPT}\n/${SETTINGS}\n`),
    ...["preinst", "postinst", "prerm", "postrm"]
      .map((name) => copied(`DEBIAN/${name}`, `debian/${name}`, true)),
  ]);
  const output = join(folder, "serf.deb");
  await run("dpkg-deb", [
    // Like the archives: xz saves a quarter, but takes a minute.
    ...["-Zgzip", "-z6", "--root-owner-group", "--build", staged, output],
  ]);
  return output;
}

async function buildRpm(
  folder: string,
  executable: Uint8Array,
  processor: string,
  release: Release,
): Promise<string> {
  const staged = join(folder, "staged");
  stage(staged, [
    ...await installedFiles(executable, release, "site-functions"),
    copied("usr/lib/sysusers.d/serf.conf", "systemd/serf.sysusers"),
  ]);
  const spec = join(folder, "serf.spec");
  Deno.writeTextFileSync(
    spec,
    read("rpm/serf.spec")
      .replace("@VERSION@", packageVersion(release.version)),
  );
  const settings = {
    _topdir: join(folder, "top"),
    _rpmdir: folder,
    _rpmfilename: "serf.rpm",
    staged,
    // Record nothing about the build machine, so that builds are reproducible.
    _buildhost: "localhost",
    use_source_date_epoch_as_buildtime: "1",
    clamp_mtime_to_source_date_epoch: "1",
    _binary_payload: "w6.gzdio",
    // Keep rpmbuild from stripping the executable.
    __os_install_post: "%{nil}",
    debug_package: "%{nil}",
    _build_id_links: "none",
  };
  await run("rpmbuild", [
    ...["-bb", "--quiet", `--target=${processor}-linux`],
    ...Object.entries(settings)
      .flatMap(([name, value]) => ["--define", `${name} ${value}`]),
    spec,
  ]);
  return join(folder, "serf.rpm");
}

/** The files that both kinds of package install, by their path without a first slash. */
async function installedFiles(
  executable: Uint8Array,
  { files: common }: Release,
  zshFolder: string,
): Promise<TarFile[]> {
  return [
    { name: "usr/bin/serf", bytes: executable, isExecutable: true },
    copied(SETTINGS, "config/service.json"),
    copied(`${UNITS}/serf.service`, "systemd/serf.service"),
    copied(`${UNITS}/serf-root.socket`, "root/serf-root.socket"),
    copied(`${UNITS}/serf-root@.service`, "root/serf-root@.service"),
    copied("usr/lib/serf/as-root.conf", "systemd/as-root.conf"),
    copied(SERF_ROOT, "root/serf-root", true),
    copied("usr/libexec/serf/upgrade", "linux/upgrade", true),
    copied("usr/lib/serf/patching/patch-role", "patching/patch-role", true),
    ...["patch.json", "patch.service", "50-serf-patch.rules"].map((name) =>
      copied(`usr/lib/serf/patching/${name}`, `patching/${name}`)
    ),
    ...await Promise.all(common.map((file) => installed(file, zshFolder))),
  ];
}

/** Maps a file of the archive to its path in a package. */
async function installed(file: TarFile, zshFolder: string): Promise<TarFile> {
  const { name, bytes } = file;
  const [, page, section] = /^man\/(.*\.(\d))$/.exec(name) ?? [];
  if (page !== undefined) {
    return {
      name: `usr/share/man/man${section}/${page}.gz`,
      bytes: await gzip([bytes]),
    };
  }
  const places: Readonly<Record<string, string>> = {
    "completions/serf.bash": "bash-completion/completions/serf",
    "completions/_serf": `zsh/${zshFolder}/_serf`,
    "completions/serf.fish": "fish/vendor_completions.d/serf.fish",
    // The name that Debian demands.
    "NOTICES.txt": "doc/serf/copyright",
  };
  return { ...file, name: `usr/share/${places[name] ?? `doc/serf/${name}`}` };
}

/** The init script, for the user whose files an agent of Debian's package has left. */
function initScript(): Uint8Array {
  const user = "RUN_AS=serf\n";
  const script = read("sysv/serf");
  if (!script.includes(user)) throw new Error("The init script names no user");
  return new TextEncoder().encode(script.replace(
    user,
    `${user}# Debian's own package ran the agent as this user, if it was there before.\n` +
      "# An installation after a purge begins anew, with a directory of the user serf.\n" +
      '! getent passwd _serf > /dev/null || [ -n "$(find -H /var/lib/serf -prune -user serf 2> /dev/null)" ] ||\n' +
      "  RUN_AS=_serf\n",
  ));
}

function copied(name: string, path: string, isExecutable = false): TarFile {
  return { ...textFile(name, read(path)), isExecutable };
}

/**
 * Reads a file of `packaging`, and replaces its paths by those that packages
 * use.
 */
function read(path: string): string {
  return Deno.readTextFileSync(new URL(path, PACKAGING))
    .replaceAll("/usr/local/lib/serf/serf-root", `/${SERF_ROOT}`)
    .replaceAll("/usr/local/", "/usr/");
}

/** Writes the files of a package and its link, with modes that do not depend on the umask. */
function stage(folder: string, files: readonly TarFile[]): void {
  const makeFolder = (path: string) => {
    if (path !== folder) makeFolder(dirname(path));
    Deno.mkdirSync(path, { recursive: true });
    Deno.chmodSync(path, 0o755);
  };
  makeFolder(folder);
  for (const { name, bytes, isExecutable } of files) {
    const path = join(folder, name);
    makeFolder(dirname(path));
    Deno.writeFileSync(path, bytes);
    Deno.chmodSync(path, isExecutable ? 0o755 : 0o644);
  }
}

class MissingTool extends Error {
  override name = "MissingTool";
}

async function run(tool: string, args: readonly string[]): Promise<void> {
  const command = new Deno.Command(tool, {
    args: [...args],
    env: {
      SOURCE_DATE_EPOCH: Deno.env.get("SOURCE_DATE_EPOCH") ??
        String(MODIFIED_SECONDS),
    },
    stdin: "null",
  });
  let outcome: Deno.CommandOutput;
  try {
    outcome = await command.output();
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
    throw new MissingTool(tool);
  }
  if (outcome.success) return;
  const said = new TextDecoder().decode(
    new Uint8Array([...outcome.stdout, ...outcome.stderr]),
  );
  throw new Error(`${tool} has failed:\n${said}`);
}
