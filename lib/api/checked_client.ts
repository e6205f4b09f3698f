/**
 * The `RpcClient` that the library exports. It adds argument checks to the class in `rpc_client.ts`.
 *
 * The commands of `serf` use the class in `rpc_client.ts` directly, so they load none of this.
 */

import { checkArguments, checkCalls } from "./checked_calls.ts";
import { COMMON_CALLS, is, QUERY_OPTIONS } from "./argument_kinds.ts";
import { RpcClient as Requests, type RpcClientOptions } from "./rpc_client.ts";

/**
 * A connection to a running agent, ours or HashiCorp's. `using` closes it.
 *
 * ```ts
 * import { RpcClient } from "@serf/serf";
 *
 * async function announce(version: string): Promise<void> {
 *   using client = await RpcClient.connect({ address: "127.0.0.1:7373" });
 *   for (const { name } of await client.members({ status: "alive" })) {
 *     console.info(`${name} will receive it`);
 *   }
 *   await client.userEvent("deploy", version);
 * }
 * ```
 */
export class RpcClient extends Requests {
  /** Connects to an agent, and does the handshake and authentication. Connecting may take 10 s. */
  static override async connect(
    options: RpcClientOptions = {},
  ): Promise<RpcClient> {
    checkArguments("connect", [options], { options: CONNECT });
    return await super.connect(options) as RpcClient;
  }
}

const CONNECT = is.options({ address: is.text, ca: is.text, authKey: is.text });
const ALL = { options: is.maybe({ all: is.flag }) };

/** The parameters of each method. */
checkCalls(RpcClient, {
  ...COMMON_CALLS,
  collectResults: {
    ...COMMON_CALLS.queryResults,
    finishSignal: is.optional(is.signal),
  },
  query: {
    name: is.text,
    options: is.maybe({
      ...QUERY_OPTIONS,
      // These are the protocol's names. If they were ignored, the query would reach every member.
      filterNodes: is.absent,
      filterTags: is.absent,
      requestAck: is.absent,
      onReply: is.absent,
    }),
  },
  authenticate: { token: is.text },
  call: { request: is.openOptions({}, { command: is.text }) },
  members: {
    selection: is.maybe({
      name: is.text,
      status: is.text,
      tags: is.record(is.text),
      where: is.record(is.text),
    }),
  },
  join: {
    addresses: is.either(is.text, is.list(is.text)),
    options: is.maybe({ replay: is.flag }),
  },
  forceLeave: {
    name: is.text,
    options: is.maybe({ prune: is.flag }),
  },
  coordinate: { name: is.text },
  events: {
    options: is.maybe({
      bufferMax: is.number,
      signal: is.signal,
      types: is.list(is.text),
    }),
  },
  stream: { filter: is.text, onEvent: is.callback },
  monitor: { level: is.text, onLine: is.callback },
  respond: { id: is.bigint, payload: is.payload },
  stop: { seq: is.bigint },
  forceLeaveAll: {
    request: is.options(
      { isDryRun: is.flag },
      { nodes: is.list(is.text), prune: is.flag, goneMs: is.number },
    ),
  },
  releasePlugin: { name: is.text },
  why: { node: is.text, ...ALL },
  doctor: ALL,
  readEvents: {
    query: is.maybe({
      since: is.text,
      max: is.number,
      bytesMax: is.number,
      waitMs: is.number,
    }),
  },
  largeEvent: { ...COMMON_CALLS.userEvent, payload: is.payload },
  pushConfig: {
    name: is.text,
    content: is.payload,
    options: is.maybe({
      displace: is.list(is.text),
      isPrivate: is.flag,
      isSecret: is.flag,
      batch: is.text,
      trustsClock: is.flag,
    }),
  },
  keyHabits: { record: is.optional(is.text) },
});
