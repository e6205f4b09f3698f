/** Seeds from a list of addresses: a file, the output of a command, or a page of a web server. */

import { concatBytes } from "../../../kit/bytes.ts";
import { savedText } from "../../../kit/saved_text.ts";
import { readSaved } from "../../../net/disk/read_saved.ts";
import { failureText, Program, shellLine } from "../../../net/program.ts";
import { parseAddressList } from "./address_list.ts";
import type { AskOptions } from "./spec.ts";

/** Longest answer of a provider, bytes. */
export const ANSWER_BYTES_MAX = 8_388_608;

export async function askFile(
  { path }: { readonly path: string },
  { warn }: Pick<AskOptions, "warn">,
): Promise<string[]> {
  const options = { bytesMax: ANSWER_BYTES_MAX, mayBePipe: true };
  return parseAddressList(await readSaved(path, options), warn);
}

/**
 * Runs a command line in a shell. Its standard output counts if it ends with 0.
 *
 * It has its own process group, which is killed when the time is over.
 */
export async function askCommand(
  { command }: { readonly command: string },
  { signal, warn }: AskOptions,
): Promise<string[]> {
  signal.throwIfAborted();
  const program = new Program(shellLine(command), {
    stdin: "null",
    // For the log of the agent, or the terminal of `serf join`.
    stderr: "inherit",
    mayBeKilled: true,
  });
  const kill = () => {
    const { killError } = program.kill();
    if (killError === undefined) return;
    program.abandon();
    warn?.(`its process group could not be killed: ${killError}`);
  };
  signal.addEventListener("abort", kill);
  try {
    // The signal closes our end of the pipe, also if the command cannot be killed.
    const text = await limitedText(
      program.stdout.pipeThrough(new TransformStream(), { signal }),
    );
    const end = await program.ended;
    const failure = end.kind === "signaled" ? end.signal : failureText(end);
    if (failure !== undefined) throw new Error(failure);
    return parseAddressList(text, warn);
  } catch (error) {
    if (!signal.aborted) kill();
    throw error;
  } finally {
    signal.removeEventListener("abort", kill);
  }
}

export async function askWeb(
  { url }: { readonly url: string },
  { signal, warn }: AskOptions,
): Promise<string[]> {
  return parseAddressList(await fetchText(url, { signal }), warn);
}

/**
 * @param reasonIn finds the reason in the body of a refusal, and may throw if there is none.
 * Without it the body is not read: the page of any web server is not fit for our log
 * @throws {Error} unless the server answers with 200
 */
export async function fetchText(
  url: string,
  options: RequestInit & { readonly client?: Deno.HttpClient },
  reasonIn?: (body: string) => string,
): Promise<string> {
  let response: Response;
  try {
    response = await fetch(url, options);
  } catch (error) {
    throw new Error(rootOf(error), { cause: error });
  }
  if (response.status === 200) return await limitedText(response.body);
  const status = `HTTP status ${response.status}`;
  if (reasonIn === undefined) {
    await response.body?.cancel();
    throw new Error(status);
  }
  const reason = await limitedText(response.body).then(reasonIn)
    .catch(() => "");
  throw new Error(reason === "" ? status : `${status}: ${reason}`);
}

/** The innermost reason: "Connection refused" rather than "error sending request". */
function rootOf(error: unknown): string {
  const { cause, message } = error as Error;
  if (cause instanceof Error) return rootOf(cause);
  // A redirection to an invalid URL quotes both.
  return message.replace(/:? '\w+:\/\/.*$/s, "")
    .replace(/^.*: (?=[^:]+$)/s, "");
}

/**
 * Reads a stream whose end may never come.
 *
 * @throws {RangeError} if it is longer than `ANSWER_BYTES_MAX`
 * @throws {TextMistake} if it is no text
 */
async function limitedText(
  stream: ReadableStream<Uint8Array> | null,
): Promise<string> {
  const parts: Uint8Array[] = [];
  let length = 0;
  for await (const part of stream ?? []) {
    parts.push(part);
    length += part.length;
    // Leaving the loop also cancels the stream.
    if (length > ANSWER_BYTES_MAX) {
      throw new RangeError(`it is longer than ${ANSWER_BYTES_MAX} bytes`);
    }
  }
  return savedText(concatBytes(parts));
}
