/** `serf query`: sends a query to the members and shows their responses. */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import { utf8Text } from "../lib/kit/bytes.ts";
import { withInternal } from "../lib/kit/internal_options.ts";
import { renderJson } from "../lib/kit/json_writer.ts";
import { withFilters } from "../lib/api/requests.ts";
import type { QueryFilters } from "../lib/selection/query_filters.ts";
import { oneLine } from "../lib/kit/visible.ts";
import type { QueryReply } from "../lib/rpc/records.ts";
import { monotonicMs } from "../lib/system/clock.ts";
import {
  agentCommand,
  type Command,
  NEWER_AGENT_ADVICE,
} from "./cli/command.ts";
import {
  booleanFlag,
  durationFlag,
  integerFlag,
  listFlag,
  pairFlag,
  parsePairs,
  textFlag,
} from "./cli/flags.ts";
import { formatFlag } from "./cli/format.ts";
import { AGENT_FLAG_NAMES, SELECTION_FLAG_NAMES } from "./cli/late_flags.ts";
import { queryLimitMs } from "./cli/progress.ts";
import type { Terminal } from "./cli/terminal.ts";
import { untilInterrupted } from "./cli/watch.ts";
import { nodesFromFlag, whereFlag } from "./cli/where.ts";

const RELAY_FACTOR_MAX = 255;
const FILE_FLAGS: readonly string[] = ["file", "nodes-from", "output-dir"];
const NO_RESULTS =
  `-results needs our agent, and not HashiCorp's. No query was sent. ${NEWER_AGENT_ADVICE}`;

/** It must not advise a repeat, because a handler that succeeds without output does not respond. */
const NO_RESPONSE_HINT =
  "No member has responded, but handlers may have run. " +
  "A query with -results shows why, unless this agent is HashiCorp's.\n";

/** Without `-timeout`, the agent chooses the time: this with `-results`, and usually less without. */
const TIMEOUT_MS_ASSUMED = 60_000;
const AGENT_HANGS =
  "The agent has stopped answering, and the time is up. Handlers may have run.\n";

