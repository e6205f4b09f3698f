/** Small web servers on loopback, and the requests of a client. */

import { PortSource } from "../../tools/e2e/ports.ts";

/** Debian has proxies where only root looks. */
export const PATH: Readonly<Record<string, string>> = {
  PATH: `${Deno.env.get("PATH")}:/usr/sbin:/sbin`,
};

export class WebServers implements AsyncDisposable {
  readonly ports = new PortSource();
  readonly #servers: Deno.HttpServer[] = [];

  /**
   * Starts a server that answers with its name, after the promise if it is given.
   *
   * @returns its port
   */
  serve(name: string, wait?: Promise<void>): string {
    const { host, port } = this.ports.take("127.0.0.1");
    this.#servers.push(
      Deno.serve({ hostname: host, port, onListen() {} }, async () => {
        await wait;
        return new Response(name);
      }),
    );
    return `${port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.shutdown()));
    this.ports[Symbol.dispose]();
  }
}

/** @returns the name of a server, or the status of an error */
export async function get(url: string): Promise<string> {
  const response = await fetch(url, { headers: { connection: "close" } });
  const text = await response.text();
  return response.ok ? text : `${response.status}`;
}
