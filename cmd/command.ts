/**
 * What a subcommand is, and what those that talk to an agent share: flags, the call, and
 * the ways to answer.
 *
 * A command is a file in this folder that exports `command`, or a function that makes
 * one from the table of all commands. It prints only through the `Terminal` that it is
 * given, so that tests can read the output.
 */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import { ignoredAdvice, oddArguments, wordAdvice } from "./advice.ts";
import {
  FlagError,
  type FlagTable,
  type FlagValues,
  type ParsedFlags,
  parseFlags,
} from "./flags.ts";
import {
  ADVICE,
  checkFormat,
  fail,
  formatFlag,
  print,
  type Rendering,
} from "./format.ts";
import {
  agentFlags,
  connect,
  type ConnectionValues,
  explainFailure,
  issuerAdvice,
} from "./connection.ts";
import { type HelpText, renderHelp, usageText } from "./help_text.ts";
import { lateFlagError, withoutSeparator } from "./late_flags.ts";
import { countDown, queryLimitMs, type Wait } from "./progress.ts";
import type { Environment, Permission, Terminal } from "./terminal.ts";

export interface Command {
  /**
   * The content of its help; `undefined` for a command without help.
   *
   * @param args the arguments after the command's name, which may select an action
   */
  help(
    environment: Environment,
    args?: readonly string[],
  ): HelpText | undefined;
  /** @param args the arguments after the command's name @returns the exit code */
  run(args: readonly string[], terminal: Terminal): Promise<number>;
}

export type Commands = ReadonlyMap<string, () => Promise<Command>>;

/**
 * Reads a command's flags.
 *
 * @returns `undefined` after a mistake, which it has explained; the exit code must be 1
 */
export function readFlags<Table extends FlagTable>(
  command: Command,
  table: Table,
  args: readonly string[],
  terminal: Pick<Terminal, "env" | "err" | "out">,
  isAnywhere = false,
): ParsedFlags<Table> | undefined {
  try {
    return parseFlags(table, args, isAnywhere);
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    explainFlagError(command, error, terminal);
    return undefined;
  }
}

function explainFlagError(
  command: Command,
  { message, remedy }: FlagError,
  terminal: Pick<Terminal, "env" | "err" | "out">,
): void {
  const help = command.help(terminal);
  if (message !== "") {
    terminal.err(`${message}\n${remedy && `    ${remedy}\n`}`);
  }
  terminal.out(message === "" ? `${renderHelp(help)}\n` : usageText(help));
}

/**
 * Reports a mistake that is not in the flags, with the usage. As JSON, only the complaint.
 */
export function failUsage(
  command: Command,
  complaint: string,
  terminal: Terminal,
  format?: string,
): number {
  if (format === "json") return fail(format, complaint, terminal);
  terminal.out(`${complaint}\n\n${usageText(command.help(terminal))}`);
  return 1;
}

/** See `RpcClient.connect`. */
const CONNECT_MS_MAX = 10_000;

export interface AgentCommand<Table extends FlagTable> extends HelpText {
  readonly flags?: Table;
  /**
   * Whether `run` checks `-format`. Commands that have this flag in the original report
   * an unreachable agent first. The others check it before they do anything.
   */
  readonly checksFormatLate?: boolean;
  readonly takesArguments?: boolean;
  /** Whether flags may also follow them. The original's commands refuse that. */
  readonly takesFlagsAnywhere?: boolean;
  /**
   * The flags that are refused after an argument; others get a warning there. A command that
   * sends or changes something names those that choose its targets, or takes flags anywhere.
   */
  readonly refusesLate?: readonly string[];
  /** Whether every argument that looks like a flag is refused, also a misspelled one. */
  refusesAllLate?(values: FlagValues<Table>): boolean;
  /**
   * Whether a local agent may just be starting, as in a script that starts it and gives it an
   * order. Other commands fail at once if there is none: scripts ask with them whether it runs.
   */
  readonly waitsForStart?: boolean;
  /** Whether it does its work alone, so that no flags say where an agent is. */
  readonly needsNoAgent?: boolean;
  /** What a person who gives arguments that are ignored probably wants; a sentence. */
  readonly advice?: string;
  /** The exit code after a mistake in the flags; 1 by default. */
  failureCode?(args: readonly string[]): number;
  run(call: AgentCall<Table>): Promise<number>;
}

interface CommonValues extends ConnectionValues {
  readonly "format": string;
}

export function agentCommand<Table extends FlagTable>(
  parts: AgentCommand<Table>,
): Command {
  const flagsFor = (environment: Environment) => ({
    ...parts.flags,
    "format": parts.flags?.["format"] ?? formatFlag(),
    ...(parts.needsNoAgent ? {} : agentFlags(environment)),
  });
  const command: Command = {
    help: (environment) => ({ ...parts, flags: flagsFor(environment) }),

    async run(args, terminal) {
      const table = flagsFor(terminal);
      const isAnywhere = parts.takesFlagsAnywhere;
      const flags = readFlags(command, table, args, terminal, isAnywhere);
      const failed = parts.failureCode?.(args) ?? 1;
      if (flags === undefined) return failed;
      const { refusesLate = [], takesArguments = false } = parts;
      const values = flags.values as FlagValues<Table> & CommonValues;
      const isRefused = (name: string): boolean =>
        refusesLate.includes(name) || parts.refusesAllLate?.(values) === true;
      const late = lateFlagError(isRefused, args, flags, takesArguments);
      if (late !== undefined) {
        explainFlagError(command, late, terminal);
        return failed;
      }
      const advice = [
        ...takesArguments || isAnywhere
          ? oddArguments(table, args, flags)
          : ignoredAdvice(table, args, flags, parts.advice),
        ...wordAdvice(table, args, flags.given),
      ];
      for (const sentence of advice) terminal.err(`${sentence}.\n`);
      if (!parts.checksFormatLate && !checkFormat(values.format, terminal)) {
        return failed;
      }
      const own = parts.flags ?? {};
      const ownGiven = flags.given.map(({ name }) => name)
        .filter((name) => name !== "format" && Object.hasOwn(own, name));
      const call = new AgentCall<Table>(
        command,
        terminal,
        values,
        takesArguments ? withoutSeparator(args, flags) : flags.positionals,
        ownGiven,
        parts.waitsForStart,
      );
      try {
        return await parts.run(call);
      } catch (error) {
        if (!(error instanceof FlagError)) throw error;
        call.fail(`Error: ${error.message}`);
        if (values.format !== "json") terminal.err(`${error.remedy}\n`);
        return failed;
      }
    },
  };
  return command;
}