export const command: Command = agentCommand({
  help: `query [options] name payload
    Asks all members of the cluster, or some of them, a question that their
    event handlers answer, such as their load. Shows who received the query
    and what they answered. Ends when the time is up, or as soon as no more
    answers can come. An answer may have about 950 bytes, and a handler that
    fails or prints nothing sends none.

    For scripts, use -results: it reports how the handlers ended on each
    member, takes 64 KiB of output from each, and exits with 1 unless all have
    succeeded, or with 3 if it has skipped a member that has just left. All
    members run at the same time; 'serf rollout' goes in waves.
    $ serf query load
    $ serf query -results -where role=web restart`,
  waitsForStart: true,
  flags: {
    "where": whereFlag(),
    "node": listFlag(`node <name>
      Only this member may answer. May be given several times
      to name several members.`),
    "nodes-from": nodesFromFlag(),
    "tag": pairFlag(`tag <key>=<regexp>
      Only members whose tag <key> contains a match: role=web
      also selects webhook. May be given for several tags.`),
    "timeout": durationFlag(
      `timeout=15s
      How long to wait for answers. Without it, the agent
      chooses a time that suits the size of the cluster. With
      -results and no -timeout, the command waits a minute
      for handlers that are still running.`,
      0,
      -Infinity,
    ),
    "results": booleanFlag(`
      Show one result for each member that is asked: ok,
      failed, no-handler, not-started, timeout, incomplete,
      no-answer or unknown.`),
    "group": booleanFlag(`
      With -results, show equal results once, and the members
      that differ last.`),
    "file": textFlag(`file=FILE
      With -results, send this file as the payload, up to
      64 KiB. '-' is standard input.`),
    "output-dir": textFlag(`output-dir=DIR
      With -results, write the output of each member to a
      file of its name in this directory.`),
    "no-ack": booleanFlag("Do not ask members to acknowledge the query."),
    "relay-factor": integerFlag(`relay-factor=0
      Through how many other members each answer is sent as
      well, 0 to 255. Helps where packets get lost.`),
    "format": formatFlag(`
      Either 'text', shown as answers arrive, or 'json', shown
      at the end.`),
  },
  checksFormatLate: true,
  takesArguments: true,
  takesPayload: true,
  refusesLate: [...AGENT_FLAG_NAMES, ...SELECTION_FLAG_NAMES, "results"],
  refusesAllLate: (values) => values.results,
  refusesLateHelp: (values) => values.results,

  async run(call) {
    const { terminal, values } = call;
    if (values.results) call.errorFields = { sent: false };
    const {
      filtersOf,
      listsNames,
      printNoMatchReason,
      readNamedTargets,
      readTargets,
      warnOfUnknownTargets,
    } = await import(
      "./query/targets.ts"
    );
    // Mistakes are reported even without an agent, unless the members decide what the flags mean.
    const checked = listsNames(values)
      ? undefined
      : await readTargets(values, terminal);
    const relayFactor = values["relay-factor"];
    if (relayFactor < 0 || relayFactor > RELAY_FACTOR_MAX) {
      return call.fail(
        `Relay factor must be between 0 and ${RELAY_FACTOR_MAX}`,
      );
    }
    if (values.node.some((node) => node.includes(","))) {
      terminal.err("For several members, repeat -node.\n");
    }
    const [name, argument] = call.positionals;
    if (name === undefined) {
      return call.failUsage("A query name must be specified.");
    }
    if (call.positionals.length > 2) {
      return call.failUsage(
        "Too many command line arguments. Only a name and payload must be specified.",
      );
    }
    const acks = !values["no-ack"];
    if (values.results && !acks) {
      return call.fail("Error: -results needs the acks that -no-ack turns off");
    }
    if (values.group && (!values.results || values.format === "json")) {
      return call.fail("Error: -group is for the text that -results prints");
    }
    const { file, "output-dir": outputDir } = values;
    const { payload = argument, lines } =
      call.given.some((flag) => FILE_FLAGS.includes(flag))
        ? await (await import("./query/files.ts")).openFiles(call)
        : {};
    const overdueMs = monotonicMs() + (values.timeout || TIMEOUT_MS_ASSUMED);
    let hasGivenUp = false;
    // The agent ends the query, so a hanging agent would keep us waiting for ever.
    const onMissedKeepAlive = (client: RpcClient): void => {
      if (monotonicMs() < overdueMs) return;
      hasGivenUp = true;
      terminal.err(AGENT_HANGS);
      client.close();
    };
    return await call.withClient("Error sending query", async (client) => {
      if (values.format !== "json" && values.format !== "text") {
        terminal.out(`Invalid format: ${values.format}\n`);
        terminal.err("    -format takes text or json\n");
        return 1;
      }
      const wanted = checked ??
        await readNamedTargets(values, lines, client, terminal);
      if (values.tag.length > 0) {
        const { notePartialMatches } = await import(
          "./query/partial_matches.ts"
        );
        const tags = parsePairs(values.tag);
        await notePartialMatches(call, client, wanted.nodes ?? [], tags);
      }
      const targets = await filtersOf(wanted, client, terminal);
      const explain = () => printNoMatchReason(wanted, client, terminal);
      const timeoutMs = values.timeout;
      const options = withFilters({ payload, relayFactor, timeoutMs }, targets);
      if (values.results) {
        const { runResultsQuery } = await import(
          "./query/results.ts"
        );
        const text = values.group ? "groups" : "rows";
        const layout = values.format === "json" ? "json" : text;
        return await runResultsQuery(
          call,
          client,
          name,
          withInternal(options, { isFile: file !== "" }),
          { layout, outputDir },
          async (count, isAlone) => {
            if (count === 0) await explain();
            if (isAlone) warnOfUnknownTargets(wanted, terminal);
          },
        );
      }
      if (await matchesNoMember(targets, client)) {
        await explain();
        return call.fail("No member matches, so none was asked");
      }
      const answers = new ReplyPrinter(terminal, values.format === "json");
      const ask = async () => {
        const replies = await client.query(name, { ...options, acks });
        answers.printText(`Query '${name}' dispatched\n`);
        for await (const reply of replies) answers.add(reply);
      };
      const limitMs = values.timeout || (() => queryLimitMs(client));
      const end = await call.countDown(
        { what: "Waiting for answers", limitMs },
        () => untilInterrupted(terminal, ask),
      );
      if (end === "interrupted") return 1;
      answers.end(acks);
      if (hasGivenUp) return 1;
      const isExplained = answers.isEmpty && await explain();
      const isForPerson = terminal.isTerminal && values.format === "text";
      if (isForPerson && !answers.hasResponses && !isExplained) {
        terminal.err(NO_RESPONSE_HINT);
      }
      return 0;
    }, {
      needs: outputDir ? ["read", "write"] : [],
      unsupportedText: NO_RESULTS,
      onMissedKeepAlive,
    });
  },
});

