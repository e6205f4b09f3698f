/** The programs that an agent starts cannot tell that a script has started the agent. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { hasSignal, statusOf } from "../hostile/linux_process.ts";
import { tempFolder } from "../tools/folder.ts";
import { SerfProcess } from "../tools/process.ts";
import { lacksAbility } from "../tools/programs.ts";
import { ROOT } from "../tools/run.ts";
import { until } from "../tools/until.ts";
import { Workshop } from "./workshop.ts";

const [SIGHUP, SIGUSR1] = [1, 10];
const AGENT = ["agent", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"];
const ignore = lacksAbility("Linux's /proc", Deno.build.os === "linux");

let shop: Workshop;
Deno.test.beforeAll(async () => {
  shop = await Workshop.open();
});
Deno.test.afterAll(() => shop[Symbol.dispose]());

/** Records what it has inherited, in a file named after its first argument. */
const RECORDER = `#!/bin/sh
exec cp /proc/self/status /proc/self/environ "\${0%/*}/$1"
`;
const KINDS = ["handler", "plugin", "reload", "check", "seed"];

/** Gives each variable that the scripts assign a value of the user. */
function usersVariables(): Record<string, string> {
  const text = ["head.sh", "own.sh", "run.sh"]
    .map((name) => Deno.readTextFileSync(join(ROOT, "build", name))).join("");
  const names = [...text.matchAll(/(?:^|\s)([a-z_]+)=/g)]
    .map(([, name = ""]) => name).filter((name) => !name.startsWith("serf_"));
  assert.ok(names.includes("name") && names.includes("engine"));
  return Object.fromEntries(
    [...names, "DENO_DIR"].map((name) => [name, `it's "my"\n$${name}`]),
  );
}

Deno.test(
  "children have the user's variables and signals, and a SIGHUP does not end a start",
  {
    ignore,
  },
  async () => {
    const given = { ...usersVariables(), SERF_CACHE_DIR: shop.place() };
    // The first start unpacks the program. Some systems have bash as their sh.
    for (const shell of [[], ["bash", "--posix"]]) {
      using folder = tempFolder({ "record": RECORDER });
      const record = folder.at("record");
      Deno.chmodSync(record, 0o755);
      for (const kind of KINDS) Deno.mkdirSync(folder.at(kind));
      const settings = JSON.stringify({
        event_handlers: [`member-join=exec ${record} handler`],
        plugins: [
          { use: "exec", command: [record, "plugin"] },
          {
            use: "servers-file",
            file: folder.at("list"),
            reload: [record, "reload"],
          },
        ],
        checks: [{ name: "up", exec: [record, "check"] }],
        retry_join: [`exec:${record} seed`],
        tags: { port: "80" },
        expect: 1,
      });
      await using agent = new SerfProcess(
        [...AGENT, `-config-file=${folder.write("serf.json", settings)}`],
        { program: [...shell, shop.executable], env: given },
      );
      // The scripts begin with their traps.
      await until("the script runs", () => {
        const status = statusOf(agent.pid);
        return hasSignal(status, "SigIgn", SIGUSR1) ||
          hasSignal(status, "SigCgt", SIGUSR1);
      });
      await until("the agent starts", () => {
        assert.equal(agent.status, undefined, agent.stdout + agent.stderr);
        agent.signal("SIGHUP");
        return agent.stdout.includes("Starting Serf agent");
      });
      const read = (path: string) => {
        try {
          return folder.read(path);
        } catch {
          return "";
        }
      };
      for (const kind of KINDS) {
        let [status, environment] = ["", ""];
        await until(`the ${kind} has run`, () => {
          assert.equal(agent.status, undefined, agent.stdout);
          status = read(`${kind}/status`);
          environment = read(`${kind}/environ`);
          return status !== "" && environment !== "";
        });
        for (const signal of [SIGHUP, SIGUSR1]) {
          for (const set of ["SigBlk", "SigIgn"] as const) {
            assert.ok(!hasSignal(status, set, signal), `${kind} ${set}`);
          }
        }
        const seen = environment.split("\0");
        for (const [name, value] of Object.entries(given)) {
          assert.ok(seen.includes(`${name}=${value}`), `${kind} ${name}`);
        }
        assert.doesNotMatch(
          environment,
          /SERF_(KEPT|LAUNCHER|PROGRAM)|serf_env/,
        );
      }
    }
  },
);
