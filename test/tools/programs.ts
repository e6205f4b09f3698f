/**
 * The external programs that tests need, in one table. It decides what is
 * installed before a full run (`run.ts`), and which missing program is reported
 * for skipped tests.
 *
 * A test that needs a program has `ignore: lacks("zsh")`, or `needs: ["serf"]`
 * if a harness registers it. Programs that every system with a shell has (sh,
 * env, mkfifo, mount) are not listed.
 */

import { homedir } from "node:os";
import { delimiter, join, resolve } from "node:path";

interface Program {
  /** Its package in Debian; absent if only conda-forge has it, under the name of the program. */
  readonly debian?: string;
  /** The file that shows that it is installed, if it is no program on the `PATH`. It may be relative to `CONDA_FOLDER`. */
  readonly file?: string;
  /** What the tests use it for; shown after its name. */
  readonly use: string;
  /**
   * Whether a full run installs it outside of CI, too. Not what is part of every Debian anyway,
   * nor what may change how a machine starts.
   */
  readonly isInstalled: boolean;
}

const PROGRAMS = {
  serf: {
    debian: "serf",
    use: "clusters and commands beside HashiCorp's",
    isInstalled: true,
  },
  nft: {
    debian: "nftables",
    use: "faults of networks",
    isInstalled: true,
  },
  ip: {
    debian: "iproute2",
    use: "networks of several machines",
    isInstalled: true,
  },
  faketime: {
    debian: "faketime",
    use: "machines with a wrong clock",
    isInstalled: true,
  },
  strace: {
    debian: "strace",
    use: "the order of writes and flushes",
    isInstalled: true,
  },
  "mkfs.xfs": {
    debian: "xfsprogs",
    use: "a disk that loses power",
    isInstalled: true,
  },
  setfacl: {
    debian: "acl",
    use: "files with an ACL",
    isInstalled: true,
  },
  socat: {
    debian: "socat",
    use: "links with a delay",
    isInstalled: true,
  },
  zsh: {
    debian: "zsh",
    use: "completion in zsh",
    isInstalled: true,
  },
  fish: {
    debian: "fish",
    use: "completion in fish",
    isInstalled: true,
  },
  promtool: {
    debian: "prometheus",
    use: "a look at the metrics, and a reader of the list of members",
    isInstalled: true,
  },
  prometheus: {
    debian: "prometheus",
    use: "a reader of files with targets",
    isInstalled: true,
  },
  "prometheus-alertmanager": {
    debian: "prometheus-alertmanager",
    use: "the notifications of the guide to monitoring",
    isInstalled: true,
  },
  dnsmasq: {
    debian: "dnsmasq-base",
    use: "a name server that follows the members",
    isInstalled: true,
  },
  dhcpcd: {
    // Unlike the package `dhcpcd`, it has no service.
    debian: "dhcpcd-base",
    use: "a machine that boots",
    isInstalled: true,
  },
  "dnsmasq.service": {
    debian: "dnsmasq",
    file: "/lib/systemd/system/dnsmasq.service",
    use: "the resolver of the guide to DNS",
    isInstalled: true,
  },
  named: {
    debian: "bind9",
    use: "a name server that follows the members",
    isInstalled: true,
  },
  rndc: {
    debian: "bind9",
    use: "control of named",
    isInstalled: true,
  },
  knotd: {
    debian: "knot",
    use: "a secondary name server",
    isInstalled: true,
  },
  nsd: {
    debian: "nsd",
    use: "a secondary name server",
    isInstalled: true,
  },
  caddy: {
    debian: "caddy",
    use: "a proxy that follows the members by DNS",
    isInstalled: true,
  },
  traefik: {
    use: "a load balancer that follows Consul's paths",
    isInstalled: true,
  },
  dig: {
    debian: "bind9-dnsutils",
    use: "questions to name servers",
    isInstalled: true,
  },
  kdig: {
    debian: "knot-dnsutils",
    use: "questions of a stricter client",
    isInstalled: true,
  },
  getent: {
    debian: "libc-bin",
    use: "questions of the system's resolver",
    isInstalled: false,
  },
  pgrep: {
    debian: "procps",
    use: "looks for the process of the agent",
    isInstalled: false,
  },
  nagios4: {
    debian: "nagios4-core",
    use: "alarms for failed members",
    isInstalled: true,
  },
  unbound: {
    debian: "unbound",
    use: "a name server that asks an agent",
    isInstalled: true,
  },
  chromium: {
    debian: "chromium",
    use: "the dashboard",
    isInstalled: true,
  },
  pngquant: {
    debian: "pngquant",
    use: "small pictures of the dashboard",
    isInstalled: true,
  },
  haproxy: {
    debian: "haproxy",
    use: "a load balancer that follows the members",
    isInstalled: true,
  },
  nginx: {
    debian: "nginx-light",
    use: "a load balancer that follows the members",
    isInstalled: true,
  },
  "nginx>=1.27.4": {
    file: "sbin/nginx",
    use: "directives that Debian's nginx lacks",
    isInstalled: true,
  },
  keepalived: {
    debian: "keepalived",
    use: "two load balancers with a floating address",
    isInstalled: true,
  },
  "ansible-playbook": {
    debian: "ansible-core",
    use: "the playbook that we ship",
    isInstalled: true,
  },
  "python3-apt": {
    debian: "python3-apt",
    file: "/usr/lib/python3/dist-packages/apt/__init__.py",
    use: "Ansible's module for packages",
    isInstalled: true,
  },
  nutcracker: {
    debian: "nutcracker",
    use: "a pool of caches that follows the members",
    isInstalled: true,
  },
  memcached: {
    debian: "memcached",
    use: "caches behind a proxy",
    isInstalled: true,
  },
  "redis-server": {
    debian: "redis-server",
    use: "caches behind a proxy",
    isInstalled: true,
  },
  bash: {
    debian: "bash",
    use: "completion in bash",
    isInstalled: false,
  },
  curl: {
    debian: "curl",
    use: "the commands of the page about HTTP",
    isInstalled: true,
  },
  openssl: {
    debian: "openssl",
    use: "the certificates of a Kubernetes cluster",
    isInstalled: true,
  },
  jq: {
    debian: "jq",
    use: "the script of the page about own plug-ins",
    isInstalled: true,
  },
  git: {
    debian: "git",
    use: "the commit that a build tells",
    isInstalled: true,
  },
  tar: {
    debian: "tar",
    use: "reading our archives",
    isInstalled: false,
  },
  file: {
    debian: "file",
    use: "a look at executables for other systems",
    isInstalled: true,
  },
  "qemu-aarch64-static": {
    debian: "qemu-user-static",
    use: "the executable for ARM",
    isInstalled: false,
  },
  "libgcc-arm64": {
    // It depends on the C library.
    debian: "libgcc-s1-arm64-cross",
    file: "/usr/aarch64-linux-gnu/lib/libgcc_s.so.1",
    use: "the executable for ARM",
    isInstalled: false,
  },
  unzip: {
    debian: "unzip",
    use: "reading our archives for Windows",
    isInstalled: true,
  },
  shellcheck: {
    debian: "shellcheck",
    use: "a look at the shell scripts that we ship",
    isInstalled: true,
  },
  groff: {
    debian: "groff-base",
    use: "a look at the manual pages",
    isInstalled: true,
  },
  python3: {
    debian: "python3",
    use: "another reader of service files and notices",
    isInstalled: true,
  },
  "systemd-socket-activate": {
    debian: "systemd",
    use: "commands that root runs for an agent",
    isInstalled: false,
  },
  "systemd-analyze": {
    debian: "systemd",
    use: "a look at the systemd unit",
    isInstalled: false,
  },
  "systemd-tmpfiles": {
    debian: "systemd",
    use: "a cleaner of temporary files",
    isInstalled: false,
  },
  pkaction: {
    debian: "polkitd",
    use: "handlers that restart a unit",
    isInstalled: false,
  },
  "dpkg-deb": {
    debian: "dpkg",
    use: "the packages for Debian",
    isInstalled: false,
  },
  rpmbuild: {
    debian: "rpm",
    use: "the packages for systems with RPM",
    isInstalled: true,
  },
  "start-stop-daemon": {
    debian: "dpkg",
    use: "the SysV script",
    isInstalled: false,
  },
  unshare: {
    debian: "util-linux",
    use: "an agent as process 1",
    isInstalled: false,
  },
  nsenter: {
    debian: "util-linux",
    use: "commands in other namespaces",
    isInstalled: false,
  },
  setpriv: {
    debian: "util-linux",
    use: "an agent without the right to write",
    isInstalled: false,
  },
  script: {
    debian: "bsdutils",
    use: "commands at a terminal",
    isInstalled: false,
  },
  tmux: {
    debian: "tmux",
    use: "keys and job control at a terminal",
    isInstalled: true,
  },
  prlimit: {
    debian: "util-linux",
    use: "an agent without free descriptors",
    isInstalled: false,
  },
} as const satisfies Record<string, Program>;

