/**
 * Sends requests to the agent, with the user's token. The token comes from the address that
 * `serf ui` prints, or from a form. The page keeps it only while the agent accepts it, and then goes
 * on without one.
 */

import { adjustClock } from "./clock.js";

/** The token is in session storage, so the browser forgets it when the tab closes. */
const TOKEN_KEY = "serf-token";
/** The window's event after the page has got a new token. */
export const TOKEN_CHANGE = "serf-token-change";
const TIMEOUT_MS = 20_000;

/**
 * @typedef {object} Failure why a request has failed
 * @property {string} text for people
 * @property {boolean} needsToken
 *
 * @typedef {Omit<RequestInit, "headers"> & {
 *   headers?: Record<string, string>, timeoutMs?: number, alsoStatus?: number,
 * }} Options `alsoStatus` is a status whose response is returned, although it is no success
 */

/** Whether the agent has refused a token that the user had no reason to doubt. */
let isTokenLost = false;

/** The agent, or a proxy before it, has answered with an error. The message is for the user. */
export class HttpStatusError extends Error {
  /**
   * @param {number} status
   * @param {any} problem the agent's problem document; empty if a proxy has answered
   */
  constructor(status, problem) {
    super(problem.detail ?? `The agent does not answer (HTTP ${status})`);
    this.status = status;
    this.problem = problem;
  }
}

/**
 * @param {string} path
 * @param {Options} options
 * @returns {Promise<Response>}
 * @throws {HttpStatusError}
 */
export async function ask(path, options = {}) {
  const token = sessionStorage.getItem(TOKEN_KEY) ?? "";
  try {
    return await askOrReadWithout(token, path, options);
  } catch (error) {
    const isRefused = error instanceof HttpStatusError && error.status === 401;
    if (!isRefused || token === "") throw error;
    if (sessionStorage.getItem(TOKEN_KEY) === token) {
      sessionStorage.removeItem(TOKEN_KEY);
      isTokenLost = true;
    }
    return await ask(path, options);
  }
}

/**
 * A token may allow only changes, on an agent that lets everybody read. The page then reads
 * without it.
 *
 * @param {string} token
 * @param {string} path
 * @param {Options} options
 */
async function askOrReadWithout(token, path, options = {}) {
  try {
    return await askWith(token, path, options);
  } catch (error) {
    const lacksScope = error instanceof HttpStatusError && error.status === 403;
    if (!lacksScope || token === "" || options.method === "POST") throw error;
    return await askWith("", path, options).catch(() => Promise.reject(error));
  }
}

/**
 * @param {string} token empty for none
 * @param {string} path
 * @param {Options} options
 */
async function askWith(token, path, options = {}) {
  const { headers, signal, timeoutMs = TIMEOUT_MS, alsoStatus } = options;
  const askedMs = Date.now();
  const answer = await fetch(`../${path}`, {
    ...options,
    cache: "no-store",
    signal: AbortSignal.any([
      ...signal ? [signal] : [],
      ...timeoutMs < Infinity ? [AbortSignal.timeout(timeoutMs)] : [],
    ]),
    headers: {
      ...headers,
      // `Authorization` stays free for the password of a proxy.
      ...(token !== "" && { "x-consul-token": token }),
    },
  });
  adjustClock(answer, askedMs);
  if (answer.ok || answer.status === alsoStatus) return answer;
  const problem = await answer.json().catch(() => ({}));
  throw new HttpStatusError(answer.status, problem);
}

/**
 * The options for one action. A browser repeats a request by itself if a connection is reset, and
 * the agent recognizes the repeat by its key.
 *
 * @param {object} body
 * @param {AbortSignal | null} signal
 * @returns {Options}
 */
export function postOf(body, signal = null) {
  const headers = {
    "content-type": "application/json",
    // `randomUUID` is missing on a page that comes over plain HTTP from another machine.
    "idempotency-key": crypto.getRandomValues(new Uint32Array(4)).join("-"),
  };
  return { method: "POST", headers, body: JSON.stringify(body), signal };
}

/**
 * Replaces the page's token, if the agent knows the new one, and the page can still read.
 *
 * @param {string} token
 * @returns {Promise<string | undefined>} why the token was not accepted
 */
export async function useToken(token) {
  // A header cannot hold other characters.
  if (!/^[!-~]+$/.test(token)) {
    return "A token has no spaces, curly quotes or other special characters";
  }
  try {
    await askOrReadWithout(token, "v1/agent");
  } catch (error) {
    return /** @type {HttpStatusError} */ (error).problem?.detail ??
      failureOf(error).text;
  }
  sessionStorage.setItem(TOKEN_KEY, token);
  isTokenLost = false;
  dispatchEvent(new Event(TOKEN_CHANGE));
  return undefined;
}

/**
 * Takes the token out of an address such as `/ui/#token=TOKEN`, and out of the tab's history.
 *
 * @returns {Promise<string | undefined>} why the token was not accepted
 */
export async function useTokenInAddress() {
  const fields = new URLSearchParams(location.hash.slice(1));
  const token = fields.get("token");
  if (token === null) return undefined;
  fields.delete("token");
  const rest = fields.size === 0 ? location.pathname : `#${fields}`;
  history.replaceState(null, "", rest);
  return await useToken(token);
}

/** Tells the user how to get more rights. Commands are in backticks. */
export function tokenAdvice() {
  return isTokenLost
    ? "Your token was revoked or has expired, or the agent has restarted. " +
      "Run `serf ui` again and open its address, or enter a token."
    : "Open the address that `serf ui` prints, or enter a token.";
}

/**
 * @param {unknown} error
 * @returns {Failure}
 */
export function failureOf(error) {
  if (!(error instanceof HttpStatusError)) {
    return { text: "The agent does not answer", needsToken: false };
  }
  const { status, message } = error;
  return {
    // The agent's text for 401 is for programs.
    text: status === 401 ? "This needs a token" : message,
    needsToken: status === 401 || status === 403,
  };
}

/**
 * Whether a failed request is known to have had no effect but what its error says. After a lost
 * connection or a proxy's timeout, the agent may have carried it out.
 *
 * @param {unknown} error
 * @returns {error is HttpStatusError}
 */
export function isOutcomeKnown(error) {
  return error instanceof HttpStatusError &&
    (error.status < 500 || error.problem.detail !== undefined);
}
