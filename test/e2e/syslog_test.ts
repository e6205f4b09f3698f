/** `-syslog` at a real `/dev/log`, in a mount namespace whose `/dev` and `/run` are its own. */

import assert from "node:assert/strict";
import { tempFolder } from "../tools/folder.ts";
import { lacks, lacksOwnMounts } from "../tools/programs.ts";
import { SERF } from "../tools/serf.ts";
import { until } from "../tools/until.ts";

/** $1 is the daemon's socket, and the rest is the command. */
const OWN_DEV = `
mount -t tmpfs none /run
mkdir /run/dev
for name in null zero urandom; do touch /run/dev/$name; mount --bind /dev/$name /run/dev/$name; done
touch /run/dev/log; mount --bind "$1" /run/dev/log
mount --rbind /run/dev /dev
shift; exec "$@"`;

const FROM_SOURCE = [
  ...[Deno.execPath(), "run", "-A"],
  `${import.meta.dirname}/../../main.ts`,
];

for (
  const [name, command] of [
    ["the executable", SERF],
    ["the source", FROM_SOURCE],
  ] as const
) {
  for (const isAtStart of [true, false]) {
    Deno.test(
      `${name} logs to /dev/log, ${
        isAtStart ? "from the start" : "after a reload"
      }`,
      { ignore: lacks("unshare") || lacksOwnMounts() },
      async () => {
        using folder = tempFolder();
        const [path, config] = [folder.at("log"), folder.at("agent.json")];
        Deno.writeTextFileSync(config, "{}");
        const daemon = Deno.listenDatagram({ transport: "unixpacket", path });
        let [syslog, output] = ["", ""];
        const receiving = (async () => {
          for await (const [bytes] of daemon) {
            syslog += new TextDecoder().decode(bytes);
          }
        })();
        const agent = new Deno.Command("unshare", {
          args: [
            ...["-m", "sh", "-ec", OWN_DEV, "sh", path, ...command, "agent"],
            ...["-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"],
            isAtStart ? "-syslog" : `-config-file=${config}`,
          ],
          stdout: "piped",
        }).spawn();
        const reading = (async () => {
          for await (const bytes of agent.stdout) {
            output += new TextDecoder().decode(bytes);
          }
        })();
        try {
          await until(
            "the start",
            () => output.includes("Received event: member-join"),
          );
          if (!isAtStart) {
            Deno.writeTextFileSync(
              config,
              '{"enable_syslog": true, "tags": {"a": "b"}}',
            );
            agent.kill("SIGHUP");
            await until("the update", () => syslog.includes("member-update"));
          }
          // By now, the agent has dropped its permissions.
          agent.kill("SIGINT");
          await until("the leave", () => syslog.includes("EventMemberLeave"));
          assert.equal((await agent.status).code, 0);
        } finally {
          await agent[Symbol.asyncDispose]();
          daemon.close();
          await Promise.all([receiving, reading]);
        }
      },
    );
  }
}
