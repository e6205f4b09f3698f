/** `serf check add` and `remove`, which change the agent's configuration. */

import type { RpcClient } from "../../lib/api/rpc_client.ts";
import type { JsonRead } from "../../lib/kit/json_reader.ts";
import { type JsonValue, renderJson } from "../../lib/kit/json_writer.ts";
import {
  CHECK_KINDS,
  type CheckSpec,
  readCheck,
} from "../../lib/parts/checks/entry.ts";
import type { CheckReport } from "../../lib/parts/checks/report.ts";
import * as requests from "../../lib/parts/checks/requests.ts";
import {
  addEntry,
  CHECK_ENTRY,
  remove,
  writeEntry,
  WRITING,
} from "../cli/entry_file.ts";
import { givenOptions } from "../cli/given_options.ts";
import type { CheckCall } from "./flags.ts";
import { renderingOf } from "./rendering.ts";

export function removeCheck(call: CheckCall, name: string): Promise<number> {
  return remove(call, CHECK_ENTRY, name);
}

export async function addCheck(call: CheckCall, name: string): Promise<number> {
  const { dir } = call.values;
  call.warnOfRepeats(Object.keys(CHECK_KINDS), "Add a separate check for each");
  const entry = entryOf(call, name);
  const spec = readCheck(entry);
  const text = `${renderJson({ checks: [entry] } as JsonValue)}\n`;
  const added = { kind: CHECK_ENTRY, name, text };
  if (dir !== "") {
    const path = await writeEntry(dir, added);
    return call.print({
      text: call.terminal.wrap(
        `Wrote ${path}. The agent uses it after a reload (SIGHUP).\n`,
      ),
      json: { name, file: path },
    });
  }
  return await call.withClient("Error adding", async (client) => {
    // Fail before writing a file if the agent is HashiCorp's, which has no
    // checks.
    await client.call(requests.checks);
    const { path, warnings } = await addEntry(client, added);
    const first = renderingOf(await firstResult(client, spec));
    const next = spec.target.kind === "ttl"
      ? `It waits for the application, which must run this within each ttl: serf check pass ${name}\n`
      : "";
    return call.print({
      text: `Wrote ${path}\n${first.text}${
        call.terminal.wrap(next + warnings)
      }`,
      json: { name, file: path, ...first.json as object },
    });
  }, WRITING);
}

/** Builds the configuration entry of a new check from the flags. */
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

/**
 * Runs a new check once. A ttl check cannot be run, so its current state is
 * returned.
 */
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
