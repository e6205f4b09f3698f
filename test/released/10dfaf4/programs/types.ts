/** Writes out a whole value of each deprecated type, and reads each field. Only its types matter. */

import {
  type CoordinateRecord,
  KeyRequestError,
  type MemberFilter,
  MsgpackText,
  type MsgpackValue,
  type NewerRequests,
  type RpcClient,
  type RpcQuery,
  type RpcQueryListener,
  type RpcQueryOptions,
  type RpcQueryRequest,
} from "@serf/serf/rpc";

const tags: ReadonlyMap<string, string> = new Map([["role", "web"]]);

const filter: MemberFilter = { name: "", status: "alive", tags };
const query: RpcQuery = {
  name: "load",
  payload: new Uint8Array(),
  filterNodes: [],
  filterTags: filter.tags,
  requestAck: true,
  relayFactor: 0,
  timeoutMs: 0,
};
const request: RpcQueryRequest = { name: query.name, payload: undefined };
const options: RpcQueryOptions = { name: request.name };
const listener: RpcQueryListener = { onReply() {} };
const origin: CoordinateRecord = {
  vec: [0],
  error: 0,
  adjustment: 0,
  height: 0,
};

export async function use(client: RpcClient): Promise<CoordinateRecord> {
  const requests: NewerRequests = client;
  await requests.members(filter);
  await client.query(options, listener);
  await client.queryAll(query);
  await client.queryAll(request);
  await client.stream("*", (value: MsgpackValue) => {
    if (value instanceof MsgpackText) console.info(value);
  });
  await client.listKeys().catch((error) => {
    if (error instanceof KeyRequestError) console.info(error.report);
  });
  return await client.coordinate(filter.name) ?? origin;
}