export type ProgramName = keyof typeof PROGRAMS;

const NAMES = Object.keys(PROGRAMS) as ProgramName[];

/**
 * Names the file to which tests append a line for everything that they lack.
 */
export const SKIPPED_FILE = "SERF_TESTS_SKIPPED";

/** A variable that is not empty while a file of the short tier runs; see `test/tiers.ts`. */
export const SHORT_TIER = "SERF_TESTS_SHORT";

/** Where Debian has programs that are not on the PATH of every user. */
const FOLDERS_OF_ROOT = ["/usr/sbin", "/sbin"];

/** The script that installs Debian's packages, from the root of the project. */
export const INSTALLER = "test/install_packages.sh";

/** Where tests keep their downloads. */
export const CACHE_FOLDER: string = join(
  Deno.env.get("XDG_CACHE_HOME") || join(homedir(), ".cache"),
  "serf-tests",
);

/** Where a full run installs the programs from conda-forge. */
export const CONDA_FOLDER: string = join(CACHE_FOLDER, "conda");

/** Lets this process and its children find the programs in `/usr/sbin`, too. */
export function addFoldersOfRoot(): void {
  if (Deno.build.os === "windows") return;
  const folders = Deno.env.get("PATH")?.split(delimiter) ?? [];
  const added = FOLDERS_OF_ROOT.filter((folder) => !folders.includes(folder));
  Deno.env.set("PATH", [...folders, ...added].join(delimiter));
}

