/**
 * A Debian machine to install packages on, with a copy of this machine's files (`host_copy.ts`).
 * It has a loopback of its own and no other network, only its own processes, and as its init
 * either systemd or a shell that only reaps orphans.
 * With systemd it can reboot, also after a time off: its processes, mounts and /run are new, and its files and
 * its network stay. `debian_cluster.ts` connects several of them.
 *
 * Needs root on Debian, and `unshare`, `nsenter` and `ip`.
 */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { linuxPackages } from "../../build/linux_packages.ts";
import { commonFiles } from "../../build/package.ts";
import { VERSION } from "../../lib/kit/version.ts";
import { copyScript } from "./host_copy.ts";
import "./interrupts.ts";
import { lacks, lacksAbility, lacksOwnMounts } from "./programs.ts";
import { type Outcome, run } from "./run.ts";
import { SERF_FILE } from "./serf.ts";
import { lacksSingleFile, unpackedModel } from "./single_file.ts";
import { until } from "./until.ts";

const TARGET = Deno.build.arch === "aarch64" ? "linux-arm64" : "linux-x64";

/** Makes the layer, in a directory that it gets. */
const LAYER = `${copyScript()}
# The index of the manual would take most of the time of an installation.
rm -f root/var/lib/man-db/auto-update
# Packages may start services, as on a machine that has booted.
rm -f root/sbin/runlevel
# The installation of Debian's serf has made this directory.
mkdir root/etc/serf
`;

/** The mounts that each boot makes anew. */
const VOLATILE = `
mount -t proc proc root/proc
mount -t tmpfs -o mode=755 none root/run
mount -t tmpfs none root/tmp
`;

/** Says that the layer is ready, and stays. */
const INIT = `${LAYER}${VOLATILE}
mount --rbind /dev root/dev
printf '#!/bin/sh\\necho N 2\\n' > root/sbin/runlevel
chmod 755 root/sbin/runlevel
echo ready
exec chroot root sh -c 'while sleep 0.1; do :; done'`;

/** Becomes systemd, on the layer in the directory $1. */
const SYSTEMD = `
cd "$1"${VOLATILE}
mount -t tmpfs -o mode=755 none root/dev
for device in null zero full random urandom tty; do
  touch root/dev/$device
  mount --bind /dev/$device root/dev/$device
done
mkdir root/dev/shm root/dev/pts
ln -s /proc/self/fd root/dev/fd
ln -s fd/0 root/dev/stdin
ln -s fd/1 root/dev/stdout
ln -s fd/2 root/dev/stderr
mount -t devpts -o newinstance,ptmxmode=0666 none root/dev/pts
ln -s pts/ptmx root/dev/ptmx
mount -t sysfs -o ro none root/sys
# Its settings of the kernel are also those of this machine.
mount --bind root/proc/sys root/proc/sys
mount -o remount,bind,ro root/proc/sys
mount -t cgroup2 none root/sys/fs/cgroup
echo ready
cd root
mkdir -p before
pivot_root . before
exec chroot . sh -c 'umount -l /before
  exec env -i container=other PATH=/usr/sbin:/usr/bin:/sbin:/bin \\
    /lib/systemd/systemd --unit=multi-user.target --log-target=null --show-status=no' \
  < /dev/null > /dev/null 2>&1`;

/**
 * Runs the script $2 in a control group of its own, named like the directory $1. In a shared
 * group, the units of the same name on two machines would be one.
 */
const OWN_GROUP = `
mount -t cgroup2 none "$1"
mkdir "$1/\${1##*/}"
echo 0 > "$1/\${1##*/}/cgroup.procs"
umount "$1"
exec unshare -C sh -ec "$2" sh "$1"`;

/** Removes that group, which is possible when the processes of the machine have ended. */
const REMOVE_GROUP = `
mount -t cgroup2 none "$1"
while [ -d "$1/\${1##*/}" ]; do
  find "$1/\${1##*/}" -depth -type d -exec rmdir {} + || sleep 0.05
done`;

/**
 * Makes the layer, and boots it until it is powered off.
 * $2 is `OWN_GROUP`, $3 `SYSTEMD` and $4 `REMOVE_GROUP`. In a PID namespace, the kernel turns a
 * reboot into a SIGHUP that kills the init; see reboot(2).
 */
