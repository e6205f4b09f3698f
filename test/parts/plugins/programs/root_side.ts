/**
 * What a machine with systemd does for an agent that is not root: it has root run the
 * commands that it has allowed.
 */

import process from "node:process";
import { fileURLToPath } from "node:url";
import { ROOT_SOCKET } from "../../../../lib/parts/plugins/programs/as_root.ts";
import { checkEntries } from "../../../../lib/parts/plugins/entry.ts";
import { loadKind } from "../../../../lib/parts/plugins/registry.ts";
import { lacks, lacksAbility } from "../../../tools/programs.ts";
import { type EntryJson, rawEntry } from "../../../tools/plugins/harness.ts";
import { type Outcome, run } from "../../../tools/run.ts";
import { until } from "../../../tools/until.ts";
import { endProcess } from "../../../tools/process_tree.ts";

export const SCRIPT = fileURLToPath(
  new URL("../../../../packaging/root/serf-root", import.meta.url),
);
/** A user without permissions, and its group. */
export const NOBODY = 65_534;

/** Does something with the permissions of a user that has none. */
export async function asNobody<T>(work: () => Promise<T>): Promise<T> {
  process.seteuid?.(NOBODY);
  try {
    return await work();
  } finally {
    process.seteuid?.(0);
  }
}

/** Whether a `RootSide` cannot run here, which is noted. */
export function lacksRootSide(): boolean {
  return lacksAbility(
    "root on Linux",
    Deno.build.os === "linux" && Deno.uid() === 0,
  ) || lacks("systemd-socket-activate");
}

/** As `serf-root.socket` and `serf-root@.service` of systemd. */
export class RootSide implements AsyncDisposable {
  /** Has `serf-root.sock`, which is in `/run` of a real machine. */
  readonly folder: string = Deno.makeTempDirSync({ prefix: "serf_root_" });
  readonly list = `${this.folder}/commands`;
  /** Stands for `/var/lib/serf-root`. */
  readonly copies: string = Deno.makeTempDirSync({ prefix: "serf_copies_" });
  readonly #before = { ...ROOT_SOCKET };
  readonly #process: Deno.ChildProcess;

  static async start(script: string = SCRIPT): Promise<RootSide> {
    const side = new RootSide(script);
    const { path } = ROOT_SOCKET;
    // The file is there before anybody listens.
    await until("the socket", async () => {
      try {
        (await Deno.connect({ transport: "unix", path })).close();
        return true;
      } catch {
        return false;
      }
    });
    await Deno.chmod(path, 0o666);
    return side;
  }

  private constructor(script: string) {
    Deno.chmodSync(this.folder, 0o755);
    ROOT_SOCKET.path = `${this.folder}/serf-root.sock`;
    ROOT_SOCKET.list = this.list;
    this.#process = new Deno.Command("systemd-socket-activate", {
      args: [
        ...["-a", "--inetd", "-l", ROOT_SOCKET.path],
        ...[script, this.list, "nobody", this.copies],
      ],
      stderr: "null",
    }).spawn();
  }

  allow(...commands: readonly (readonly string[])[]): void {
    const lines = commands.map((command) => `${command.join(" ")}\n`);
    Deno.writeTextFileSync(this.list, lines.join(""), { append: true });
  }

  /** Waits until the script is receiving or checking this many files of `folder`. */
  untilRequests(count: number): Promise<void> {
    const isWork = ({ name }: Deno.DirEntry) => name.startsWith(".serf.");
    return until(
      `${count} requests`,
      () => [...Deno.readDirSync(this.folder)].filter(isWork).length === count,
    );
  }

  /** What an upgrade prints about the list. */
  review(): Promise<Outcome> {
    return run([SCRIPT, "--review", this.list, "nobody"]);
  }

  /** Allows what `serf plugin install` prints for an entry. */
  async allowFor(entry: EntryJson): Promise<void> {
    const kind = await loadKind(entry.use);
    const [checked] = await checkEntries([rawEntry(entry)]);
    const { options } = checked!;
    this.allow(...kind.rootCommands!(options));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    Object.assign(ROOT_SOCKET, this.#before);
    await endProcess(this.#process);
    Deno.removeSync(this.folder, { recursive: true });
    Deno.removeSync(this.copies, { recursive: true });
  }
}
