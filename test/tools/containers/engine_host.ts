/**
 * A host for real container engines: namespaces for the network, mounts, processes, host name and
 * control groups, which `isolate.sh` prepares.
 *
 * - Its network has no route out.
 * - The root file system and the kernel's settings are read-only, apart from the settings of its
 *   own network. All its state is in memory.
 * - It has its own sockets, home directory and variables, so no command can reach a Docker or a
 *   cluster of the user.
 * - Its processes, mounts and control groups end with this process, even after SIGKILL.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { join } from "node:path";
import {
  CACHE_FOLDER,
  lacks,
  lacksAbility,
  lacksOwnMounts,
} from "../programs.ts";
import { type Outcome, run } from "../run.ts";
import { untilTrue } from "../until.ts";
import { ControlGroups, ownGroups } from "./control_groups.ts";

const FOLDER = import.meta.dirname ?? "";
const LIBRARIES = `/run/tools/usr/lib/${Deno.build.arch}-linux-gnu`;
const CLEAN_ENVIRONMENT = [
  ...["env", "-i", "HOME=/run/home"],
  "PATH=/run/tools/usr/sbin:/run/tools/usr/bin:/run/kubernetes:/usr/sbin:/usr/bin:/sbin:/bin",
  `LD_LIBRARY_PATH=${LIBRARIES}`,
  `XTABLES_LIBDIR=${LIBRARIES}/xtables`,
];
const NAMESPACES = ["--net", "--mount", "--uts", "--ipc", "--pid"];
/** Joins the groups before `--`, and makes them the root for the command after it. */
const IN_GROUPS = `
until [ "$1" = -- ]; do echo 0 > "$1/cgroup.procs"; shift; done
exec unshare --cgroup "$@"`;
/** How long a script or a wait may take, seconds. A build on a busy machine needs minutes. */
const TIMEOUT_SECONDS = 400;

/** Whether this machine cannot run the engines, which is noted. */
export function lacksEngines(): boolean {
  if (lacks("unshare", "nsenter", "ip", "curl", "git") || lacksOwnMounts()) {
    return true;
  }
  const isBookworm = /^VERSION_CODENAME=bookworm$/m
    .test(Deno.readTextFileSync("/etc/os-release"));
  const groups = ownGroups();
  const mayMakeGroups = groups.length > 0 &&
    groups.every((group) =>
      new Deno.Command("test", { args: ["-w", group] }).outputSync().success
    );
  return lacksAbility("Debian 12", isBookworm) ||
    lacksAbility("the right to make control groups", mayMakeGroups);
}

/**
 * Returns the folder with one part of `fetch.sh` in the user's cache, and downloads it if it is
 * missing. A change of that script causes a new download.
 */
export async function fetched(
  part: "docker" | "base" | "kubernetes",
): Promise<string> {
  const script = join(FOLDER, "fetch.sh");
  const hash = createHash("sha256").update(Deno.readFileSync(script));
  const name = `${part}-${hash.digest("hex").slice(0, 8)}`;
  const folder = join(CACHE_FOLDER, "containers", name);
  const { code, stdout, stderr } = await run(["bash", script, part, folder]);
  assert.equal(code, 0, `Cannot download ${part}:\n${stdout}${stderr}`);
  return folder;
}

export class EngineHost implements AsyncDisposable {
  readonly #groups = new ControlGroups();
  readonly #child: Deno.ChildProcess;
  readonly #commands: WritableStreamDefaultWriter<Uint8Array>;
  /** Its process 1, as this machine numbers it; 0 after its end. */
  #initPid = 0;

  private constructor(folders: Readonly<Record<string, string>>) {
    this.#child = new Deno.Command("unshare", {
      args: [
        ...[...NAMESPACES, "--mount-proc", "--kill-child"],
        ...["sh", "-ec", IN_GROUPS, "sh", ...this.#groups.paths, "--"],
        ...[...CLEAN_ENVIRONMENT, "bash", join(FOLDER, "isolate.sh")],
        ...Object.entries(folders).map(([name, path]) => `${name}=${path}`),
      ],
      cwd: "/",
      stdin: "piped",
      stdout: "piped",
    }).spawn();
    this.#commands = this.#child.stdin.getWriter();
  }

  /** @param folders of this machine, which appear read-only in `/run` under these names */
  static async start(
    folders: Readonly<Record<string, string>> = {},
  ): Promise<EngineHost> {
    const host = new EngineHost({ tools: await fetched("docker"), ...folders });
    const output = host.#child.stdout.getReader();
    const { value } = await output.read();
    await output.cancel();
    if (new TextDecoder().decode(value) !== "ready\n") {
      await host[Symbol.asyncDispose]();
      assert.fail("isolate.sh has failed");
    }
    const { pid } = host.#child;
    const children = Deno.readTextFileSync(`/proc/${pid}/task/${pid}/children`);
    host.#initPid = Number.parseInt(children);
    // Another process could get the id, and commands would run in its namespaces.
    void host.#child.status.then(() => host.#initPid = 0);
    return host;
  }

  /** Starts a script that runs as long as the host. Its output goes to `/var/log/NAME.log`. */
  async startDaemon(name: string, script: string): Promise<void> {
    const line = `(${script}\n) < /dev/null >> /var/log/${name}.log 2>&1 &\n`;
    await this.#commands.write(new TextEncoder().encode(line));
  }

  /** Runs a script of bash in the home directory. The first command that fails ends it. */
  run(script: string, stdin = ""): Promise<Outcome> {
    assert.ok(this.#initPid > 0, "the host has ended");
    return run([
      ...["nsenter", `--target=${this.#initPid}`, ...NAMESPACES, "--cgroup"],
      ...[...CLEAN_ENVIRONMENT, "timeout", `${TIMEOUT_SECONDS}`],
      ...["bash", "-ec", `cd\n${script}`],
    ], { stdin });
  }

  /** Runs a script that must succeed, and returns its output without the last line break. */
  async call(script: string, stdin = ""): Promise<string> {
    const { code, stdout, stderr } = await this.run(script, stdin);
    assert.equal(code, 0, `Exit code ${code}: ${script}\n${stdout}${stderr}`);
    return stdout.trimEnd();
  }

  /** @param path absolute, or relative to the home directory */
  async write(path: string, text: string): Promise<void> {
    await this.call(`install -D -m 644 <(cat) ${path}`, text);
  }

  /** Repeats a script until it succeeds, and its output matches. */
  until(script: string, output = /^/): Promise<void> {
    const succeeds = async () => {
      assert.match(await this.call(script), output);
      return true;
    };
    const options = { everyMs: 500, withinMs: TIMEOUT_SECONDS * 1_000 };
    return untilTrue(script, succeeds, options);
  }

  /** The end of its input ends process 1, and the kernel then kills all others. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#commands.close();
    await this.#child.status;
    await this.#groups[Symbol.asyncDispose]();
  }
}
