/**
 * Containers without a container engine, for the examples of `packaging/`.
 *
 * A container has its own network, host name, processes and mounts, and a read-only root. Its
 * command is process 1, and runs as the image's user without capabilities. Its files are this
 * machine's, with those that the Dockerfiles copy on top. A shared hosts file replaces the DNS
 * of Docker and Kubernetes.
 */

import assert from "node:assert/strict";
import { dirname } from "node:path";
import { tempFolder } from "../tools/folder.ts";
import { lacksNamespaces, type Namespace } from "../tools/network/namespace.ts";
import { Network } from "../tools/network/network.ts";
import { Process } from "../tools/process.ts";
import { lacks, lacksAbility, lacksOwnMounts } from "../tools/programs.ts";
import { mustRun, type Outcome, run } from "../tools/run.ts";
import { SERF_FILE } from "../tools/serf.ts";
import { read } from "./tools.ts";

const USER = 7946;
const IMAGE_ENV = {
  PATH: "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
  HOME: "/var/lib/serf",
  SERF_CACHE_DIR: "/var/cache/serf",
};

/** Arguments: the image, the host name, "ro" or "rw", the tmpfs mounts, and the command. */
const ENTER_IMAGE = `
image=$0 name=$1 mode=$2 tmpfs=$3
shift 3
echo "$name" > /proc/sys/kernel/hostname
mount -t overlay -o "lowerdir=$image/etc:/etc" etc /etc
mount --bind "$image/hosts" /etc/hosts
for path in /etc/serf /usr/local/bin /run /var /tmp; do
  mount --bind -o "$mode" "$image$path" "$path"
done
mount -o remount,bind,ro /
mount -t tmpfs -o noexec shm /dev/shm
for each in $tmpfs; do
  mount -t tmpfs -o "noexec,\${each#*:}" tmpfs "\${each%%:*}"
done
cd /var/lib/serf
exec "$@"`;

export function lacksContainers(): boolean {
  return lacksNamespaces() ||
    lacks("unshare", "nsenter", "setpriv", "bash", "haproxy", "nginx") ||
    lacksOwnMounts() ||
    lacksAbility("an executable in a single file", SERF_FILE.length === 1);
}

export interface ContainerSpec {
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** As in Compose: `PATH` or `PATH:OPTIONS`. */
  readonly tmpfs?: readonly string[];
  readonly isWritable?: boolean;
  /** The default is the image's user. */
  readonly user?: number;
}

/** The network of a container, or of a pod. */
export interface Host {
  readonly name: string;
  readonly address: string;
  readonly namespace: Namespace;
}

export class Container extends Process {
  readonly #asUser: readonly string[];

  constructor(image: string, readonly host: Host, spec: ContainerSpec) {
    const variables = Object.entries({ ...IMAGE_ENV, ...spec.env })
      .map(([name, value]) => `${name}=${value}`);
    const { user = USER } = spec;
    const asUser = [
      ...["setpriv", `--reuid=${user}`, `--regid=${user}`, "--clear-groups"],
      ...["--bounding-set=-all", "--pdeathsig=KILL", "env", "-i", ...variables],
    ];
    const tmpfs = (spec.tmpfs ?? [])
      .map((each) => each.includes(":") ? each : `${each}:rw`);
    super([
      ...["unshare", "--uts", "--pid", "--mount-proc", "--kill-child"],
      ...["sh", "-ec", ENTER_IMAGE, image, host.name],
      ...[spec.isWritable ? "rw" : "ro", tmpfs.join(" ")],
      ...[...asUser, ...spec.command],
    ], { through: host.namespace.enter });
    this.#asUser = asUser;
  }

