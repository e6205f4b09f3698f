/** HAProxy as an ordinary user, with an empty backend "web". */

import { type DemoSandbox, pathOf } from "../sandbox.ts";

export interface Haproxy {
  readonly url: string;
  readonly file: string;
  readonly socket: string;
  readonly process: Deno.ChildProcess;
}

/** @param name tells several of them apart */
export function startHaproxy(stage: DemoSandbox, name: string): Haproxy {
  const port = stage.takePort();
  const socket = `${stage.folder}/${name}.sock`;
  const file = stage.write(
    `${name}.cfg`,
    `global
    stats socket ${socket} mode 600 level admin

defaults
    mode http
    timeout connect 1s
    timeout client 20s
    timeout server 20s
    # A request that meets a dead server goes to another one.
    retries 3
    option redispatch 1
    retry-on all-retryable-errors

frontend all
    bind 127.0.0.1:${port}
    default_backend web

backend web
    balance roundrobin
`,
  );
  // The signal for a reload would kill an HAProxy that has not set up its handler yet.
  const process = stage.run("haproxy", [
    ...["sh", "-c", `trap '' USR2; exec "$@"`, "sh"],
    ...[pathOf("haproxy"), "-W", "-f", file],
  ]);
  return { url: `http://127.0.0.1:${port}/`, file, socket, process };
}

/**
 * The state of a server, as the statistics of HAProxy show it.
 *
 * @returns such as "UP", "DOWN", "MAINT"; `undefined` if HAProxy has no such server
 */
export async function stateOf(
  { socket }: Haproxy,
  server: string,
): Promise<string | undefined> {
  using conn = await Deno.connect({ transport: "unix", path: socket });
  await conn.write(new TextEncoder().encode("show stat web 4 -1\n"));
  const decoder = new TextDecoder();
  const buffer = new Uint8Array(65_536);
  let text = "";
  for (
    let n = await conn.read(buffer);
    n !== null;
    n = await conn.read(buffer)
  ) {
    text += decoder.decode(buffer.subarray(0, n), { stream: true });
  }
  const [names = "", ...rows] = text.split("\n");
  if (!names.startsWith("#")) throw new Error(`HAProxy says "${text.trim()}"`);
  const row = rows.map((each) => each.split(",")).find(([, name]) =>
    name === server
  );
  return row?.[names.split(",").indexOf("status")]?.split(" ")[0];
}
