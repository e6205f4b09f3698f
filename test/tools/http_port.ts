/** A real HTTP port for an agent that need not be real. */

import {
  type AgentWithEndpoints,
  openHttpPort,
} from "../../lib/parts/http/http_port.ts";
import type { HttpLimits } from "../../lib/parts/http/limits.ts";
import {
  HTTP_METRICS,
  type HttpMetrics,
} from "../../lib/parts/http/metrics.ts";

export interface TestPort extends AsyncDisposable {
  readonly port: number;
  /** `http://127.0.0.1:PORT` */
  readonly url: string;
  readonly metrics: HttpMetrics;
}

export interface TestPortOptions {
  readonly address?: string;
  readonly allowHosts?: readonly string[];
  readonly streamsMax?: number;
  readonly limits?: HttpLimits;
}

/** Opens a free port for a target, unless there is an address. */
export async function servePort(
  target: AgentWithEndpoints,
  { address = "127.0.0.1:0", allowHosts = [], streamsMax = 256, limits }:
    TestPortOptions = {},
): Promise<TestPort> {
  const http = await openHttpPort(target, {
    httpAddr: address,
    httpAllowHosts: allowHosts,
    httpTrustLocal: false,
    httpMaxStreams: streamsMax,
    tlsCertFile: "",
    tlsKeyFile: "",
  }, limits);
  const port = Number(/:(\d+)$/.exec(`${http.startUpRow?.value}`)?.[1]);
  return {
    port,
    url: `http://127.0.0.1:${port}`,
    metrics: target.metrics.of(HTTP_METRICS),
    [Symbol.asyncDispose]: async () => await http.close(),
  };
}