  /** Its process 1, as this machine numbers it. */
  get #init(): number {
    const path = `/proc/${this.pid}/task/${this.pid}/children`;
    return Number.parseInt(Deno.readTextFileSync(path));
  }

  /** As `docker exec`. */
  exec(...command: readonly string[]): Promise<Outcome> {
    const enter = ["nsenter", "--all", `--target=${this.#init}`];
    return run([...enter, ...this.#asUser, ...command]);
  }

  /** Signals its process 1, and returns the exit code. */
  async stop(signal: Deno.Signal = "SIGTERM"): Promise<number> {
    Deno.kill(this.#init, signal);
    return (await this.ended()).code;
  }
}

/** One image with the files of all Dockerfiles, and one network. */
export class Engine implements AsyncDisposable {
  readonly #image = tempFolder();
  readonly #network = new Network({ hasObserver: true });
  readonly #containers: Container[] = [];
  #hostCount = 0;

  /** Makes the image. Debian's packages are those of this machine. */
  async build(): Promise<void> {
    const image = this.#image.path;
    const dockerfile = read("packaging/docker/Dockerfile");
    for (
      const path of ["/tmp", "/run/haproxy", "/var/cache", "/var/lib/serf"]
    ) {
      Deno.mkdirSync(image + path, { recursive: true });
    }
    const [, mode = ""] = /-m (\d+) \/var\/lib\/serf/.exec(dockerfile) ?? [];
    mustRun(["chmod", mode, `${image}/var/lib/serf`]);
    Deno.chownSync(`${image}/var/lib/serf`, USER, USER);
    this.addFile("/hosts", "");
    this.addFile("/etc/host.conf", "multi on\n");
    this.addFile("/etc/resolv.conf", "nameserver 127.0.0.1\n");
    this.addFile("/etc/serf/serf.json", read("packaging/config/service.json"));
    const copies = read("packaging/compose/Dockerfile")
      .matchAll(/^COPY --chmod=(\d+) (\S+) (\S+)$/gm);
    for (const [, mode = "", from, to = ""] of copies) {
      this.addFile(to, read(`packaging/compose/${from}`));
      Deno.chmodSync(image + to, Number.parseInt(mode, 8));
    }
    Deno.copyFileSync(SERF_FILE[0], `${image}/usr/local/bin/serf`);
    mustRun(["chmod", "-R", "a+rX", image]);

    const [, unpack = ""] = /^RUN (serf .*)$/m.exec(dockerfile) ?? [];
    const builder = this.start(this.addHost("build"), {
      command: ["sh", "-c", unpack],
      isWritable: true,
      user: 0,
    });
    assert.equal((await builder.ended()).code, 0, this.explain());
  }

  /** Adds a file to the image. */
  addFile(path: string, text: string): void {
    Deno.mkdirSync(dirname(this.#image.path + path), { recursive: true });
    Deno.writeTextFileSync(this.#image.path + path, text);
  }

  /** Adds a host with a new address, which the names of the services then have, too. */
  addHost(name: string, ...services: readonly string[]): Host {
    const host = ++this.#hostCount;
    const address = this.#network.ipOf(host);
    const line = `${address} ${[name, ...services].join(" ")}\n`;
    Deno.writeTextFileSync(`${this.#image.path}/hosts`, line, { append: true });
    const namespace = this.#network.add(`host${host}`, { host });
    return { name, address, namespace };
  }

  /** Takes a host out of the DNS and off the network. */
  removeHost({ address, namespace }: Host): void {
    const path = `${this.#image.path}/hosts`;
    const lines = Deno.readTextFileSync(path).split("\n")
      .filter((line) => !line.startsWith(`${address} `));
    Deno.writeTextFileSync(path, lines.join("\n"));
    this.#network.unplug(namespace.name);
  }

  start(host: Host, spec: ContainerSpec): Container {
    const container = new Container(this.#image.path, host, spec);
    this.#containers.push(container);
    return container;
  }

  /** The output of all containers without HAProxy's requests, for a failure. */
  readonly explain = (): string =>
    this.#containers.map(({ host, stdout, stderr }) =>
      `--- ${host.name}\n${stdout.replaceAll(/^.*"POST .*\n/gm, "")}${stderr}`
    ).join("\n");

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#containers.map((each) => each.kill()));
    await this.#network[Symbol.asyncDispose]();
    this.#image[Symbol.dispose]();
  }
}
