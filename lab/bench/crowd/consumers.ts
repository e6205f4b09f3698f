/**
 * The consumers of a busy agent: a dashboard, `serf top`, DNS lookups and a scrape. They send the
 * requests of the real programs, at the same intervals. The agent also has a template (`agent.ts`).
 */

import { roles } from "../../../lib/parts/why/requests.ts";
import { TYPE } from "../../../lib/wire/dns/record.ts";
import { pause } from "../../../test/tools/until.ts";
import type { MeasuredAgent } from "./agent.ts";
import { askDns, get, HttpClient } from "./clients.ts";

const DASHBOARD_STREAMS = ["/v1/watch/members?current=true", "/v1/events"];
const DASHBOARD_POLLS = ["/v1/agent", "/v1/coordinates"];

/** Starts the consumers. They run until the result is disposed of. */
export async function startConsumers(
  agent: MeasuredAgent,
): Promise<AsyncDisposable> {
  const ended = Promise.withResolvers<void>();
  let isOver = false;
  const every = async (ms: number, read: () => Promise<unknown>) => {
    while (!isOver) {
      await Promise.all([read(), Promise.race([pause(ms), ended.promise])]);
    }
  };
  const streams = await Promise.all(DASHBOARD_STREAMS.map(async (path) => {
    const client = await HttpClient.open();
    client.follow(path).catch((error) => {
      if (!isOver) throw error;
    });
    return client;
  }));
  const loops = [
    every(2_000, () => get("/v1/roles")),
    every(10_000, () => Promise.all(DASHBOARD_POLLS.map(get))),
    every(2_000, async () => {
      await agent.rpc.members();
      await agent.rpc.call(roles);
      await agent.rpc.stats();
    }),
    every(200, () => askDns("web.role.serf", TYPE.A)),
    every(15_000, () => get("/metrics")),
  ];
  return {
    async [Symbol.asyncDispose]() {
      isOver = true;
      ended.resolve();
      for (const client of streams) client[Symbol.dispose]();
      await Promise.all(loops);
    },
  };
}
