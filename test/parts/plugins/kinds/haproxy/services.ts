/**
 * The services of five members, in every protocol that HAProxy can check. Each answers an HTTP
 * request with the name of its member, as `<web1>`.
 *
 * The member `SICK` fails the health checks. Its web services answer `/health` with the status 500,
 * and its other ports refuse connections.
 */

import { fileURLToPath } from "node:url";
import { utf8Bytes, utf8Text } from "../../../../../lib/kit/bytes.ts";
import { writeAll } from "../../../../../lib/system/io.ts";
import type { ViewMember } from "../../../../../lib/views/member.ts";
import { PortSource } from "../../../../tools/e2e/ports.ts";
import { viewMember } from "../../../../tools/fake_agent.ts";
import { endProcess } from "../../../../tools/process_tree.ts";
import { removeBusyFolder } from "../../../../tools/folder.ts";
import { untilTrue } from "../../../../tools/until.ts";
import { PATH } from "../../web_servers.ts";

export const NAMES = ["web1", "web2", "web3", "web4", "web5"] as const;
export type Name = typeof NAMES[number];
export const SICK: Name = "web4";

export const CERTIFICATES: string = fileURLToPath(
  new URL("../../../../access/certificates", import.meta.url),
);

/** The services that a second HAProxy provides, with the options of their `bind` lines. */
const WEB_SERVICES = {
  http: "",
  h2: "proto h2",
  tls: "ssl crt one.pem alpn h2,http/1.1",
  proxy: "accept-proxy",
  proxytls: "accept-proxy ssl crt one.pem",
};

interface Script {
  /** What the server sends first. */
  readonly greeting?: string;
  /** Its reply to anything but an HTTP request. */
  readonly reply?: string;
}

/** As much of other protocols as HAProxy's checks need. */
const SCRIPTS = {
  redis: { reply: "+PONG\r\n" },
  smtp: { greeting: "220 mail\r\n", reply: "250 ok\r\n" },
  mysql: { greeting: `\x38\0\0\0\x0a8.0.0\0${"x".repeat(49)}` },
  pgsql: { reply: "R\0\0\0\x08\0\0\0\0" },
  ldap: { reply: "0\x0c\x02\x01\x01a\x07\x0a\x01\0\x04\0\x04\0" },
  agent: { reply: "up\n" },
} satisfies Record<string, Script>;

/** With "closed", the port of the sick member refuses connections; the others speak HTTP. */
export type Service =
  | keyof typeof WEB_SERVICES
  | keyof typeof SCRIPTS
  | "closed";

export class Services implements AsyncDisposable {
  readonly #ports = new PortSource();
  readonly #folder = Deno.makeTempDirSync({ prefix: "serf_services_" });
  /** The ports by `SERVICE/NAME`. */
  readonly #portOf = new Map<string, number>();
  readonly #listeners: Deno.Listener[] = [];
  readonly #conversations = new Set<Promise<void>>();
  readonly #web: Deno.ChildProcess;

  static async start(): Promise<Services> {
    const services = new Services();
    await untilTrue("the web services", async () => {
      const port = services.portOf("proxytls", "web5");
      (await Deno.connect({ hostname: "127.0.0.1", port })).close();
      return true;
    });
    return services;
  }

  private constructor() {
    const pem = ["one.pem", "one.key"]
      .map((name) => Deno.readTextFileSync(`${CERTIFICATES}/${name}`));
    Deno.writeTextFileSync(`${this.#folder}/one.pem`, pem.join(""));
    const lines = ["global", "nbthread 1", "maxconn 200", "defaults"];
    lines.push("mode http", "timeout client 1m");
    for (const name of NAMES) {
      lines.push(`frontend ${name}`);
      for (const [service, options] of Object.entries(WEB_SERVICES)) {
        lines.push(`bind 127.0.0.1:${this.#take(service, name)} ${options}`);
      }
      if (name === SICK) {
        lines.push("http-request return status 500 if { path /health }");
        this.#take("closed", name);
      } else this.#portOf.set(`closed/${name}`, this.portOf("http", name));
      lines.push(
        `http-request return content-type text/plain string <${name}>`,
      );
      for (const [service, script] of Object.entries(SCRIPTS)) {
        const port = this.#take(service, name);
        if (name !== SICK) this.#listen(port, name, script);
      }
    }
    Deno.writeTextFileSync(`${this.#folder}/web.cfg`, `${lines.join("\n")}\n`);
    this.#web = new Deno.Command("haproxy", {
      args: ["-db", "-f", "web.cfg"],
      cwd: this.#folder,
      env: PATH,
      stdout: "null",
      stderr: "null",
    }).spawn();
  }

  portOf(service: Service, name: Name): number {
    return this.#portOf.get(`${service}/${name}`) as number;
  }

  /** The member, with a tag `port.SERVICE` for each service. */
  member(name: Name, tags: Readonly<Record<string, string>> = {}): ViewMember {
    const ports = [...this.#portOf].filter(([key]) => key.endsWith(`/${name}`))
      .map(([key, port]) => [`port.${key.split("/")[0]}`, `${port}`]);
    const all = { ...Object.fromEntries(ports), ...tags };
    return viewMember(name, all, { ip: "127.0.0.1" });
  }

  #take(service: string, name: Name): number {
    const { port } = this.#ports.take("127.0.0.1");
    this.#portOf.set(`${service}/${name}`, port);
    return port;
  }

  #listen(port: number, name: Name, script: Script): void {
    const listener = Deno.listen({ hostname: "127.0.0.1", port });
    this.#listeners.push(listener);
    this.#track(async () => {
      for await (const conn of listener) {
        this.#track(() => converse(conn, name, script));
      }
    });
  }

  /** Health checks reset their connections, so errors are expected. */
  #track(work: () => Promise<void>): void {
    const running = work().catch(() => {})
      .then(() => void this.#conversations.delete(running));
    this.#conversations.add(running);
  }

  /** The balancers must have stopped, because this waits for their connections to end. */
  async [Symbol.asyncDispose](): Promise<void> {
    await endProcess(this.#web);
    for (const listener of this.#listeners) listener.close();
    await Promise.all(this.#conversations);
    this.#ports[Symbol.dispose]();
    await removeBusyFolder(this.#folder);
  }
}

async function converse(
  accepted: Deno.Conn,
  name: Name,
  { greeting = "", reply = "" }: Script,
): Promise<void> {
  using conn = accepted;
  await writeAll(conn, utf8Bytes(greeting));
  const buffer = new Uint8Array(4_096);
  while (await conn.read(buffer) !== null) {
    const isRequest = utf8Text(buffer.subarray(0, 4)) === "GET ";
    await writeAll(conn, utf8Bytes(isRequest ? `<${name}>` : reply));
    if (isRequest) return;
  }
}
