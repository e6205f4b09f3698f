/** Small web servers on loopback, and the requests of a client. */

import { utf8Bytes, utf8Text } from "../../../lib/kit/bytes.ts";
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

interface Client extends Disposable {
  /** @returns the name of a server, which must be one letter; or "closed" */
  get(): Promise<string>;
}

/** A client that sends all its requests over one connection. */
export async function connectTo(url: string): Promise<Client> {
  const { hostname, port } = new URL(url);
  const conn = await Deno.connect({ hostname, port: Number(port) });
  const get = async (): Promise<string> => {
    await conn.write(utf8Bytes("GET / HTTP/1.1\r\nHost: web\r\n\r\n"));
    const buffer = new Uint8Array(1_000);
    let text = "";
    while (!/\r\n\r\n.$/.test(text)) {
      const count = await conn.read(buffer);
      if (count === null) return "closed";
      text += utf8Text(buffer.subarray(0, count));
    }
    return text.slice(-1);
  };
  return {
    get: () => get().catch(() => "closed"),
    [Symbol.dispose]: () => conn[Symbol.dispose](),
  };
}