/** The file of a program; its name if there is none. */
export function pathOf(program: ProgramName): string {
  return pathsOf(program, foldersFor(program)).find(isFile) ?? program;
}

/** Whether tests can run a program. */
export function has(program: ProgramName): boolean {
  const { file }: Program = PROGRAMS[program];
  if (file !== undefined) return isFile(resolve(CONDA_FOLDER, file));
  // The tests take HashiCorp's serf from here, if it is set.
  const oracle = program === "serf" ? Deno.env.get("SERF_ORACLE") : undefined;
  if (oracle?.includes("/")) return isFile(oracle);
  return pathsOf(oracle ?? program, foldersFor(program)).some(isFile);
}

/** `usual` are the programs that a full run installs on any machine; `all` adds the others. */
export type ProgramSet = "usual" | "all";

export function missingPrograms(set: ProgramSet = "usual"): ProgramName[] {
  return NAMES.filter((name) =>
    (set === "all" || PROGRAMS[name].isInstalled) && !has(name)
  );
}

/** Whether this system is Debian or derived from it. */
export function isDebian(): boolean {
  return isFile("/etc/debian_version");
}

/** The lines with the command that installs these programs; none if there is no such command. */
export function howToInstall(programs: readonly ProgramName[]): string[] {
  const packages = packagesOf(
    programs.filter((name) => PROGRAMS[name].isInstalled),
  );
  if (packages.length === 0 || !isDebian()) return [];
  return [
    "This command installs Debian's packages, and starts no service:",
    `  ${Deno.uid() === 0 ? "" : "sudo "}sh ${INSTALLER} ${packages.join(" ")}`,
  ];
}

/** The packages of Debian that have these programs. */
export function packagesOf(programs: readonly ProgramName[]): string[] {
  return [...new Set(programs.flatMap((name) => debianOf(name) ?? []))];
}