const BOOTS = `${LAYER}
for unit in systemd-udevd systemd-logind console-getty getty@tty1 ssh cron docker; do
  ln -sf /dev/null "root/etc/systemd/system/$unit.service"
done
echo 0123456789abcdef0123456789abcdef > root/etc/machine-id
# This shell would report each reboot as "Hangup".
exec 3>&2 2> /dev/null
until (exec unshare -m -p -i -f sh -ec "$2" sh "$1" "$3" 2>&3 3>&-); do
  [ $? = 129 ]
  unshare -m sh -ec "$4" sh "$1"
  [ ! -e root/off ] || mv root/off off
  while [ -e off ]; do sleep 0.1; done
done`;

/** The machines that an interrupt must remove. */
const booted = new Set<DebianMachine>();

globalThis.addEventListener("unload", () => {
  for (const machine of booted) machine.remove();
});

let builtPackage: Promise<Uint8Array> | undefined;

/** The program under test as a package for Debian. */
async function buildPackage(): Promise<Uint8Array> {
  const release = { version: VERSION, files: await commonFiles("") };
  const executable = Deno.readFileSync(SERF_FILE[0]);
  // The other one is for RPM.
  const packages = linuxPackages(TARGET, executable, release);
  const { value: made } = await packages.next();
  await packages.return(undefined);
  assert.ok("bytes" in made && made.name.endsWith(".deb"), made.name);
  return made.bytes;
}

/** Reads a file below /proc/PID; empty if there is no such process. */
function processFile(pid: number, name: string): string {
  try {
    return Deno.readTextFileSync(`/proc/${pid}/${name}`);
  } catch {
    return "";
  }
}

/** The first child of a process; 0 if it has none. */
function childOf(pid: number): number {
  return Number(processFile(pid, `task/${pid}/children`).split(" ")[0]);
}

export interface MachineOptions {
  /** Whether systemd is its init. It needs the package `systemd`. */
  readonly hasSystemd?: boolean;
}

export class DebianMachine implements AsyncDisposable {
  readonly #folder: string;
  readonly #hasSystemd: boolean;
  readonly #child: Deno.ChildProcess;
  readonly #output: ReadableStreamDefaultReader<Uint8Array>;

