/**
 * `serf agent`: runs a node of the cluster until it is told to stop.
 *
 * Most of its flags are generated from the table of settings
 * (`config/table.ts`).
 */

import {
  type GivenSources,
  parseTags,
  SettingsSources,
} from "../lib/agent/config/settings.ts";
import {
  DEFAULT_SETTINGS,
  isSecretOrFile,
  type Setting,
  SETTINGS,
  type UnreadSettings,
} from "../lib/agent/config/table.ts";
import { takeLocalConfig } from "../lib/agent/config/local_config.ts";
import { isAccessControl } from "../lib/agent/config/lost_guards.ts";
import { AgentConsole } from "../lib/agent/console.ts";
import type { AgentLog } from "../lib/log/log.ts";
import { LOG_METRICS } from "../lib/log/metrics.ts";
import { runProcess } from "../lib/agent/lifecycle.ts";
import { ConfigError } from "../lib/system/start_error.ts";
import { followLocalTime } from "../lib/agent/time_zone.ts";
import { formatDuration, parseDuration } from "../lib/kit/duration.ts";
import { nearest } from "../lib/kit/nearest.ts";
import type { Metrics } from "../lib/kit/metrics.ts";
import { ignoredPart, suspiciousValueAdvice } from "./cli/advice.ts";
import { agentMessage, checkAgent } from "./agent/check.ts";
import { type Command, failUsage, readFlags } from "./cli/command.ts";
import { debuggerGuardError } from "../lib/platform/debugger_guard.ts";
import {
  booleanFlag,
  durationForm,
  type Flag,
  type FlagTable,
  integerFlag,
  listFlag,
  pairFlag,
  type ParsedFlags,
  textFlag,
} from "./cli/flags.ts";
import { OutputQueue, type OutputWatcher } from "./cli/output_queue.ts";
import { agentNeeds } from "./agent/permissions.ts";
import { settingGroups } from "./agent/setting_groups.ts";
import type { OutputStream } from "./cli/terminal.ts";

/** The flags that are not settings. */
const OTHER_FLAGS = {
  "check": booleanFlag(`
    Validate the configuration, show the effective settings
    and the source of each, and exit. Exits with 1 and lists
    all errors if an agent could not start with them.`),
  "config-dir": listFlag(`config-dir=DIRECTORY
    Directory of configuration files: all of its files
    ending in .json, in the order of their names. May be
    given several times, mixed with -config-file.`),
  "config-file": listFlag(`config-file=FILE
    Configuration file in JSON. Files are read in the order
    of the command line; later ones win over earlier ones,
    flags win over all files, and lists are appended.`),
  "format": textFlag(
    `format=text
    Output of -check: 'text'; 'json' for a configuration
    file with all settings but the secrets; 'report' for a
    JSON document with all findings.`,
    "text",
  ),
  "user": textFlag(`user=NAME
    With -check, as root: check with the permissions of this
    user, under which the agent will run as a service.`),
};

/** Builds the flag of a setting, including its help text. */
function flagOf(setting: Setting): Flag<unknown> {
  const { name, kind, flag = "", effect, help = effect } = setting;
  const value = DEFAULT_SETTINGS[name];
  const shown = /[= ]/.test(flag) || kind === "boolean"
    ? flag
    : `${flag}=${
      kind === "duration" ? formatDuration(value as number) : value
    }`;
  return FLAG_KINDS[kind](`${shown}\n${help}.`);
}

const FLAG_KINDS = {
  boolean: booleanFlag,
  integer: integerFlag,
  // Parsed later, so that errors are reported like those in files.
  duration: textFlag,
  text: textFlag,
  map: pairFlag,
  list: listFlag,
  handlers: listFlag,
  objects: listFlag,
} satisfies Record<Setting["kind"], (help: string) => Flag<unknown>>;

const FLAGS: Readonly<Record<string, Flag<unknown>>> = {
  ...OTHER_FLAGS,
  ...Object.fromEntries(
    SETTINGS.flatMap((setting) =>
      setting.flagName === undefined
        ? []
        : [[setting.flagName, flagOf(setting)]]
    ),
  ),
};