/** `undefined` for a program from conda-forge. */
export function debianOf(name: ProgramName): string | undefined {
  const program: Program = PROGRAMS[name];
  return program.debian;
}

/** conda-forge's packages bring other programs along, which must not stand in for Debian's. */
function foldersFor(program: ProgramName): string[] {
  return [
    ...(Deno.env.get("PATH") ?? "").split(delimiter),
    ...(debianOf(program) === undefined ? [join(CONDA_FOLDER, "bin")] : []),
  ];
}

function pathsOf(program: string, folders: readonly string[]): string[] {
  const suffix = Deno.build.os === "windows" ? ".exe" : "";
  return folders.map((folder) => join(folder, program + suffix));
}

function isFile(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}

/**
 * Whether any of these programs is missing, to be called once for each test
 * that needs them, where it is registered. Notes the first one that is missing
 * for the list at the end.
 */
export function lacks(...programs: readonly ProgramName[]): boolean {
  for (const program of programs) requireLongTier(program);
  const missing = programs.find((program) => !has(program));
  if (missing !== undefined) noteSkipped(missing);
  return missing !== undefined;
}

/**
 * As `lacks`, of something that is no program but a right, or a feature of the
 * kernel.
 *
 * @param what such as "the right to mount"
 */
export function lacksAbility(what: string, isThere: boolean): boolean {
  requireLongTier(what);
  if (!isThere) noteSkipped(what);
  return !isThere;
}

/** Keeps the short tier free of needs that `test/tiers.ts` cannot see, because a tool declares them. */
function requireLongTier(what: string): void {
  if (!Deno.env.get(SHORT_TIER)) return;
  throw new Error(
    `A test of the short tier needs ${what}. Declare that in its file; see test/tools/README.md`,
  );
}

/**
 * Whether a test cannot run a program with mounts and ports of root of its own, which is
 * noted. Needs `unshare`.
 */
export function lacksOwnMounts(): boolean {
  const canMount = Deno.build.os === "linux" && Deno.uid() === 0 &&
    new Deno.Command("unshare", { args: ["-m", "true"], stderr: "null" })
      .outputSync().success;
  return lacksAbility("the right to mount", canMount);
}

/**
 * Whether a test cannot use loopback addresses other than 127.0.0.1, which is noted. macOS
 * has only that one.
 */
export function lacksMoreLoopbacks(): boolean {
  try {
    // Any address would do but 127.0.0.2, which people tend to add by hand.
    Deno.listen({ hostname: "127.0.0.254", port: 0 }).close();
    return false;
  } catch (error) {
    if (!(error instanceof Deno.errors.AddrNotAvailable)) throw error;
    noteSkipped("loopback addresses other than 127.0.0.1");
    return true;
  }
}

/**
 * Notes that a test, or a step of it, is skipped because something is missing.
 */
export function noteSkipped(what: string): void {
  const file = Deno.env.get(SKIPPED_FILE);
  if (file) Deno.writeTextFileSync(file, `${what}\n`, { append: true });
}

/**
 * The list at the end of a run, empty when nothing was skipped.
 *
 * @param notes what the tests have noted, once for each test
 */
export function listOfSkipped(notes: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const what of notes) {
    counts.set(what, (counts.get(what) ?? 0) + 1);
  }
  if (counts.size === 0) return [];
  const lines = [...counts].sort(([a, n], [b, m]) => m - n || (a < b ? -1 : 1))
    .map(([what, count]) =>
      `  ${describe(what)}: ${count} ${count === 1 ? "test" : "tests"}`
    );
  return [
    "Tests skipped because something is missing:",
    ...lines,
    ...howToInstall([...counts.keys()].filter(isProgramName)),
  ];
}

/** A line about a program: its name, package and use. */
export function describe(what: string): string {
  if (!isProgramName(what)) return what;
  const debian = debianOf(what);
  const source = debian === undefined
    ? "conda-forge, by micromamba"
    : `Debian package ${debian}`;
  return `${what} (${source}), for ${PROGRAMS[what].use}`;
}

function isProgramName(what: string): what is ProgramName {
  return Object.hasOwn(PROGRAMS, what);
}
