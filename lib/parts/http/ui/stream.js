/**
 * Follows the agent's streams. A stream reconnects by itself, with a backoff:
 *
 *     connecting ──answer──▶ live ──end, error, or 25 s of silence──▶ waiting
 *         ▲                                                             │
 *         └──── 1 s to 10 s, or sooner: page visible, new token ◀───────┘
 *
 * Browsers open only six connections to a server, and all tabs share them. So a page follows only
 * one stream, and closes it while it is hidden.
 *
 * It reads Server-Sent Events with `fetch`, because the browser's `EventSource`
 * cannot send a token, and gives up after some errors.
 */

import { ask, failureOf, TOKEN_CHANGE } from "./requests.js";

const BACKOFF_FIRST_MS = 1_000;
const BACKOFF_MAX_MS = 10_000;
/** The agent sends a record at least every 15 s, so longer silence means a dead connection. */
const SILENCE_MAX_MS = 25_000;

const VISIBILITY_CHANGE = "visibilitychange";
/** The abort reason of a connection that was closed because the page is hidden. */
const HIDDEN = "hidden";

/**
 * @typedef {import("./requests.js").Failure} Failure
 *
 * @typedef {object} Message
 * @property {string} event its type
 * @property {string | undefined} id
 * @property {any} data
 */

/**
 * Follows a stream as long as the page is open.
 *
 * @param {string} path
 * @param {(message: Message) => void} onMessage
 * @param {(failure: Failure | undefined) => void} onState `undefined`: connected
 */
export async function follow(path, onMessage, onState) {
  let lastId = "";
  let backoffMs = BACKOFF_FIRST_MS;
  while (true) {
    const ending = new AbortController();
    const { signal } = ending;
    if (document.hidden) await next([VISIBILITY_CHANGE], signal);
    next([VISIBILITY_CHANGE], signal).then(() => ending.abort(HIDDEN));
    /** @type {unknown} */
    let error;
    try {
      const headers = lastId === "" ? {} : { "last-event-id": lastId };
      const messages = await streamOf(path, { headers, signal });
      onState(undefined);
      for await (const message of messages) {
        lastId = message.id ?? lastId;
        onMessage(message);
        backoffMs = BACKOFF_FIRST_MS;
      }
    } catch (reason) {
      error = reason;
    }
    if (signal.reason === HIDDEN) continue;
    ending.abort();
    const failure = failureOf(error);
    // The page drops the events that it may no longer read, so a new token gets them all again.
    if (failure.needsToken) lastId = "";
    onState(failure);
    // The backoff ends early when the page becomes visible or the network returns.
    const wakers = [VISIBILITY_CHANGE, "online", TOKEN_CHANGE];
    await next(wakers, AbortSignal.timeout(backoffMs));
    backoffMs = Math.min(2 * backoffMs, BACKOFF_MAX_MS);
  }
}

/**
 * Opens a stream. Reading it fails after `SILENCE_MAX_MS` without a byte.
 *
 * @param {string} path
 * @param {import("./requests.js").Options} options
 */
export async function streamOf(path, options) {
  const ending = new AbortController();
  options.signal?.addEventListener("abort", () => ending.abort());
  let silence = setTimeout(() => ending.abort(), SILENCE_MAX_MS);
  const { signal } = ending;
  const answer = await ask(path, { ...options, signal, timeoutMs: Infinity });
  return messagesOf(answer, () => {
    clearTimeout(silence);
    silence = setTimeout(() => ending.abort(), SILENCE_MAX_MS);
  });
}

/**
 * Splits a stream into messages.
 *
 * @param {Response} answer
 * @param {() => void} onBytes called whenever something arrives, comments too
 */
export async function* messagesOf({ body }, onBytes = () => {}) {
  const reader = /** @type {ReadableStream<Uint8Array>} */ (body).getReader();
  const decoder = new TextDecoder();
  let text = "";
  while (true) {
    const { done, value } = await reader.read();
    if (done) return;
    onBytes();
    const blocks = (text + decoder.decode(value, { stream: true }))
      .split("\n\n");
    text = blocks.pop() ?? "";
    for (const block of blocks) {
      const message = messageOf(block);
      if (message !== undefined) yield message;
    }
  }
}

/**
 * @param {string} block the lines of a message
 * @returns {Message | undefined}
 */
function messageOf(block) {
  /** @type {Record<string, string>} */
  const fields = {};
  for (const line of block.split("\n")) {
    // Without the flag, the dot would not match U+2028 and U+2029, which JSON may contain.
    const [, name, value] = /^(\w+): ?(.*)$/s.exec(line) ?? [];
    if (name === undefined || value === undefined) continue;
    const before = fields[name];
    fields[name] = before === undefined ? value : `${before}\n${value}`;
  }
  const { event = "message", id, data } = fields;
  return data === undefined ? undefined : { event, id, data: JSON.parse(data) };
}

/**
 * Waits for one of these events of the page, or until the signal is aborted.
 *
 * @param {readonly string[]} types
 * @param {AbortSignal} signal
 */
function next(types, signal) {
  return new Promise((resolve) => {
    signal.addEventListener("abort", resolve);
    for (const type of types) {
      globalThis.addEventListener(type, resolve, { capture: true, signal });
    }
  });
}
