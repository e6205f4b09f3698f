/**
 * A machine of its own for the commands of a page: namespaces with a copy of this
 * machine's files, its own processes and its own network. Nothing that runs in it can
 * change or reach anything outside, and all of it is gone at the end.
 *
 * The copy is an overlay in memory. The machine is 10.0.0.1. A second network
 * namespace has the addresses 10.0.0.2 to 10.0.0.9, where further machines can be:
 *
 *     machine web2 2 -tag role=web      starts an agent there, and waits for it
 *     machine web1 1                    the same on this machine
 *
 * With systemd, the machine is a `DebianMachine`, which has booted. `Sandbox.on` opens a
 * terminal on a machine of a `DebianCluster` instead, and sets nothing up.
 *
 * Needs Linux and the right to make namespaces: `lacksSandbox()`.
 */

import assert from "node:assert/strict";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { lacks, lacksAbility } from "../../tools/programs.ts";
import { DebianMachine } from "../../tools/debian_machine.ts";
import { SERF_FILE } from "../../tools/serf.ts";
import { unpackedModel } from "../../tools/single_file.ts";
import { comesTrue } from "../../tools/until.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url)).replace(
  /\/$/,
  "",
);
/** What an agent prints when it runs, and has joined what `-join` names. */
const RUNS = "Log data will now stream in";
const DEADLINE_MS = 300_000;
const POLL_MS = 30;

/** Makes the copy in $1, with the checkout $2 as /root/serf and $3 as /mnt. */
const SET_UP = `
set -e
mount -t tmpfs none "$1"
cd "$1"
mkdir upper work checkout checkout-work root
mount -t overlay none -o lowerdir=/,upperdir=upper,workdir=work root
mkdir -p root/root/serf
mount -t tmpfs none root/tmp
mount -t tmpfs none root/run
mount -t proc none root/proc
mount --rbind /dev root/dev
mount --bind "$3" root/mnt
mount -t overlay none \
  -o "lowerdir=$2,upperdir=checkout,workdir=checkout-work" root/root/serf
chmod 1777 root/tmp
rm -rf root/etc/serf root/var/lib/serf
[ -z "$4" ] || { mkdir -p root/root/.cache/serf && cp -a "$4/." root/root/.cache/serf; }
hostname web1
ip link set lo up
`;

/**
 * Runs inside, where /proc has only the processes of the new machine. Outside, the
 * same number of a process could name a namespace of this machine.
 */
const NETWORK = `
others() { nsenter --net=/run/netns/others "$@"; }
connect() {
  mkdir /run/netns && touch /run/netns/others &&
    unshare --net=/run/netns/others true || return
  [ "$(others ip -o link | wc -l)" = 1 ] || { echo 'not a new network'; return 1; }
  ip link add eth0 type veth peer name eth0 netns others &&
    ip addr add 10.0.0.1/24 dev eth0 &&
    ip link set eth0 up &&
    others ip link set lo up &&
    others ip link set eth0 up || return
  for n in 2 3 4 5 6 7 8 9; do
    others ip addr add 10.0.0.$n/24 dev eth0 || return
  done
}
machine() {
  local name=$1 address=10.0.0.$2 where=others
  local rpc=$address
  [ $2 != 1 ] || where=env rpc=127.0.0.1
  shift 2
  # What an earlier agent of this name printed says nothing about this one.
  : > /tmp/$name.log
  $where serf agent -node=$name -bind=$address -rpc-addr=$rpc:7373 "$@" \
    > /tmp/$name.log 2>&1 &
  until grep -q '${RUNS}' /tmp/$name.log; do
    kill -0 $! || { cat /tmp/$name.log; return 1; }
    sleep 0.03
  done
}
connect`;

/** Whether a test cannot have such a machine here, which is noted. */
export function lacksSandbox(): boolean {
  if (Deno.build.os !== "linux") return true;
  return lacks("ip", "unshare") ||
    lacksAbility("the right to make a copy of this machine", canCopy());
}

