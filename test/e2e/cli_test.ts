/**
 * Each command line with the other kind of agent: ours asks HashiCorp's agent,
 * HashiCorp's asks ours. Both must print the same.
 *
 * Each command is called once, with the answers that only a real agent gives. Its flags,
 * filters, messages and exit codes are replayed from recordings of HashiCorp's Serf
 * (`test/cmd/captures_test.ts`). `mixed_cluster_test.ts` covers `join`, `leave`
 * and `force-leave` in the same way.
 */

import assert from "node:assert/strict";
import {
  type Agent,
  type Cluster,
  type Kind,
  KINDS,
  randomKey,
  runCli,
  testCluster,
} from "../tools/e2e/harness.ts";
import { SerfProcess } from "../tools/process.ts";

const TOKEN = "s3cret";
const KEY = randomKey(32);
const NEW_KEY = randomKey(32);
/** What gossip brings is asked for again when it missed a member. */
const GOSSIPED_DEADLINE_MS = 75_000;
/** The fields of a user event, as `serf monitor` prints them. */
const EVENT =
  /^Event Info:\n(?=(?:\t.*\n)*\tName: "watched"\n)(?=(?:\t.*\n)*\tLTime: \d+\n)(?:\t.*\n){5}/m;
const LOG_LINE = /^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d \[DEBUG\] \S+: /m;

interface Call {
  readonly args: readonly string[];
  /** By default 0. */
  readonly code?: number;
  /** Standard output, normalised. */
  readonly stdout: string | RegExp;
  /** Sorts what has no order, and hides what differs between agents. */
  readonly normalise?: (text: string) => string;
}

const sortedLines = (text: string) => text.trim().split("\n").sort().join("\n");

/** Sorts the rows of `serf members`, and the tags in each. */
const sortedRows = (text: string) =>
  sortedLines(text.replaceAll(
    /\S+=\S*(,\S+=\S*)+/g,
    (tags) => tags.split(",").sort().join(),
  ));

/** Hides the values of `serf info` that depend on the process and the moment. */
const withoutValues = (text: string) =>
  text.replaceAll(
    /^(\t(?:arch|cpu_count|goroutines|kind|max_procs|name|os|version|health_score|member_time|\w+_queue) = ).*$/gm,
    "$1...",
  );

const CALLS: readonly Call[] = [
  {
    args: ["members", "-detailed"],
    stdout:
      /^o {2}GOSSIP-OF-o {2}alive {2}kind=ours,role=web +Protocol Version: 5 .*\nt /,
    normalise: sortedRows,
  },
  {
    args: ["info"],
    stdout: /^agent:\n\tname = \.\.\.\nevent_handlers:\n\tquery:load = echo /,
    // HashiCorp's agent lacks these keys.
    normalise: (text) =>
      withoutValues(text.replace(/\t(serf_release|drain_storage) = .*\n/g, "")),
  },
  {
    args: ["event", "deploy", "v1"],
    stdout: "Event 'deploy' dispatched! Coalescing enabled: true\n",
  },
  {
    // The longest event that fits into a message.
    args: ["event", "n", "x".repeat(481)],
    stdout: "Event 'n' dispatched! Coalescing enabled: true\n",
  },
  {
    args: ["event", "n", "x".repeat(482)],
    code: 1,
    stdout:
      "Error sending event: encoded user event exceeds configured limit of 512 bytes after encoding\n",
  },
  {
    args: ["query", "load"],
    stdout: [
      ...["Ack from 'o'", "Ack from 't'", "Query 'load' dispatched"],
      ...["Response from 'o': load-o", "Response from 't': load-t"],
      ...["Total Acks: 2", "Total Responses: 2"],
    ].join("\n"),
    normalise: sortedLines,
  },
  ...[["-node=t"], ["-tag", "kind=^th.*s$"]].map((filter) => ({
    args: ["query", ...filter, "load"],
    stdout: [
      ...[
        "Ack from 't'",
        "Query 'load' dispatched",
        "Response from 't': load-t",
      ],
      ...["Total Acks: 1", "Total Responses: 1"],
    ].join("\n"),
    normalise: sortedLines,
  })),
  {
    args: ["reachability"],
    stdout: "Total members: 2, live members: 2\n" +
      "Starting reachability test...\nSuccessfully contacted all live nodes\n",
  },
  {
    args: ["rtt", "o", "t"],
    stdout: "Estimated o <-> t rtt: N ms\n",
    normalise: (text) => text.replace(/[\d.]+ ms/, "N ms"),
  },
  { args: ["keys", `-install=${NEW_KEY}`], stdout: /installed key!\n$/ },
  {
    args: ["keys", "-list"],
    stdout: sortedLines(`${KEY}  [2/2]\n${NEW_KEY}  [2/2]`),
    normalise: (text) => sortedLines(text.replaceAll(/^.*[^\]]\n/gm, "")),
  },
  {
    args: ["keys", `-remove=${KEY}`],
    code: 1,
    stdout: /^failed: {2}o {2}removing the primary key is not allowed$/m,
    // Later releases of HashiCorp's Serf begin reasons with a small letter.
    normalise: (text) => sortedLines(text.toLowerCase()),
  },
  {
    args: ["tags", "-set", "color=blue", "-delete", "role"],
    stdout: "Successfully updated agent tags\n",
  },
  {
    args: ["members", "-tag", "color=b.*"],
    stdout:
      "o  GOSSIP-OF-o  alive  color=blue,kind=ours\nt  GOSSIP-OF-t  alive  color=blue,kind=theirs",
    normalise: sortedRows,
  },
];