/** Whether the name and status filters match no member. An ordinary query would not report that. */
async function matchesNoMember(
  { nodes, statuses }: QueryFilters,
  client: RpcClient,
): Promise<boolean> {
  if (nodes?.length === 0) return true;
  if (statuses === undefined) return false;
  const named = nodes && new Set(nodes);
  return !(await client.members()).some(({ name, status }) =>
    statuses.includes(status) && named?.has(name) !== false
  );
}

const LINE_END = 0x0a;

/** Shows acks and responses as they arrive, with totals, or as one document at the end. */
export class ReplyPrinter {
  readonly #acks: string[] = [];
  readonly #answers = new Map<string, string>();
  #count = 0;

  constructor(
    private readonly terminal: Pick<
      Terminal,
      "isTerminal" | "out" | "outBytes"
    >,
    private readonly isJson: boolean,
  ) {}

  /** Whether no member has replied. */
  get isEmpty(): boolean {
    return this.#acks.length === 0 && this.#count === 0;
  }

  get hasResponses(): boolean {
    return this.#count > 0;
  }

  /** Prints a string, unless the format is JSON. */
  printText(text: string): void {
    if (!this.isJson) this.terminal.out(text);
  }

  add(reply: QueryReply): void {
    const from = oneLine(reply.from);
    if (reply.kind === "ack") {
      this.#acks.push(reply.from);
      return this.printText(`Ack from '${from}'\n`);
    }
    const { payload } = reply;
    const text = utf8Text(payload);
    this.#answers.set(reply.from, text);
    this.#count++;
    if (this.isJson) return;
    this.printText(`Response from '${from}': `);
    // Indent further lines, so that they cannot be mistaken for another
    // member's response.
    if (this.terminal.isTerminal) {
      this.printText(text.replace(/\n$/, "").replaceAll("\n", "\n    "));
    } else {
      // A handler may answer with any bytes, and a program may read them here.
      const isLine = payload.at(-1) === LINE_END;
      this.terminal.outBytes(isLine ? payload.subarray(0, -1) : payload);
    }
    this.printText("\n");
  }

  /**
   * Prints the totals, or the JSON document.
   *
   * @param hasAcks whether the query requested acks
   */
  end(hasAcks: boolean): void {
    if (hasAcks) this.printText(`Total Acks: ${this.#acks.length}\n`);
    this.printText(`Total Responses: ${this.#count}\n`);
    if (!this.isJson) return;
    const document = {
      // Go encodes a nil slice as null.
      Acks: this.#acks.length > 0 ? this.#acks : null,
      Responses: this.#answers,
    };
    this.terminal.out(`${renderJson(document)}\n`);
  }
}
