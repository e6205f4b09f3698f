/** The servers that the agents check or send their metrics to. Each is behind a relay. */

import { keyPair } from "../failing_workload.ts";
import { listen, startRelay } from "./relay.ts";
import type { Run } from "./run.ts";
import type { ServerPorts } from "./settings.ts";

const HOST = "127.0.0.1";

/** The servers last as long as this process. */
export async function startServers(run: Run): Promise<ServerPorts> {
  const relayTo = (name: string, port: number): Promise<number> =>
    startRelay(run, name, { host: HOST, port });
  const sink = await listen((socket) => socket.on("error", () => {}).resume());
  return {
    http: await relayTo("HTTP", serve({})),
    https: await relayTo("HTTPS", serve(keyPair("one"))),
    sink: await relayTo("the sink", sink),
  };
}

/** Starts a healthy web server, and returns its port. */
function serve(tls: Partial<Deno.TlsCertifiedKeyPem>): number {
  const options = { hostname: HOST, port: 0, ...tls, onListen() {} };
  return Deno.serve(options, () => new Response("fine")).addr.port;
}