testCluster(
  "each command line prints the same with the other kind of agent",
  async (cluster, step) => {
    const common = {
      profile: "local",
      encrypt: KEY,
      rpcAuth: TOKEN,
      extraArgs: ["-event-handler=query:load=echo load-$SERF_SELF_NAME"],
    } as const;
    const ours = await cluster.start({
      ...common,
      kind: "ours",
      name: "o",
      tags: { kind: "ours", role: "web" },
    });
    const theirs = await cluster.start({
      ...common,
      kind: "hashicorp",
      name: "t",
      join: [ours.gossip.text],
      tags: { kind: "theirs", role: "web" },
    });
    const asked = { ours: theirs, hashicorp: ours };
    for (const call of CALLS) {
      await step(
        call.args.join(" ").slice(0, 40),
        () => compare(cluster, asked, call),
      );
    }
    await step("without the token", () => compareRefusals(asked));
    await step("monitor", () => compareMonitors(cluster, asked));
  },
  { needs: ["serf"] },
);

/** Runs a command with both, until gossip has brought what it shows. */
async function compare(
  cluster: Cluster,
  asked: Readonly<Record<Kind, Agent>>,
  { args, code = 0, stdout, normalise = (text) => text }: Call,
): Promise<void> {
  const [command = "", ...rest] = args;
  await cluster.eventually(`'serf ${args.join(" ")}' is right`, async () => {
    const results = await Promise.all(KINDS.map(async (cli) => {
      const result = await asked[cli].command(cli, command, rest);
      const text = Object.values(asked).reduce(
        (text, { name, gossip }) =>
          text.replaceAll(gossip.text, `GOSSIP-OF-${name}`),
        result.stdout,
      );
      return { ...result, stdout: normalise(text) };
    }));
    const [first, second] = results;
    assert.deepEqual(first, second);
    assert.deepEqual([first?.code, first?.stderr], [code, ""]);
    if (typeof stdout === "string") assert.equal(first?.stdout, stdout);
    else assert.match(first?.stdout ?? "", stdout);
    return true;
  }, GOSSIPED_DEADLINE_MS);
}

async function compareRefusals(
  asked: Readonly<Record<Kind, Agent>>,
): Promise<void> {
  for (const cli of KINDS) {
    const rpc = `-rpc-addr=${asked[cli].rpc.text}`;
    const refused = await runCli(cli, ["members", rpc]);
    const wrong = await runCli(cli, ["members", rpc, "-rpc-auth=wrong"]);
    assert.deepEqual(
      [refused.code, refused.stdout, wrong.code, wrong.stdout],
      [
        1,
        "Error retrieving members: Authentication required\n",
        1,
        "Error connecting to Serf agent: Invalid authentication token\n",
      ],
      cli,
    );
  }
}

/** Both show the log and an event, and end with 0 when interrupted. */
async function compareMonitors(
  cluster: Cluster,
  asked: Readonly<Record<Kind, Agent>>,
): Promise<void> {
  for (const cli of KINDS) {
    const agent = asked[cli];
    const monitor = new SerfProcess([
      ...["monitor", ...agent.rpcFlags, "-log-level=debug"],
    ], { program: cli });
    try {
      // Nothing tells that it has subscribed: send until it shows the event.
      await cluster.eventually(`monitor of ${cli}`, async () => {
        const { stdout } = monitor;
        if (EVENT.test(stdout) && LOG_LINE.test(stdout)) return true;
        await agent.succeed("hashicorp", "event", [
          ...["-coalesce=false", "watched", "v9"],
        ]);
        return stdout;
      });
      monitor.signal("SIGINT");
      const { code, signal } = await monitor.ended();
      assert.deepEqual({ code, signal }, { code: 0, signal: null }, cli);
      assert.equal(monitor.stderr, "", cli);
    } finally {
      await monitor.kill();
    }
  }
}
