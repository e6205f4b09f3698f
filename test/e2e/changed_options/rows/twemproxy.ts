/** The rows for twemproxy. The effect is the server of each key, and the processes that run. */

import { findProcesses } from "../../../tools/process_tree.ts";
import {
  type Advice,
  commandRow,
  intervalRow,
  PORT,
  type Target,
  WHERE,
} from "../row.ts";
import type { Site } from "../site.ts";

const KEYS = Array.from({ length: 12 }, (_, i) => `${i}-of-the-keys`);
const NUTCRACKER = ["nutcracker", "-a", "127.0.0.1"];
const RESTART = ["sh", "$DIR/restart"];

/** Does what a service manager does. A process has no command line once it has ended. */
const RESTART_SCRIPT = `if pid=$(cat $DIR/service.pid) && kill $pid; then
  while grep -qs . /proc/$pid/task/*/cmdline; do sleep 0.1; done
fi
exec ${
  NUTCRACKER.join(" ")
} -d -c $DIR/a.yml -p $DIR/service.pid -s $PORT1 -o $DIR/service.log
`;

/** Some options apply only to the next process, which a new comment in the file starts. */
const ADD_COMMENT: Advice = {
  from: "manual",
  follow: (site) => site.edit("$DIR/a.yml", /$/, "# A new process\n"),
};

const STOP_OLD_PROCESS: Advice = {
  from: /Another program listens at \S+ If it is a twemproxy, stop it/,
  async follow(site) {
    for (const pid of (await commandLines(site)).keys()) {
      Deno.kill(pid, "SIGTERM");
    }
  },
};

export const TWEMPROXY: Target = {
  programs: ["nutcracker"],
  entry: {
    use: "twemproxy",
    pool: "one",
    file: "$DIR/a.yml",
    pid_file: "$DIR/a.pid",
    stats_port: "$PORT1",
    restart_every: "10ms",
  },
  start(site) {
    const { file, pool } = site.options;
    site.write("$DIR/restart", RESTART_SCRIPT);
    site.write(
      `${file}`,
      `${pool}:\n  listen: 127.0.0.1:$PORT0\n  hash: md5\n  distribution: ketama\n`,
    );
  },
  look: async (site) => [
    ...await serversOfKeys(site),
    ...await processesOf(site),
    ...site.quote(`${site.options.file}`),
  ],
  rows: [
    WHERE,
    PORT,
    { option: "name", a: undefined, b: "cache" },
    {
      option: "pool",
      a: "one",
      b: "two",
      advice: [{
        from: /has no line "two:"/,
        follow: (site) => site.edit("$DIR/a.yml", /\bone\b/g, "two"),
      }],
    },
    {
      option: "file",
      a: "$DIR/a.yml",
      b: "$DIR/b.yml",
      advice: [{
        from: /b\.yml has no line "one:"/,
        follow: (site) => site.run(["mv", "$DIR/a.yml", "$DIR/b.yml"]),
      }],
    },
    {
      ...commandRow("restart", RESTART),
      showsAtNextWrite: true,
    },
    { option: "restart", a: RESTART, b: undefined, advice: [STOP_OLD_PROCESS] },
    intervalRow("restart_every"),
    {
      option: "nutcracker",
      a: NUTCRACKER,
      b: [...NUTCRACKER, "-m", "512"],
      advice: [ADD_COMMENT],
    },
    { option: "stats_port", a: "$PORT1", b: "$PORT3", advice: [ADD_COMMENT] },
    {
      option: "pid_file",
      a: "$DIR/a.pid",
      b: "$DIR/b.pid",
      advice: [STOP_OLD_PROCESS],
    },
  ],
};

async function serversOfKeys(site: Site): Promise<string[]> {
  using conn = await Deno.connect({
    hostname: "127.0.0.1",
    port: site.port(0),
  });
  const buffer = new Uint8Array(1_024);
  const servers: string[] = [];
  for (const key of KEYS) {
    await conn.write(new TextEncoder().encode(`get ${key}\r\n`));
    let answer = "";
    while (!answer.endsWith("END\r\n")) {
      const length = await conn.read(buffer);
      answer += new TextDecoder().decode(buffer.subarray(0, length ?? 0));
      if (length === null || answer.includes("ERROR")) {
        throw new Error(`twemproxy answers "${answer}"`);
      }
    }
    servers.push(`${key}: ${answer.split("\r\n")[1]}`);
  }
  return servers;
}

/** Successive processes alternate between two pid files and ports. This shows the first of each. */
async function processesOf(site: Site): Promise<string[]> {
  return [...(await commandLines(site)).values()].map((line) =>
    line.includes(".pid.2")
      ? line.replaceAll(".pid.2", ".pid").replace(
        /(?<= -s )\d+/,
        (port) => `${Number(port) - 1}`,
      )
      : line
  );
}

/** The command lines of the site's twemproxy daemons, by process id. */
async function commandLines({ mark }: Site): Promise<Map<number, string>> {
  const found = new Map<number, string>();
  for (const pid of findProcesses({ mark })) {
    const words = await Deno.readTextFile(`/proc/${pid}/cmdline`).catch(() =>
      ""
    );
    const line = words.replaceAll("\0", " ");
    if (/^\S*nutcracker .* -d /.test(line)) found.set(pid, line);
  }
  return found;
}