/** All flags in alphabetical order. The type lists only `OTHER_FLAGS`. */
export const AGENT_FLAGS = Object.fromEntries(
  // This runs at every start. Sorting the names is ten times faster than
  // sorting the entries.
  Object.keys(FLAGS).sort().map((name) => [name, FLAGS[name]]),
) as FlagTable as typeof OTHER_FLAGS;

/** The flags that most agents need. The help begins with them. */
const COMMON_FLAGS = [
  ...["node", "bind", "advertise", "retry-join", "tag", "config-dir"],
  ...["event-handler", "keyring-file", "snapshot", "http-addr"],
];

function helpGroups(): Map<string, readonly string[]> {
  return new Map([
    ["Common options", COMMON_FLAGS],
    ["Configuration", ["config-file", "check", "user", "format"]],
    ...[...settingGroups()].map(([title, settings]) =>
      [title, settings.flatMap(({ flagName }) => flagName ?? [])] as const
    ),
  ]);
}

export const command: Command = {
  help: () => ({
    help: `agent [options]
      Starts a Serf agent, which takes part in a cluster as one of its
      members and runs until it is interrupted or told to leave. All other
      commands talk to a running agent. Settings come from files, from JSON
      in the variable SERF_LOCAL_CONFIG, and from flags; the later ones win.
      On SIGHUP the agent reads the files again.
      $ serf agent -node=web1 -retry-join=10.0.0.1
      $ serf agent -config-dir=/etc/serf -check`,
    flags: AGENT_FLAGS,
    groups: helpGroups(),
  }),

  async run(args, terminal) {
    const flags = readFlags(command, AGENT_FLAGS, args, {
      outError: (text) => terminal.outError(`==> ${text}`),
      err: (text) => terminal.err(text),
      env: (name) => terminal.env(name),
    });
    if (flags === undefined) return 1;
    // This comes first, so that no child process inherits the variable.
    const localConfig = takeLocalConfig((name) => terminal.env(name));
    followLocalTime();
    const console = new AgentConsole({
      out: (text) => terminal.out(text),
      err: (text) => terminal.err(text),
      errRows: (text) => terminal.errRows(text),
      wrap: (text, indent) => terminal.wrap(text, indent),
      ...(terminal.isTerminal &&
        { forPerson: (message) => agentMessage(message, terminal) }),
    });
    const sources = {
      ...sourcesOf(args, flags),
      localConfig,
      world: {
        hostname: () => Deno.hostname(),
        say: (message: string) => console.say(message),
      },
    };
    if (flags.values.check) {
      return await checkAgent(sources, terminal, flags.values);
    }
    const checkOnlyFlag = flags.given.find(({ name }) =>
      name === "format" || name === "user"
    );
    if (checkOnlyFlag !== undefined) {
      return failUsage(
        command,
        `==> -${checkOnlyFlag.name} is for -check`,
        terminal,
      );
    }
    return await runProcess({
      sources: new SettingsSources(sources),
      console,
      warnings: debuggerGuardError === undefined ? [] : [
        "Do not send SIGUSR1 to this process: it briefly opens Deno's debugger, " +
        `because the C library cannot prevent it: ${debuggerGuardError}`,
      ],
      env: (name) => terminal.env(name),
      queueOutput: (log, metrics) =>
        terminal.queueOutput((stream, write) =>
          new OutputQueue({ write, watcher: watchOutput(stream, log, metrics) })
        ),
      dropPermissions: (settings, isInit) =>
        terminal.keepOnly(
          agentNeeds(settings, {
            hasConfigFiles: sources.paths.length > 0 ||
              localConfig !== undefined,
            isInit,
          }),
        ),
    });
  },
};

/**
 * Converts the parsed command line into sources of settings: the paths of
 * configuration files, a layer with the valid flags, and errors for the invalid
 * flags.
 */
