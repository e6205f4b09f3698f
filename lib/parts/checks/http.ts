/**
 * Performs one HTTP check: sends a GET request, and judges the status and the body.
 *
 * A redirect is not followed, because a login page or another machine can be healthy while
 * this service is not. A response that breaks off is critical, because clients fail on it too. A
 * body that exceeds our limit has not broken off; we only stop reading it.
 */

import { type HttpCheckTarget, shownLocation } from "./entry.ts";
import type { CheckResult } from "./check.ts";
import { utf8Text } from "../../kit/bytes.ts";
import { isInRange } from "../../kit/options.ts";
import { VERSION } from "../../kit/version.ts";
import type { HttpGetResponse } from "../../net/http_options.ts";
import { httpGet } from "../../net/http_request.ts";
import { readPem } from "../../net/pem.ts";

/**
 * The maximum number of bytes of a body that are read. The `text` option must match within them.
 */
const ANSWER_BYTES_MAX = 65_536;
/** This status means that the server is overloaded. As in Consul, it is a warning. */
const TOO_MANY_REQUESTS = 429;

/**
 * Runs the check once.
 *
 * @param stop aborts the request and closes the connection
 * @throws {Error} if there is no answer
 */
export async function checkHttp(
  target: HttpCheckTarget,
  stop: AbortSignal,
): Promise<CheckResult> {
  const answer = await ask(target, stop);
  const { status, statusText, location } = answer;
  const body = utf8Text(answer.body);
  // The body of a redirect is not shown, because it repeats the location with its query.
  const shownBody = body.trim() === "" ? "" : `: ${body.trim()}`;
  if (answer.end === "brokenOff") {
    const shown = location === undefined ? shownBody : "";
    const output = `${statusText}, but the response broke off${shown}`;
    return { level: "critical", output };
  }
  if (isInRange(status, target.status)) {
    const { text = "" } = target;
    return body.includes(text)
      ? { level: "passing", output: statusText + shownBody }
      : {
        level: "critical",
        output: `${statusText}, without the text ${JSON.stringify(text)}` +
          shownBody,
      };
  }
  const reason = location === undefined
    ? shownBody
    : `, a redirect to ${
      shownLocation(location)
    }; checks do not follow redirects`;
  const level = status === TOO_MANY_REQUESTS ? "warning" : "critical";
  return { level, output: statusText + reason };
}

async function ask(
  { url, headers, caFile, verifiesTls }: HttpCheckTarget,
  signal: AbortSignal,
): Promise<HttpGetResponse> {
  const needsCa = caFile && verifiesTls && url.startsWith("https:");
  return await httpGet(url, {
    signal,
    bytesMax: ANSWER_BYTES_MAX,
    headers: [["user-agent", `Serf/${VERSION} (check)`], ...headers],
    ca: needsCa ? await readPem(caFile, "certificate") : undefined,
    direct: { verifiesTls },
  });
}
