/**
 * The forms of the inputs in `accepted_inputs.ts` and `refused_inputs.ts`, and how they are tried.
 *
 * In all their texts, DIR stands for a directory with the files of the input.
 */

import assert from "node:assert/strict";
import { type Folder, tempFolder } from "../tools/folder.ts";
import type { Outcome } from "../tools/run.ts";

export type Release =
  | "0.1.0"
  | "0.1.1"
  | "0.1.2"
  | "0.2.0"
  | "0.2.1"
  | "0.2.2"
  | "0.2.3"
  | "0.2.4"
  | "0.2.5"
  | "0.2.6"
  | "0.2.7"
  | "0.2.8"
  | "0.2.9"
  | "0.2.10"
  | "0.2.11";

export interface Input {
  readonly what: string;
  /** The latest release that has treated it this way. `prove_inputs.ts` shows that it has. */
  readonly release: Release;
  /** Texts, or values that are written as JSON, by their paths. */
  readonly files?: Readonly<Record<string, unknown>>;
  /** The arguments of `serf`. Commands other than `agent` talk to an agent named n1. */
  readonly args: readonly string[];
  /** If it is set, n1 has this `query_size_limit`, and has joined a second agent, n2. */
  readonly queryBytesMax?: number;
  /** What the release and today's program both print. */
  readonly prints?: readonly RegExp[];
  /** Today's warning. If it is absent, there is none. */
  readonly warns?: RegExp;
}

/** A template in the default format, with what it gives for `MEMBERS`. */
export interface TemplateInput {
  readonly release: Release;
  readonly text: string;
  readonly gives: string;
  readonly warns?: RegExp;
}

/** As `serf members -format=json` prints them. */
export const MEMBERS: string = JSON.stringify({
  members: [1, 2].map((number) => ({
    name: `web${number}`,
    addr: `10.0.0.${number}:7946`,
    port: 7946,
    tags: { role: "web", port: "8080" },
    status: "alive",
    protocol: { max: 5, min: 2, version: 5 },
  })),
});

export const KEY = "cg8StVXbQJ0gPvMd9o7yrg==";

/** The arguments and files of an agent with a `-config-dir`. */
export function configDir(
  files: Readonly<Record<string, unknown>>,
  ...flags: readonly string[]
): Pick<Input, "files" | "args"> {
  return { files, args: ["agent", "-check", "-config-dir=DIR", ...flags] };
}

/** A query that a raised `query_size_limit` allows, but that is longer than a gossip packet. */
export function longQuery(
  ...flags: readonly string[]
): Pick<Input, "args" | "queryBytesMax"> {
  const args = ["query", ...flags, "load", "x".repeat(2_000)];
  return { args, queryBytesMax: 4_096 };
}

export function needsAgent({ args: [command] }: Input): boolean {
  return command !== "agent";
}

/** Writes the files of an input, and runs its command with `serf`. */
export async function tryInput(
  { files = {}, args }: Pick<Input, "files" | "args">,
  serf: (args: readonly string[], folder: Folder) => Promise<Outcome>,
): Promise<{ readonly code: number; readonly output: string }> {
  using folder = tempFolder();
  const inFolder = (text: string) => text.replaceAll("DIR", folder.path);
  for (const [name, value] of Object.entries(files)) {
    const text = typeof value === "string" ? value : JSON.stringify(value);
    const path = folder.write(name, inFolder(text));
    if (Deno.build.os !== "windows") Deno.chmodSync(path, 0o600);
  }
  const { code, stdout, stderr } = await serf(args.map(inFolder), folder);
  return { code, output: (stdout + stderr).replaceAll(folder.path, "DIR") };
}

export function assertOutcome(
  { prints = [] }: Input,
  { code, output }: { readonly code: number; readonly output: string },
  expectedCode: number,
): void {
  assert.equal(code, expectedCode, output);
  for (const pattern of prints) assert.match(output, pattern);
}
