/**
 * A machine of its own for the commands of a page: namespaces with a copy of this
 * machine's files, its own processes and its own network. Nothing that runs in it can
 * change or reach anything outside, and all of it is gone at the end.
 *
 * To the copy (`tools/host_copy.ts`) it adds the program under test, the checkout without its
 * builds, and the running Deno with its downloads. The machine is 10.0.0.1. A second network
 * namespace has the addresses 10.0.0.2 to 10.0.0.9, where further machines can be:
 *
 *     machine web2 2 -tag role=web      starts an agent there, and waits for it
 *     machine web1 1                    the same on this machine
 *
 * `Sandbox.on` opens a terminal on a machine of a `DebianCluster` instead, and sets nothing up.
 *
 * Needs Linux and the right to make namespaces: `lacksSandbox()`.
 */

import assert from "node:assert/strict";
import { lacks, lacksAbility } from "../../tools/programs.ts";
import type { DebianMachine } from "../../tools/debian_machine.ts";
import { copyScript } from "../../tools/host_copy.ts";
import { mustRun, ROOT } from "../../tools/run.ts";
import { SERF_FILE } from "../../tools/serf.ts";
import { IS_SINGLE_FILE, unpackedModel } from "../../tools/single_file.ts";
import { comesTrue } from "../../tools/until.ts";

/** Where the machine has Deno. It is not on the PATH, because most readers do not have it. */
export const DENO = "/opt/deno";
const CHECKOUT = "/root/serf";
const SERF = "/usr/local/bin/serf";
const USER = "reader";
/** What an agent prints when it runs, and has joined what `-join` names. */
const RUNS = "Log data will now stream in";
const DEADLINE_MS = 300_000;
const POLL_MS = 30;

/** Makes the machine's files in the directory $1. `commandFor` sets its variables. */
const SET_UP = `${copyScript()}
mount -t tmpfs none root/tmp
mount -t tmpfs none root/run
mount -t proc none root/proc
mount --rbind /dev root/dev
mount --bind "$shared" root/mnt
overlay "$checkout" root${CHECKOUT} dist
touch root${DENO}
mount --bind -o ro "$deno" root${DENO}
# Packages, and the runtime for executables.
for part in npm dl; do
  [ ! -d "$deno_cache/$part" ] || overlay "$deno_cache/$part" root/root/.cache/deno/$part
done
[ -z "$file" ] || install -m 755 "$file" root${SERF}
[ -z "$unpacked" ] || { mkdir -p root/root/.cache/serf && cp -a "$unpacked/." root/root/.cache/serf; }
`;

interface Parts {
  /** An empty directory, for the mounts. */
  readonly folder: string;
  /** A directory whose files the machine has in /mnt. */
  readonly shared: string;
  /** What a self-extracting file has unpacked. */
  readonly unpacked?: string | undefined;
}

/** The command that makes a machine, and then runs a script beside its `root`. */
function commandFor(
  { folder, shared, unpacked }: Parts,
  script = "",
): string[] {
  const { denoDir } = JSON.parse(mustRun([Deno.execPath(), "info", "--json"]));
  return [
    ...["env", `checkout=${ROOT}`, `shared=${shared}`],
    ...[`deno=${Deno.execPath()}`, `deno_cache=${denoDir}`],
    `file=${IS_SINGLE_FILE ? SERF_FILE[0] : ""}`,
    `unpacked=${unpacked ?? ""}`,
    ...["unshare", ...NAMESPACES, "sh", "-ec", SET_UP + script, "sh", folder],
  ];
}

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
    const [program = "", ...args] = commandFor({ folder, shared: folder });
    return new Deno.Command(program, {
      args,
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
  readonly #outputs: string;
  readonly #shell: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #output: ReadableStreamDefaultReader<string>;
  readonly #terminals = new Set<Terminal>();
  #text = "";
  #count = 0;

  /** @param shared a directory whose files the machine has in /mnt */
  static async open(shared: string): Promise<Sandbox> {
    const unpacked = await unpackedModel();
    const folder = Deno.makeTempDirSync({ prefix: "serf_pages_" });
    const shell = `
      exec chroot root env -i HOME=/root LANG=C.UTF-8 TERM=dumb \
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
        bash -c '${SHELL}'`;
    const sandbox = new Sandbox(
      commandFor({ folder, shared, unpacked }, shell),
      () => Deno.remove(folder),
    );
    const { code, text } = await sandbox.run(
      IS_SINGLE_FILE ? NETWORK : `${NETWORK} && ${installCommand()}`,
    );
    if (code === 0) return sandbox;
    await sandbox[Symbol.asyncDispose]();
    throw new Error(`Cannot set up the machine: ${text}`);
  }

  /** A terminal of root on a machine, which stays when the terminal is disposed of. */
  static on(machine: DebianMachine): Sandbox {
    return new Sandbox(shellOn(machine), () => Promise.resolve());
  }

  /** The same for a new ordinary user, who has our package's executable in the home directory. */
  static async ofUser(machine: DebianMachine): Promise<Sandbox> {
    await machine.call(`
      useradd --create-home ${USER}
      dpkg-deb --extract /root/serf_*.deb /root/package
      install -o ${USER} /root/package/usr/bin/serf /home/${USER}/`);
    const asUser = [
      ...["setpriv", `--reuid=${USER}`, `--regid=${USER}`, "--init-groups"],
      ...["env", `HOME=/home/${USER}`, "PATH=/usr/local/bin:/usr/bin:/bin"],
    ];
    return new Sandbox(
      shellOn(machine, asUser),
      () => Promise.resolve(),
      "/tmp",
    );
  }

  /** @param outputs a directory for the output of commands, in which the reader may write */
  private constructor(
    command: readonly string[],
    end: () => Promise<void>,
    outputs = "/run",
  ) {
    const [program = "", ...args] = command;
    this.#end = end;
    this.#outputs = outputs;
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
    return `${this.#outputs}/terminal.${this.#count++}`;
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

/** @param wrapper a command that runs the shell */
function shellOn(
  { enter }: DebianMachine,
  wrapper: readonly string[] = [],
): string[] {
  return [
    ...enter,
    "LANG=C.UTF-8",
    "TERM=dumb",
    ...wrapper,
    "bash",
    "-c",
    SHELL,
  ];
}

/** Puts a script on the PATH that runs the command under test, such as `deno run main.ts`. */
function installCommand(): string {
  const words = SERF_FILE.map((word) =>
    [Deno.execPath(), "deno"].includes(word)
      ? DENO
      : word.replace(ROOT, CHECKOUT)
  );
  return `printf '#!/bin/sh\\nexec ${words.join(" ")} "$@"\\n' > ${SERF}; ` +
    `chmod 755 ${SERF}`;
}

/** A word for a shell, without line breaks. */
function quoted(text: string): string {
  const escaped = text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")
    .replaceAll("\n", "\\n");
  return `$'${escaped}'`;
}
