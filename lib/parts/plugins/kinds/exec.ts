/**
 * Any program of the user, which gets all members whenever they change.
 *
 * By default the program is started for each change. It reads one line from its standard
 * input and ends, and its exit status tells whether it has succeeded:
 *
 *     {"v":1,"members":[{"name":"web1","addr":"10.0.0.7","status":"alive",...}]}
 *
 * With `stays` it is started once and gets such a line for each change. It answers each
 * with a line:
 *
 *     {"ok":true}
 *     {"ok":false,"error":"the router refuses the tunnel to web1"}
 *
 * If such a program ends or does not answer in time, it is started again and gets the
 * present members.
 */

import { utf8Bytes } from "../../../kit/bytes.ts";
import { formatDuration } from "../../../kit/duration.ts";
import { memberJson } from "../../views/member_json.ts";
import type { ViewMember } from "../../views/member.ts";
import { offerAt, trafficOf } from "../../views/traffic.ts";
import { endProgram, runCommand, startProgram } from "../command.ts";
import { command, duration, flag } from "../../../kit/options.ts";
import { PluginError, type PluginKind, type PluginTools } from "../plugin.ts";

/** Longest line of the program, characters. */
const LINE_MAX = 16_384;
/** Time to end after SIGTERM, ms. */
const END_MS = 2_000;
/** Longest time for an answer, ms: the cycle waits for it. */
const TIMEOUT_MS_MAX = 60_000;

const OPTIONS = {
  command: command("The program"),
  stays: flag(
    "Whether it stays and answers a line of JSON for each change",
    false,
  ),
  timeout: duration(
    "Time after which it is killed, unless it has ended or answered",
    30_000,
  ),
};

export const KIND: PluginKind<typeof OPTIONS> = {
  name: "exec",
  about: "Your own program, which gets all members as JSON when they change",
  options: OPTIONS,
  instructions: () =>
    "The program reads a line of JSON with all members. Exit status 0 tells that it\n" +
    "has succeeded; otherwise it is started again later.",

  open({ command, stays, timeout: timeoutMs }, tools) {
    if (timeoutMs < 1 || timeoutMs > TIMEOUT_MS_MAX) {
      throw new SyntaxError('"timeout" must be at least 1ms and at most 1m');
    }
    const program = stays ? new StayingProgram(command, tools) : undefined;
    /** The last list that the program has accepted. */
    let told: readonly ViewMember[] | undefined;
    return {
      render: lineOf,
      async apply(members) {
        told = undefined;
        const input = lineOf(members);
        if (program !== undefined) await program.tell(input, timeoutMs);
        else await runCommand(command, { input, timeoutMs });
        told = members;
      },
      verify(members) {
        const isSame = told === members && program?.isRunning !== false;
        return Promise.resolve(
          isSame
            ? { is: "same" }
            : { is: "different", text: "The program has ended" },
        );
      },
      ...(program !== undefined && {
        // A program that ends soon after each start is not started more often.
        applyEveryMs: 1_000,
        close: () => program.end(),
      }),
    };
  },
};

/** What the program gets, and what previews show. */
function lineOf(members: readonly ViewMember[]): string {
  const list = trafficOf(members, offerAt("")).map(({ member, state }) => ({
    ...memberJson(member),
    gets_work: state === "active",
  }));
  return `${JSON.stringify({ v: 1, members: list })}\n`;
}

interface Running {
  readonly child: Deno.ChildProcess;
  readonly stdin: WritableStreamDefaultWriter<Uint8Array>;
  readonly answers: AsyncIterator<string>;
}

/**
 * A program that stays:
 *
 *     (not running) ──tell──▶ started ──line──▶ waiting ──{"ok":true}──▶ idle ──tell──▶ ...
 *           ▲                                      │                       │
 *           └── it ended, was too slow, or wrote something else ───────────┘
 */
class StayingProgram {
  readonly #command: readonly string[];
  readonly #tools: PluginTools;
  #running: Running | undefined;

  /** @param tools are woken when it ends without being asked to */
  constructor(command: readonly string[], tools: PluginTools) {
    this.#command = command;
    this.#tools = tools;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /**
   * Sends a line and waits for the answer. Starts the program if necessary. Calls must
   * not overlap.
   *
   * @throws {PluginError} if it refuses, ends, or does not answer in time
   */
  async tell(line: string, timeoutMs: number): Promise<void> {
    const running = this.#running ??= this.#start();
    const { promise: isLate, reject } = Promise.withResolvers<never>();
    const late = `No answer within ${formatDuration(timeoutMs)}`;
    const timer = setTimeout(() => reject(new PluginError(late)), timeoutMs);
    let refusal: string | undefined;
    try {
      refusal = await Promise.race([ask(running, line), isLate]);
    } catch (error) {
      // It may answer this line later, so the next one needs a new program.
      await this.end();
      throw error;
    } finally {
      clearTimeout(timer);
    }
    if (refusal !== undefined) throw new PluginError(refusal);
  }

  async end(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    if (running === undefined) return;
    const { child } = running;
    endProgram(child);
    const timer = setTimeout(() => endProgram(child, "SIGKILL"), END_MS);
    await child.status;
    clearTimeout(timer);
  }

  #start(): Running {
    const { log, wake } = this.#tools;
    const child = startProgram(this.#command);
    const running: Running = {
      child,
      stdin: child.stdin.getWriter(),
      answers: linesOf(child.stdout),
    };
    child.status.then(() => {
      running.stdin.abort().catch(() => {});
      if (this.#running !== running) return;
      this.#running = undefined;
      wake();
    });
    (async () => {
      for await (const line of linesOf(child.stderr)) log("INFO", line);
    })();
    return running;
  }
}

/** @returns why it refuses; `undefined` if it does not */
async function ask(
  { child, stdin, answers }: Running,
  line: string,
): Promise<string | undefined> {
  // Not awaited: it may end without reading everything. Then there is no answer.
  stdin.write(utf8Bytes(line)).catch(() => {});
  const { value, done } = await answers.next();
  if (!done) return readAnswer(value);
  const { code } = await child.status;
  throw new PluginError(`It ended with exit status ${code}`);
}

function readAnswer(line: string): string | undefined {
  let answer: { readonly ok?: unknown; readonly error?: unknown } = {};
  try {
    answer = Object(JSON.parse(line));
  } catch {
    // It is no answer.
  }
  if (answer.ok === true) return undefined;
  if ("ok" in answer) return String(answer.error ?? "It refuses");
  throw new PluginError(
    `The answer is not {"ok":true} or {"ok":false,"error":"..."}: ` +
      line.slice(0, 200),
  );
}

/** The lines of an output. One that is too long comes in pieces. */
async function* linesOf(
  stream: ReadableStream<Uint8Array>,
): AsyncGenerator<string> {
  let rest = "";
  for await (const part of stream.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + part).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
    if (rest.length > LINE_MAX) {
      yield rest;
      rest = "";
    }
  }
  if (rest !== "") yield rest;
}