  private constructor(hasSystemd: boolean) {
    this.#hasSystemd = hasSystemd;
    this.#folder = Deno.makeTempDirSync({ prefix: "serf_machine_" });
    const namespaces = ["-m", "-n", "-p", "-u", "-i", "-C"];
    this.#child = new Deno.Command("unshare", {
      args: [
        ...[...namespaces, "-f", "--kill-child"],
        ...hasSystemd
          ? [
            "sh",
            "-ec",
            BOOTS,
            "sh",
            this.#folder,
            OWN_GROUP,
            SYSTEMD,
            REMOVE_GROUP,
          ]
          : ["sh", "-ec", INIT, "sh", this.#folder],
      ],
      stdin: "null",
      stdout: "piped",
    }).spawn();
    this.#output = this.#child.stdout.getReader();
    booted.add(this);
  }

  static async boot(
    { hasSystemd = false }: MachineOptions = {},
  ): Promise<DebianMachine> {
    const machine = new DebianMachine(hasSystemd);
    try {
      await machine.#waitForBoot();
      return machine;
    } catch (error) {
      await machine[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #waitForBoot(): Promise<void> {
    const { value } = await this.#output.read();
    assert.equal(new TextDecoder().decode(value), "ready\n");
    await until("the root is the layer", async () => {
      const { code } = await this.run("test ! -e /upper && test -e /usr");
      return code === 0;
    });
    if (this.#hasSystemd) await this.#waitForSystemd();
  }

  async #waitForSystemd(): Promise<void> {
    await until("systemd has started", async () => {
      const { stdout } = await this.run("systemctl is-system-running");
      return /running|degraded/.test(stdout);
    });
  }

  /**
   * The process id of its init, which also names its namespaces. A reboot changes it. It is 0
   * until systemd runs, so that no command gets the files of this machine instead of the layer.
   */
  get pid(): number {
    const first = childOf(this.#child.pid);
    if (!this.#hasSystemd) return first;
    const init = childOf(childOf(first));
    return processFile(init, "comm") === "systemd\n" ? init : 0;
  }

  /**
   * Shuts a machine with systemd down. Its address stays on the network.
   *
   * @returns a function that boots it again
   */
  async switchOff(): Promise<() => Promise<void>> {
    const mark = `/proc/${childOf(this.#child.pid)}/cwd/off`;
    await this.run("touch /off; systemctl reboot");
    await until("the machine is off", () => existsSync(mark));
    return async () => {
      Deno.removeSync(mark);
      await this.#waitForSystemd();
    };
  }

  /** Puts our package there, without installing it. */
  async addPackage(path: string): Promise<void> {
    const bytes = await (builtPackage ??= buildPackage());
    await Deno.writeFile(this.path(path), bytes);
  }

  /** Spares root's commands and the service the time to unpack a self-extracting executable. */
  async addUnpacked(): Promise<void> {
    const model = await unpackedModel();
    if (model === undefined) return;
    for (const cache of ["/root/.cache/serf", "/var/cache/serf"]) {
      await this.call(`mkdir -p ${cache}`);
      const copy = ["cp", "-a", `${model}/.`, this.path(cache)];
      const { code, stderr } = await run(copy);
      assert.equal(code, 0, stderr);
    }
  }

  /** Puts our package there, as /opt/serf.deb, and the same as version 99, /opt/next.deb. */
  async addPackages(): Promise<void> {
    await this.addPackage("/opt/serf.deb");
    await this.call(`
      dpkg-deb --raw-extract /opt/serf.deb /tmp/next
      sed -i 's/^Version: .*/Version: 1:99.0.0~rc.1/' /tmp/next/DEBIAN/control
      dpkg-deb -Znone --build /tmp/next /opt/next.deb`);
  }

  /** The path of one of its files, for this machine. */
  path(path: string): string {
    return `/proc/${this.pid}/root${path}`;
  }

  /** Runs a script as root. */
  run(script: string): Promise<Outcome> {
    return run([...this.enter, "sh", "-ec", script]);
  }

  /** Runs the program that follows as root of this machine. */
  get enter(): readonly string[] {
    return [
      ...["nsenter", `--target=${this.pid}`, "-m", "-n", "-p", "-u", "-i"],
      // A shutdown stops all processes. `nsenter` would then stop too, and never reap its child,
      // which blocks the reboot. So `timeout`, without a limit, is the parent that waits.
      ...["-C", "-r", "-w", "--no-fork", "timeout", "--foreground", "0"],
      ...["env", "-i", "HOME=/root"],
      "DEBIAN_FRONTEND=noninteractive",
      "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    ];
  }

  /**
   * Runs a script that must succeed.
   *
   * @returns what it prints
   */
  async call(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(script);
    assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Ends its processes, and removes its control group and its directory. */
  remove(): void {
    if (!booted.delete(this)) return;
    try {
      this.#child.kill("SIGKILL");
    } catch {
      // It has failed to boot, or was powered off.
    }
    if (this.#hasSystemd) {
      const script = ["sh", "-ec", REMOVE_GROUP, "sh", this.#folder];
      const { success } = new Deno.Command("timeout", {
        args: ["120", "unshare", "-m", "-C", ...script],
      }).outputSync();
      assert.ok(success, "the processes of the machine have not ended");
    }
    Deno.removeSync(this.#folder, { recursive: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.remove();
    await Promise.all([this.#child.status, this.#output.cancel()]);
  }
}

/** Whether a test cannot have such a machine with our package here, which is noted. */
export function lacksDebianMachine(): boolean {
  if (lacks("serf", "dpkg-deb", "ip", "unshare")) return true;
  if (lacksOwnMounts() || lacksSingleFile()) return true;
  const script = `${copyScript()}chroot root dpkg-query -W serf`;
  const { success } = new Deno.Command("unshare", {
    args: ["-m", "-n", "-u", "sh", "-ec", script, "sh", "/tmp"],
    stdout: "null",
    stderr: "null",
  }).outputSync();
  return lacksAbility("Debian with its package serf on one disk", success);
}

/** Whether such a machine cannot boot with systemd here, which is noted. */
export function lacksBootedMachine(): boolean {
  if (lacks("systemd-analyze") || lacksDebianMachine()) return true;
  const { success } = new Deno.Command("unshare", {
    args: ["-m", "-C", "sh", "-ec", "mount -t cgroup2 none /tmp; test -w /tmp"],
    stderr: "null",
  }).outputSync();
  return lacksAbility("the right to make control groups", success);
}
