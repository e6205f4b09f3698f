/**
 * A plug-in's error may quote the pushed file that it has refused, as validators do. Members send
 * it in their answers to two queries, and do not know who has asked. So the agent that has sent the
 * query replaces the error, unless its client may push the file, and can therefore read it.
 *
 * The answers are a `PushedStatus` and a `RolloutAnswer`. They are read as plain JSON, so that they
 * keep the fields of other releases.
 */

import type { Permissions } from "../access/permissions.ts";
import { EMPTY_BYTES, utf8Bytes, utf8Text } from "../kit/bytes.ts";
import type { QueryListener } from "../net/driver.ts";
import type { QueryParams } from "../serf/engine.ts";
import { decodeResult, encodeResult } from "../wire/query_results.ts";

/** Wraps the listener of a query, so that it gets only the errors that its client may see. */
export function hidingPrivateErrors(
  listener: QueryListener,
  { name, payload = EMPTY_BYTES, wantsResults }: QueryParams,
  permissions: Permissions,
): QueryListener {
  const isStatus = name === "serf-config";
  if (!isStatus && name !== "serf-rollout" || permissions.allows("admin")) {
    return listener;
  }
  const shown = (bytes: Uint8Array): Uint8Array => {
    let answer;
    try {
      answer = Object(JSON.parse(utf8Text(bytes)));
    } catch {
      // An answer that was cut short may still have the error.
      return EMPTY_BYTES;
    }
    // Of the requests about a staged push, only `look` is open to those who may not push. Only its
    // answer has the plan.
    const [event, field, isRefusal] = isStatus
      ? [`config:${utf8Text(payload)}`, "problem", answer.state !== "fetching"]
      : [`${answer.plan?.name}`, "text", answer.state === "failed"];
    const isHidden = isRefusal && field in answer &&
      event.startsWith("config:") && !permissions.allows(`event:${event}`);
    if (!isHidden) return bytes;
    const hint = "the reason may quote the file; " +
      `to see it, use sudo, or a token with the scope event:${event}`;
    return utf8Bytes(JSON.stringify({ ...answer, [field]: hint }));
  };
  const shownResult = (bytes: Uint8Array): Uint8Array => {
    const result = decodeResult(bytes);
    return encodeResult({ ...result, output: shown(result.output) });
  };
  return {
    onReply: (reply) =>
      listener.onReply(
        reply.kind === "ack" ? reply : {
          ...reply,
          payload: (wantsResults ? shownResult : shown)(reply.payload),
        },
      ),
    onDone: () => listener.onDone(),
  };
}