function sourcesOf(
  args: readonly string[],
  parsed: ParsedFlags<typeof AGENT_FLAGS>,
): Omit<GivenSources, "world"> {
  const { given, values } = parsed;
  const paths = given.filter(({ name }) =>
    name === "config-file" || name === "config-dir"
  ).map(({ text }) => text);
  const texts: Readonly<Record<string, unknown>> = values;
  const flags: Record<string, unknown> = {};
  const flagErrors: ConfigError[] = [];
  const warnings = suspiciousValueAdvice(AGENT_FLAGS, args, given);
  for (const setting of SETTINGS) {
    const { name, kind, flagName } = setting;
    const own = given.filter((flag) => flag.name === flagName);
    if (flagName === undefined) continue;
    if (isSecretOrFile(setting) && own.some(({ text }) => text === "")) {
      warnings.push(
        `-${flagName} is empty and does nothing, perhaps a variable that is not set`,
      );
    }
    // An empty value usually comes from an unset variable, and counts as not
    // given.
    if (own.every(({ text }) => text === "")) continue;
    const value = texts[flagName];
    try {
      flags[name] = kind === "map"
        ? parseTags(value as readonly string[])
        : kind === "duration"
        ? readDuration(flagName, value as string)
        : value;
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      flagErrors.push(
        kind === "map"
          ? new ConfigError(
            `${error.message}\n    did you mean -${flagName} KEY=VALUE?`,
          )
          : error,
      );
    }
  }
  const ignored = ignoredPart(AGENT_FLAGS, args, parsed);
  const unread: UnreadSettings[] = [];
  if (ignored !== undefined) {
    const { position, text, flags: lost, remedy } = ignored;
    const advice = remedy || "only flags belong here";
    const refusalOf = (flag: string) =>
      `Error: ${position} ends the flags, so -${flag} is lost\n    ${advice}`;
    const warning = `Ignoring ${text}: ${advice}`;
    const essential = lost.find(isEssentialFlag);
    const accessControls = lost.flatMap((flag) => {
      const setting = settingOfFlag(flag);
      return setting && isAccessControl(setting.name)
        ? { flag, name: setting.name }
        : [];
    });
    if (essential !== undefined) {
      flagErrors.push(new ConfigError(refusalOf(essential)));
    } else if (accessControls.length === 0) warnings.push(warning);
    else {
      for (const { flag, name } of accessControls) {
        unread.push({ guards: [name], refusal: refusalOf(flag), warning });
      }
    }
  }
  return { paths, flags: { ...flags, warnings, unread }, flagErrors };
}

/**
 * Returns the name of the flag that matches `given` exactly or most closely.
 */
function flagMeantBy(given: string): string | undefined {
  const names = Object.keys(AGENT_FLAGS);
  return names.includes(given) ? given : nearest(given, names);
}

function settingOfFlag(given: string): Setting | undefined {
  const name = flagMeantBy(given);
  return SETTINGS.find(({ flagName }) => name && flagName === name);
}

/**
 * Whether ignoring this flag must prevent the start, regardless of the
 * configuration files. This is true for event handlers and for the flags that
 * are not settings.
 */
function isEssentialFlag(given: string): boolean {
  const setting = settingOfFlag(given);
  // Flags that are not settings either name configuration files or belong to
  // -check.
  return setting === undefined
    ? flagMeantBy(given) !== undefined
    : setting.kind === "handlers";
}

/**
 * Parses the value of a duration flag into milliseconds. An empty string is 0.
 *
 * @throws {ConfigError} if the text is not a duration
 */
function readDuration(flagName: string, text: string): number {
  try {
    return text === "" ? 0 : parseDuration(text);
  } catch (cause) {
    const { message } = cause as Error;
    const advice = `-${flagName} takes ${durationForm(text)}`;
    throw new ConfigError(`Error: ${message}\n    ${advice}`, { cause });
  }
}

/** Returns a watcher that counts and logs the output lines that are dropped. */
function watchOutput(
  stream: OutputStream,
  log: AgentLog,
  metrics: Metrics,
): OutputWatcher {
  const { outputDropped } = metrics.of(LOG_METRICS);
  const warn = (text: string) => log.log("WARN", `agent: ${text}`);
  return {
    onDropped: (lines) => outputDropped.add(lines),
    onGap: (reason) => warn(`Dropping lines of ${stream}: ${reason}`),
    onRecovery: (lines) =>
      warn(`${lines} lines of ${stream} were dropped before this one`),
  };
}
