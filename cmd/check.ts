/** `serf check`: the health checks of the services on the agent's machine. */

import type { RpcClient } from "../lib/api/rpc_client.ts";
import {
  CHECK_KINDS,
  type CheckSpec,
  readCheck,
} from "../lib/parts/checks/entry.ts";
import type { CheckReport, Level } from "../lib/parts/checks/report.ts";
import * as requests from "../lib/parts/checks/requests.ts";
import type { JsonRead } from "../lib/kit/json_reader.ts";
import { type JsonValue, renderJson } from "../lib/kit/json_writer.ts";
import { type Action, runByName } from "./actions.ts";
import { type AgentCall, agentCommand, type Command } from "./command.ts";
import { addEntry, remove, writeEntry, WRITING } from "./entry_file.ts";
import { listFlag, textFlag } from "./flags.ts";
import { renderColumns, type Rendering } from "./format.ts";
import { givenOptions } from "./given_options.ts";

const FLAGS = {
  "http": textFlag(`http=URL
    For add: passes if the URL answers with 200 to 299.`),
  "tcp": textFlag(`tcp=HOST:PORT
    For add: passes if the port accepts connections.`),
  "exec": textFlag(`exec=COMMAND
    For add: passes if the command ends with exit status 0,
    warns with 1, and is critical with any other.`),
  "ttl": textFlag(`ttl=DURATION
    For add: passes while the application reports so in time.`),
  "set": listFlag(`set=KEY=VALUE
    For add: another option, such as interval=5s, timeout=2s,
    rise=2, fall=3 or service=admin. May be given several
    times.`),
  "dir": textFlag(`dir=FOLDER
    For add and remove: the agent's -config-dir, if no agent
    runs.`),
};

/** The exit code without a result: no agent, no such check, or none that has one. */
const UNKNOWN = 3;

type CheckCall = AgentCall<typeof FLAGS>;

const ACTIONS: Readonly<Record<string, Action<typeof FLAGS>>> = {
  list: { run: listChecks },
  run: { words: [0, 1], refusalCode: UNKNOWN, run: runChecks },
  pass: { words: [1, 2], mayBeEmpty: true, run: reporting("passing") },
  warn: { words: [1, 2], mayBeEmpty: true, run: reporting("warning") },
  fail: { words: [1, 2], mayBeEmpty: true, run: reporting("critical") },
  add: {
    words: [1, 1],
    mayBeEmpty: true,
    flags: ["http", "tcp", "exec", "ttl", "set", "dir"],
    run: add,
  },
  remove: {
    words: [1, 1],
    mayBeEmpty: true,
    flags: ["dir"],
    run: (call, name = "") =>
      remove(call, { setting: "checks", word: "check" }, name),
  },
};

export const command: Command = agentCommand({
  help: `check ${Object.keys(ACTIONS).join("|")} [name] [options]
    Shows, runs and adds health checks of the services on this machine.
    While one fails, load balancers and others that follow the cluster give
    this member no work.

      list                    how each is, since when, and its last output
      run [NAME]              runs one or all now; exit code 0 if they pass,
                              1 after a warning, 2 if one is critical, 3 if
                              there is no result
      pass|warn|fail NAME [TEXT]
                              reports for an application, if its check has a
                              ttl
      add NAME                writes a file into the agent's configuration,
                              so that the check stays, and reloads the agent
      remove NAME             the opposite
    $ serf check add web -http=http://127.0.0.1:8080/health
    $ serf check run web`,
  flags: FLAGS,
  takesFlagsAnywhere: true,

  failureCode: (args) =>
    args.find((arg) => Object.hasOwn(ACTIONS, arg)) === "run" ? UNKNOWN : 1,

  run: runByName("check", ACTIONS),
});

async function listChecks(call: CheckCall): Promise<number> {
  return await call.withClient("Error asking for checks", async (client) => {
    const rows = await client.call(requests.checks);
    return call.print(renderingOf(rows));
  });
}

/** Exit codes by the result, as plug-ins of Nagios have them. */
const CODES: Readonly<Record<Level, number>> = {
  passing: 0,
  warning: 1,
  critical: 2,
};

async function runChecks(call: CheckCall, name = ""): Promise<number> {
  let code = UNKNOWN;
  await call.withClient("Error running", async (client) => {
    const rows = await client.call(requests.runChecks, { name });
    const results = rows.flatMap(({ level }) => level ? [CODES[level]] : []);
    // An application that has not reported yet is no reason for an alarm.
    if (results.length > 0) code = Math.max(...results);
    return call.print(renderingOf(rows.map(resultOf)));
  });
  return code;
}

/** The result of one run, which alone may not change the state. */
function resultOf({ level, ...row }: CheckReport): CheckReport {
  return { ...row, state: level ?? row.state, since: row.checked ?? row.since };
}

function reporting(state: Level): Action<typeof FLAGS>["run"] {
  return (call, name = "", output = "") =>
    call.withClient("Error reporting", async (client) => {
      await client.call(requests.reportCheck, { name, state, output });
      return call.print({
        text: `${name} is ${state}\n`,
        json: { name, state },
      });
    });
}

async function add(call: CheckCall, name = ""): Promise<number> {
  const { dir } = call.values;
  const entry = entryOf(call, name);
  const spec = readCheck(entry);
  const text = `${renderJson({ checks: [entry] } as JsonValue)}\n`;
  const file = `check-${name}.json`;
  if (dir !== "") {
    const path = await writeEntry(dir, file, text);
    return call.print({
      text: `Wrote ${path}. The agent uses it after a reload (SIGHUP).\n`,
      json: { name, file: path },
    });
  }
  return await call.withClient("Error adding", async (client) => {
    // HashiCorp's agents have no checks, and say so here.
    await client.call(requests.checks);
    const { path, trouble } = await addEntry(client, file, text);
    const first = renderingOf(await firstResult(client, spec));
    return call.print({
      text: `Wrote ${path}\n${first.text}${trouble}`,
      json: { name, file: path, ...first.json as object },
    });
  }, WRITING);
}

function entryOf({ values }: CheckCall, name: string): Map<string, JsonRead> {
  const entry = new Map<string, JsonRead>([["name", name]]);
  const kinds = ["http", "tcp", "exec", "ttl"] as const;
  for (const kind of kinds) {
    if (values[kind] === "") continue;
    entry.set(kind, values[kind]);
    const options = givenOptions(values.set, CHECK_KINDS[kind], kind);
    for (const [key, value] of options) entry.set(key, value);
  }
  return entry;
}

async function firstResult(
  client: RpcClient,
  { name, target }: CheckSpec,
): Promise<readonly CheckReport[]> {
  if (target.kind !== "ttl") {
    return await client.call(requests.runChecks, { name });
  }
  const rows = await client.call(requests.checks);
  return rows.filter((row) => row.name === name);
}

/** A line for each check, with the first line of its output. */
function renderingOf(rows: readonly CheckReport[]): Rendering {
  const cells = rows.map((
    { name, service, state, held_until: held, since, output },
  ) => [
    service === undefined ? name : `${name} (${service})`,
    held === undefined ? state : `${state}, held until ${shortTime(held)}`,
    `since ${shortTime(since)}`,
    output.split("\n", 1).join().replace(/\s+/g, " "),
  ]);
  return {
    text: rows.length === 0
      ? "The agent has no checks. `serf check add` configures one.\n"
      : `${renderColumns(cells)}\n`,
    json: { checks: rows as unknown as JsonValue },
  };
}

function shortTime(time: string): string {
  return time.replace(/\.\d+/, "");
}
