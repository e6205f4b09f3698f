/** Agents within a test, with their logs. */

import { ALL_PERMISSIONS } from "../../lib/access/permissions.ts";
import type { QueryListener } from "../../lib/net/driver.ts";
import type { RequestContext } from "../../lib/rpc/port/rpc_handlers.ts";
import type { ArgsOf } from "../../lib/rpc/request.ts";
import type * as requests from "../../lib/rpc/requests.ts";
import { Agent } from "../../lib/agent/agent.ts";
import { NO_HOST } from "../../lib/agent/host.ts";
import { prepareReload } from "../../lib/agent/reloaded_agent.ts";
import {
  DEFAULT_SETTINGS,
  type MergedSettings,
  type SettingsLayer,
} from "../../lib/agent/config/table.ts";
import { parseForParts } from "../../lib/agent/config/parts.ts";
import { AgentLog } from "../../lib/log/log.ts";
import { Joining } from "../../lib/agent/joining.ts";
import { RpcClient } from "../../lib/api/rpc_client.ts";
import type { HostPort } from "../../lib/kit/address.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import { formatRpcEndpoint, type RpcEndpoint } from "../../lib/net/endpoint.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { until } from "../tools/until.ts";
import { readSettings } from "./read_settings.ts";
import "../net/timeouts.ts";

/** A log of all levels, and its lines without their times. */
export function recordedLog(): { log: AgentLog; lines: string[] } {
  const lines: string[] = [];
  const log = new AgentLog({
    level: "DEBUG",
    write: (text) => lines.push(text.slice(24, -1)),
    now: Date.now,
  });
  log.open();
  return { log, lines };
}

/** Asks an agent as a client that may do everything, and has no connection. */
export const OPERATOR: RequestContext = {
  permissions: ALL_PERMISSIONS,
  pendingQuery: () => undefined,
  openQuery: () => {},
};

/** Sends a query through an agent. */
export async function sendQuery(
  { rpcHandlers: answers }: Agent,
  query: ArgsOf<typeof requests.query>,
  listener: QueryListener,
): Promise<void> {
  await answers.query(query, {
    ...OPERATOR,
    openQuery: (start) => void start(listener),
  });
}

/** A running agent with an RPC port. */
export class TestAgent implements AsyncDisposable {
  private constructor(
    readonly agent: Agent,
    readonly lines: readonly string[],
    readonly rpcEndpoint: RpcEndpoint,
  ) {}

  static async start(
    nodeName: string,
    layer: SettingsLayer = {},
  ): Promise<TestAgent> {
    const settings = await readSettings([{
      nodeName,
      bind: freeAddress().text,
      rpcAddr: "127.0.0.1:0",
      profile: "local",
      ...layer,
    }], { hostname: () => "host" });
    const { log, lines } = recordedLog();
    const process = { ...NO_HOST };
    const agent = await Agent.start(settings, log, new Metrics(), process);
    // As the process of an agent does.
    const end = new AbortController();
    agent.down.then(() => end.abort());
    const joining = new Joining(agent, settings, end.signal);
    process.reportSeeds = () => joining.report();
    try {
      return new TestAgent(agent, lines, await agent.serveRpc());
    } catch (error) {
      await agent.shutdown();
      throw error;
    }
  }

  get gossipAddress(): string {
    return `127.0.0.1:${this.agent.bound.port}`;
  }

  /** The RPC port of an agent without a Unix socket. */
  get rpc(): HostPort {
    return this.rpcEndpoint as HostPort;
  }

  get rpcAddress(): string {
    return formatRpcEndpoint(this.rpcEndpoint);
  }

  connect(authKey = ""): Promise<RpcClient> {
    return RpcClient.connect({ address: this.rpcAddress, authKey });
  }

  /** Applies settings as a reload does, without files and tags. */
  async reload(settings: Partial<MergedSettings>): Promise<void> {
    const next = { ...DEFAULT_SETTINGS, ...settings };
    const { parts } = this.agent;
    const apply = prepareReload(this.agent, next);
    const applyToParts = await parts.prepareReload({
      ...next,
      ...await parseForParts(next),
    });
    const open = parts.closeChanged(next, false);
    apply();
    applyToParts();
    await open();
  }

  count(line: string): number {
    return this.lines.filter((seen) => seen === line).length;
  }

  logged(line: string): Promise<void> {
    return until(line, () => this.lines.includes(line));
  }

  /** Waits until the agent has told of so many joins, which it does together. */
  async hasJoined(count: number): Promise<void> {
    const joined = () =>
      this.agent.journal.recent(0, Infinity).records.flatMap(({ event }) =>
        event?.type === "member-join" ? event.members : []
      ).length;
    await until("the joins", () => joined() === count);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.agent.shutdown();
  }
}
