/**
 * `nohup` protects a command from SIGHUP, and does not keep an agent from reloading.
 *
 * @realtime The program must start within half a second, before Deno listens for signals.
 */

import { freeAddress } from "../tools/e2e/ports.ts";
import { assertNohupProtects } from "../tools/nohup.ts";
import { SerfProcess } from "../tools/process.ts";
import { FROM_SOURCE, SERF } from "../tools/serf.ts";

const PROGRAMS = { "the executable": SERF, "the source": FROM_SOURCE };

for (const [kind, program] of Object.entries(PROGRAMS)) {
  Deno.test(
    `under nohup, a command of ${kind} survives SIGHUP, and an agent reloads`,
    {
      ignore: Deno.build.os === "windows",
    },
    async () => {
      const rpc = freeAddress().text;
      await using agent = new SerfProcess(
        ["agent", "-node=n1", "-bind=127.0.0.1:0", `-rpc-addr=${rpc}`],
        { program: ["nohup", ...program] },
      );
      await agent.ready();
      agent.signal("SIGHUP");
      await agent.says("Reloading configuration");
      await assertNohupProtects(program, rpc);
    },
  );
}