function canCopy(): boolean {
  const folder = Deno.makeTempDirSync({ prefix: "serf_pages_" });
  try {
    return new Deno.Command("unshare", {
      args: [...NAMESPACES, "sh", "-c", SET_UP, "sh", folder, ROOT, folder],
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).outputSync().success;
  } finally {
    Deno.removeSync(folder);
  }
}

const NAMESPACES = [
  ...["--mount", "--net", "--uts", "--ipc", "--pid"],
  ...["--fork", "--kill-child"],
];

export interface Outcome {
  readonly code: number;
  /** Both streams, as a terminal shows them. */
  readonly text: string;
}

/** A program that runs in a terminal of its own. */
interface Terminal {
  readonly command: string;
  readonly job: string;
  readonly file: string;
}

/** Reads commands, a line each. */
const SHELL = 'cd; while IFS= read -r line; do eval "$line"; done';

export class Sandbox implements AsyncDisposable {
  readonly #end: () => Promise<void>;
  readonly #shell: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #output: ReadableStreamDefaultReader<string>;
  readonly #terminals = new Set<Terminal>();
  #text = "";
  #count = 0;

  /** @param shared a directory whose files the machine has in /mnt */
  static async open(
    shared: string,
    { hasSystemd = false } = {},
  ): Promise<Sandbox> {
    const sandbox = hasSystemd
      ? await Sandbox.#boot(shared)
      : Sandbox.#copy(shared, await unpackedModel());
    const { code, text } = await sandbox.run(`${NETWORK} && ${installation()}`);
    if (code === 0) return sandbox;
    await sandbox[Symbol.asyncDispose]();
    throw new Error(`Cannot set up the machine: ${text}`);
  }

  /** A terminal of root on a machine, which stays when the terminal is disposed of. */
  static on(machine: DebianMachine): Sandbox {
    return new Sandbox(shellOn(machine), () => Promise.resolve());
  }

  static #copy(shared: string, unpacked = ""): Sandbox {
    const folder = Deno.makeTempDirSync({ prefix: "serf_pages_" });
    const shell = `${SET_UP}
      cd root
      exec chroot . env -i HOME=/root LANG=C.UTF-8 TERM=dumb \
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
        bash -c '${SHELL}'`;
    const command = [
      ...["unshare", ...NAMESPACES, "sh", "-c", shell],
      ...["sh", folder, ROOT, shared, unpacked],
    ];
    return new Sandbox(command, () => Deno.remove(folder));
  }

  static async #boot(shared: string): Promise<Sandbox> {
    const machine = await DebianMachine.boot({ hasSystemd: true });
    await machine.call("dpkg --purge serf; mkdir -p /root/serf/dist");
    for (const { name } of Deno.readDirSync(shared)) {
      Deno.copyFileSync(`${shared}/${name}`, machine.path(`/mnt/${name}`));
    }
    const [program = ""] = SERF_FILE;
    Deno.copyFileSync(
      resolve(ROOT, program),
      machine.path("/root/serf/dist/serf"),
    );
    return new Sandbox(
      shellOn(machine),
      () => machine[Symbol.asyncDispose](),
    );
  }

  private constructor(command: readonly string[], end: () => Promise<void>) {
    const [program = "", ...args] = command;
    this.#end = end;
    this.#shell = new Deno.Command(program, {
      args,
      stdin: "piped",
      stdout: "piped",
      stderr: "inherit",
    }).spawn();
    this.#input = this.#shell.stdin.getWriter();
    this.#output = this.#shell.stdout.pipeThrough(new TextDecoderStream())
      .getReader();
  }

  /** Runs commands in the first terminal, which keeps its directory and variables. */
  async run(commands: string): Promise<Outcome> {
    const file = this.#newFile();
    let timer: ReturnType<typeof setTimeout> | undefined;
    // As text, so that an error in it does not end the shell.
    await this.#write(
      `eval ${quoted(commands)} > ${file} 2>&1 < /dev/null; ` +
        `printf '%s\\0' $?; cat ${file}; printf '\\0'`,
    );
    const isLate = new Promise<never>((_, refuse) => {
      timer = setTimeout(
        () => refuse(new Error(`It does not end: ${commands}`)),
        DEADLINE_MS,
      );
    });
    const answer = async () => {
      const code = Number(await this.#read());
      return { code, text: await this.#read() };
    };
    return await Promise.race([answer(), isLate])
      .finally(() => clearTimeout(timer));
  }

  /**
   * Runs a command in a terminal of its own until its output matches. It stays until
   * `interrupt`, or to the end. The variable `terminal` names the file with its output.
   */
  async start(command: string, says: RegExp | string = RUNS): Promise<string> {
    const file = this.#newFile();
    await this.#write(
      // Programs in the background of a script would ignore Ctrl-C.
      `env --default-signal=INT setsid bash -c ${quoted(command)} ` +
        `> ${file} 2>&1 < /dev/null & terminal=${file}; printf '%s\\0' $!`,
    );
    const job = await this.#read();
    const terminal = { command, job, file };
    this.#terminals.add(terminal);
    let output = "";
    const hasSaidOrEnded = async () => {
      const { text, code } = await this.run(`cat ${file}; kill -0 ${job}`);
      output = text;
      return text.match(says) !== null || code !== 0;
    };
    await comesTrue(hasSaidOrEnded, {
      withinMs: DEADLINE_MS,
      everyMs: POLL_MS,
    });
    assert.ok(output.match(says), `${command}\n${output}`);
    return output;
  }

  /** Presses Ctrl-C in the terminals whose command matches, and waits. */
  async interrupt(isMeant: (command: string) => boolean): Promise<void> {
    for (const terminal of this.#terminals) {
      if (!isMeant(terminal.command)) continue;
      this.#terminals.delete(terminal);
      await this.run(`kill -INT -- -${terminal.job}; wait ${terminal.job}`);
    }
  }

  #newFile(): string {
    return `/run/terminal.${this.#count++}`;
  }

  async #write(line: string): Promise<void> {
    const { length } = line.split("\n");
    // The shell reads a line at a time.
    const oneLine = length === 1 ? line : `eval ${quoted(line)}`;
    await this.#input.write(new TextEncoder().encode(`${oneLine}\n`));
  }

  /** What the shell writes up to the next zero byte. */
  async #read(): Promise<string> {
    while (true) {
      const end = this.#text.indexOf("\0");
      if (end >= 0) {
        const text = this.#text.slice(0, end);
        this.#text = this.#text.slice(end + 1);
        return text;
      }
      const { value, done } = await this.#output.read();
      assert.ok(!done, `the shell has ended: ${this.#text}`);
      this.#text += value;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Ends the first process of the machine, and so all others.
    try {
      this.#shell.kill("SIGKILL");
    } catch {
      // A reboot has ended it.
    }
    await this.#output.cancel();
    await this.#input.abort().catch(() => {});
    await this.#shell.status;
    await this.#end();
  }
}

function shellOn({ enter }: DebianMachine): string[] {
  return [...enter, "LANG=C.UTF-8", "TERM=dumb", "bash", "-c", SHELL];
}

/** Puts our program on the PATH. */
function installation(): string {
  const words = SERF_FILE.map((word) => {
    const path = resolve(ROOT, word);
    return isFile(path) ? path.replace(ROOT, "/root/serf") : word;
  });
  const serf = "/usr/local/bin/serf";
  // Other users, too, must be able to read it.
  return words.length === 1
    ? `install -m 755 ${words[0]} ${serf}`
    : `printf '#!/bin/sh\\nexec ${words.join(" ")} "$@"\\n' > ${serf}; ` +
      `chmod 755 ${serf}`;
}

function isFile(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}

/** A word for a shell, without line breaks. */
function quoted(text: string): string {
  const escaped = text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")
    .replaceAll("\n", "\\n");
  return `$'${escaped}'`;
}