export interface ClientOptions {
  /** The permissions that it needs, besides the connection. */
  readonly needs?: readonly Permission[];
  /** What a person is told who waits for it. */
  readonly wait?: Wait;
  /** Follows the reason if the agent does not know a request. */
  readonly lackText?: string;
  /** Answers, if there is no connection. By default this is a failure. */
  doWithout?(reason: string): number;
}

/** One call of such a command. The ways to answer return the exit code. */
export class AgentCall<Table extends FlagTable = FlagTable> {
  constructor(
    private readonly command: Command,
    readonly terminal: Terminal,
    readonly values: FlagValues<Table> & CommonValues,
    readonly positionals: readonly string[],
    /** The command's own flags that were given, by name, without -format. */
    readonly given: readonly string[],
    private readonly waitsForStart = false,
  ) {}

  print(result: Rendering): number {
    return print(this.values.format, this.terminal, result);
  }

  /**
   * Prints a result that may end with a failure. The text tells of it; programs that read
   * the JSON also find it on standard error.
   */
  conclude(result: Rendering, failure: string | undefined): number {
    this.print(result);
    if (failure === undefined) return 0;
    if (this.values.format === "json") this.terminal.err(`${failure}\n`);
    return 1;
  }

  /** Says how it goes. Programs that read JSON get only the result. */
  tell(text: string): void {
    if (this.values.format === "text") this.terminal.out(text);
  }

  fail(text: string, advice: readonly string[] = []): number {
    return fail(this.values.format, text, this.terminal, advice);
  }

  /** Reports an error of this program. Only such messages may have lines of advice. */
  failHere(complaint: string, { message }: Error): number {
    const [reason, ...advice] = message.split(ADVICE);
    return this.fail(`${complaint}: ${reason}`, advice);
  }

  /**
   * Prints the help for a command line that asks for nothing, or the usage if it has words
   * that were ignored.
   */
  showHelp(): number {
    const help = this.command.help(this.terminal);
    const isEmpty = this.positionals.length === 0;
    this.terminal.out(isEmpty ? `${renderHelp(help)}\n` : usageText(help));
    return 1;
  }

  failUsage(complaint: string): number {
    const { format } = this.values;
    return failUsage(this.command, complaint, this.terminal, format);
  }

  flagsBeside(used: readonly string[]): readonly string[] {
    return this.given.filter((name) => !used.includes(name));
  }

  countDown<Result>(
    wait: Wait,
    work: () => Promise<Result>,
  ): Promise<Result> {
    return this.values.format === "text"
      ? countDown(this.terminal, wait, work)
      : work();
  }

  /**
   * Does some work that takes as long as some queries to all members, one after the other,
   * and pauses between them.
   */
  askMembers<Result>(
    client: RpcClient,
    work: () => Promise<Result>,
    { what = "Asking all members", queries = 1, pausesMs = 0 } = {},
  ): Promise<Result> {
    const limitMs = async () => pausesMs + queries * await queryLimitMs(client);
    return this.countDown({ what, limitMs }, work);
  }

  /**
   * Connects to the agent, calls `work`, and closes the connection.
   *
   * @param complaint precedes the reason in the message when `work` fails
   */
  async withClient(
    complaint: string,
    work: (client: RpcClient) => Promise<number>,
    options: ClientOptions = {},
  ): Promise<number> {
    const {
      needs = [],
      wait,
      doWithout,
      lackText =
        "HashiCorp's agents and earlier releases lack it. Choose another agent with -rpc-addr",
    } = options;
    const { values, terminal } = this;
    let client: RpcClient;
    try {
      client = await this.countDown(
        {
          what: `Connecting to ${values["rpc-addr"]}`,
          limitMs: CONNECT_MS_MAX,
        },
        () => connect(values, this.waitsForStart),
      );
    } catch (error) {
      const { name, message: reason } = error as Error;
      if (doWithout !== undefined) return doWithout(reason);
      const complaint = "Error connecting to Serf agent";
      if (name === "PemError") return this.failHere(complaint, error as Error);
      const advice = issuerAdvice(reason, values["rpc-ca"]);
      this.fail(`${complaint}: ${reason}`, advice);
      explainFailure(reason, values, terminal);
      return 1;
    }
    terminal.keepOnly(needs);
    try {
      return wait === undefined
        ? await work(client)
        : await this.countDown(wait, () => work(client));
    } catch (error) {
      if (error instanceof FlagError) throw error;
      const { name, message: reason } = error as Error;
      const more = name === "UnsupportedCommandError" ? `: ${lackText}` : "";
      this.fail(`${complaint}: ${reason}${more}`);
      if (reason === "Authentication required") {
        explainFailure(reason, values, terminal);
      }
      return 1;
    } finally {
      client.close();
    }
  }
}
