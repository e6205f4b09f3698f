/** Runs commands of the two programs, ours and HashiCorp's. */

import "../interrupts.ts";
import { SerfProcess } from "../process.ts";
import { ROOT } from "../run.ts";
import type { Kind } from "../serf.ts";

export type { Kind };

export const KINDS: readonly Kind[] = ["ours", "hashicorp"];

/** How a process ended. */
export interface Exit {
  /** Exit code; 128 plus the number of the signal that killed it. */
  readonly code: number;
  readonly signal: string | null;
}

/** The result of a program that has ended. */
export interface CliResult extends Exit {
  readonly stdout: string;
  readonly stderr: string;
}

export interface CliOptions {
  /** Variables to set on top of ours. */
  readonly env?: Record<string, string>;
  /** The program is killed and the call fails after this long, milliseconds. */
  readonly timeoutMs?: number;
}

const CLI_TIMEOUT_MS = 90_000;

/**
 * Fails when the program on the PATH is not HashiCorp's, or cannot be run.
 * Tests begin with this; where there is no such program they are not begun.
 */
export async function requireHashicorp(): Promise<void> {
  const result = await runCli("hashicorp", ["version"]);
  if (!result.stdout.includes("Agent Protocol: 5")) {
    throw new Error(`Unexpected answer of 'serf version': ${result.stdout}`);
  }
}

/** Runs a program to its end. */
export async function runCli(
  kind: Kind,
  args: readonly string[],
  options: CliOptions = {},
): Promise<CliResult> {
  const timeoutMs = options.timeoutMs ?? CLI_TIMEOUT_MS;
  const process = new SerfProcess(args, {
    program: kind,
    cwd: ROOT,
    env: options.env ?? {},
  });
  let isLate = false;
  const timer = setTimeout(() => {
    isLate = true;
    process.signal("SIGKILL");
  }, timeoutMs);
  await process.exited;
  const { code, signal } = await process.ended();
  clearTimeout(timer);
  if (isLate) {
    throw new Error(
      `${kind} serf ${
        args.join(" ")
      } did not end within ${timeoutMs} ms; it printed:\n` +
        process.stdout + process.stderr,
    );
  }
  return { code, signal, stdout: process.stdout, stderr: process.stderr };
}
