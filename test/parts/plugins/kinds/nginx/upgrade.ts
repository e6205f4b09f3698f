/** The steps of a binary upgrade of a real nginx. */

import { pathOf } from "../../../../tools/programs.ts";
import { run } from "../../../../tools/run.ts";
import { pause, until } from "../../../../tools/until.ts";
import type { NginxBench } from "./bench.ts";

export interface Upgradable extends Disposable {
  /** The process id of the first master. */
  readonly old: number;
  /** The process id in the pid file; 0 if there is none. */
  master(): Promise<number>;
  /** Starts a new master beside the old one. */
  upgrade(): Promise<void>;
  /** Ends the new master. */
  goBack(): Promise<void>;
}

/** Restarts nginx so that it can upgrade: as a daemon, and by its full path. */
export async function upgradable(nginx: NginxBench): Promise<Upgradable> {
  const master = (): Promise<number> =>
    Deno.readTextFile(`${nginx.folder}/nginx.pid`).then(Number, () => 0);
  await nginx.stop();
  await run([`${pathOf("nginx")}`, ...nginx.command.slice(1)]);
  await until("the master", async () => await master() > 0);
  const old = await master();
  return {
    old,
    master,
    async upgrade(): Promise<void> {
      // The system tells the start of a process in steps of 10 ms.
      await pause(20);
      Deno.kill(old, "SIGUSR2");
      await until("the new master's worker", async () => {
        const pid = await master();
        if (pid === 0 || pid === old) return false;
        return (await run(["pgrep", "-P", `${pid}`])).stdout !== "";
      });
    },
    async goBack(): Promise<void> {
      Deno.kill(await master(), "SIGQUIT");
      await until("the old master", async () => await master() === old);
    },
    // Both masters and their workers are in the process group of the daemon.
    [Symbol.dispose]: () => Deno.kill(-old, "SIGKILL"),
  };
}
