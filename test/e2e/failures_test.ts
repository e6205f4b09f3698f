/** What users see when the machine refuses a start, and when the agent has a bug. */

import assert from "node:assert/strict";
import { lacks, lacksAbility } from "../tools/programs.ts";
import { tempFolder } from "../tools/folder.ts";
import { SerfProcess } from "../tools/process.ts";
import { type Outcome, ROOT, run } from "../tools/run.ts";
import { SERF } from "../tools/serf.ts";

function lacksOwnNetwork(): boolean {
  if (Deno.build.os !== "linux" || lacks("unshare", "ip", "setpriv")) {
    return true;
  }
  const { success } = new Deno.Command("unshare", { args: ["-n", "true"] })
    .outputSync();
  return lacksAbility("the right to make network namespaces", success);
}

/** Runs an agent on a machine with only a loopback, without the right to use low ports. */
function runOffline(...args: readonly string[]): Promise<Outcome> {
  const script =
    'ip link set lo up && exec setpriv --bounding-set=-net_bind_service "$@"';
  return run([
    "unshare",
    "-n",
    "sh",
    "-c",
    script,
    "sh",
    ...SERF,
    "agent",
    ...args,
  ]);
}

Deno.test(
  "a start that the machine refuses ends with a hint and without a stack",
  {
    ignore: lacksOwnNetwork(),
  },
  async () => {
    const hints: Readonly<Record<string, string>> = {
      "-node=n1":
        "-bind or -advertise must name an address; 127.0.0.1 is enough for a local test",
      "-bind=127.0.0.1:80":
        "-bind must name another port; those below 1024 need root or " +
        "CAP_NET_BIND_SERVICE",
      "-bind=lo":
        '-bind takes an address; for the interface lo, use -iface or "interface"',
    };
    for (const [flag, hint] of Object.entries(hints)) {
      const { code, stdout, stderr } = await runOffline(flag);
      assert.deepEqual([code, stderr], [1, ""], flag);
      assert.ok(stdout.endsWith(`\n    ${hint}\n`), stdout);
    }
  },
);

const BUGS = {
  thrown: "breakDown()",
  "in a promise": "Promise.resolve().then(breakDown)",
};

for (const [kind, bug] of Object.entries(BUGS)) {
  Deno.test(
    `an agent logs an uncaught error with its stack, and ends: ${kind}`,
    {
      ignore: Deno.build.os === "windows",
    },
    async () => {
      using folder = tempFolder({
        "bug.js": `function breakDown() { throw new TypeError("a bug"); }
        Deno.addSignalListener("SIGWINCH", () => setTimeout(() => ${bug}));`,
      });
      const preload = `--preload=${folder.at("bug.js")}`;
      await using agent = new SerfProcess(
        ["agent", "-node=n1", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"],
        {
          program: [Deno.execPath(), "run", "-qA", preload, `${ROOT}/main.ts`],
        },
      );
      await agent.says("Log data will now stream");
      agent.signal("SIGWINCH");
      assert.equal((await agent.ended()).code, 1);
      assert.match(
        agent.stdout,
        /\[ERR\] agent: Ending after an unexpected error\. This is a bug .* 'serf version': TypeError: a bug\\n +at breakDown /,
      );
      assert.match(
        agent.stderr,
        /^Error executing CLI: TypeError: a bug\n +at breakDown /,
      );
    },
  );
}
