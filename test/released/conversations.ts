/**
 * What a client and an agent of a release say to each other at the RPC port: the bytes
 * of each command, in both directions. Later clients and agents are held against it
 * (`rpc_port_test.ts`).
 */

import { Cluster, runCli } from "../tools/e2e/harness.ts";
import { CALLS, startAgents } from "./surface.ts";

export interface Conversation {
  /** The command line, without where the agent is. */
  readonly args: readonly string[];
  /** All that the client sent, in base64. */
  readonly sent: string;
  /** All that the agent answered, in base64. */
  readonly received: string;
  /** What the command printed. */
  readonly printed: string;
}

/** Has the program under test talk to itself, and listens. */
export async function recordConversations(): Promise<Conversation[]> {
  await using cluster = new Cluster();
  const { a } = await startAgents(cluster);
  return await Array.fromAsync(CALLS, async ([, args]) => {
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const heard = listen(listener, a.rpc);
    const { stdout } = await runCli("ours", args, {
      env: { SERF_RPC_ADDR: `127.0.0.1:${listener.addr.port}` },
    });
    listener.close();
    return { args, ...await heard, printed: stdout };
  }).then((all) => all.filter(({ sent }) => sent !== ""));
}

/** Passes one connection on, if one comes, and keeps what it carries. */
async function listen(
  listener: Deno.TcpListener,
  { host: hostname, port }: { readonly host: string; readonly port: number },
): Promise<Pick<Conversation, "sent" | "received">> {
  let client: Deno.TcpConn;
  try {
    client = await listener.accept();
  } catch {
    return { sent: "", received: "" };
  }
  const agent = await Deno.connect({ hostname, port });
  const [sent, received] = await Promise.all([
    copy(client, agent),
    copy(agent, client),
  ]);
  return { sent, received };
}

async function copy(from: Deno.TcpConn, to: Deno.TcpConn): Promise<string> {
  const parts: Uint8Array[] = [];
  try {
    for await (const part of from.readable) {
      parts.push(part.slice());
      await to.write(part);
    }
  } catch {
    // One side has gone without a farewell.
  }
  try {
    to.close();
  } catch {
    // It is closed already.
  }
  return new Uint8Array(parts.flatMap((part) => [...part])).toBase64();
}
