/** The real load balancers of the site, and the web server that answers for all its servers. */

import type { Folder } from "../../../test/tools/folder.ts";
import { Process } from "../../../test/tools/process.ts";
import { pathOf } from "../../../test/tools/programs.ts";

const FRONTEND = { hostname: "127.0.0.1", port: 80 } as const;
/** The value of each server's tag `port`. */
export const SERVER_PORT = 8_080;
/** The shortest time between two reloads of nginx, ms. The default would hide all other times. */
export const RELOAD_EVERY_MS = 1_000;
/** Ends a program with this process. After SIGKILL, the workers of nginx would stay. */
const WITH_PARENT = ["setpriv", "--pdeathsig", "TERM"];
const HAPROXY_SOCKET = "haproxy.sock";
const NGINX_SERVERS = "servers.conf";

export interface Balancer {
  readonly title: string;
  /**
   * Writes its configuration, and returns its command line and the options of its plug-in.
   *
   * @param host where it takes requests
   */
  prepare(folder: Folder, host?: string): { command: string[]; plugin: object };
  /** How many servers it has, by its own account. */
  countServers(folder: Folder): Promise<number>;
}

export const HAPROXY: Balancer = {
  title: "HAProxy",
  prepare(folder, host = FRONTEND.hostname) {
    const socket = folder.at(HAPROXY_SOCKET);
    const file = folder.write("haproxy.cfg", haproxyConfig(socket, host));
    const haproxy = [pathOf("haproxy")];
    return {
      command: [...haproxy, "-db", "-f", file],
      plugin: {
        use: "haproxy",
        backend: "web",
        file,
        socket,
        haproxy,
        // No `check`: thousands of health checks would keep this one machine busy.
        server_args: "maxconn 100",
      },
    };
  },
  async countServers(folder) {
    const path = folder.at(HAPROXY_SOCKET);
    const conn = await Deno.connect({ transport: "unix", path });
    const table = await exchange(conn, "show servers state web\n");
    // The columns after the address say that it runs, and is neither drained nor disabled.
    return table.match(/ 127\.[\d.]+ 2 0 /g)?.length ?? 0;
  },
};

const NGINX: Balancer = {
  title: "nginx",
  prepare(folder, host = FRONTEND.hostname) {
    const file = folder.write(NGINX_SERVERS, "server 127.0.0.1:9 down;\n");
    const nginx = nginxWith(
      folder,
      "balancer",
      `upstream web { include ${file}; }
        server { listen ${host}:${FRONTEND.port}; location / { proxy_pass http://web; } }`,
    );
    const reload_every = `${RELOAD_EVERY_MS}ms`;
    return {
      command: nginx,
      plugin: { use: "nginx", file, nginx, reload_every },
    };
  },
  countServers(folder) {
    // nginx cannot be asked, so this reads its file.
    const lines = folder.read(NGINX_SERVERS).match(/^server (?!.* down)/gm);
    return Promise.resolve(lines?.length ?? 0);
  },
};

/** Each reload takes so long that a busy site changes again meanwhile. */
const SLOW_NGINX: Balancer = {
  ...NGINX,
  title: "nginx with slow reloads",
  prepare(folder, host) {
    const { command, plugin } = NGINX.prepare(folder, host);
    const reload = [
      "sh",
      "-c",
      'sleep 2; exec "$@" -s reload',
      "sh",
      ...command,
    ];
    return { command, plugin: { ...plugin, reload } };
  },
};

export const BALANCERS: Readonly<Record<string, Balancer>> = {
  "haproxy": HAPROXY,
  "nginx": NGINX,
  "slow-nginx": SLOW_NGINX,
};

/** With round robin, a server that was just added could wait for a whole round of requests. */
function haproxyConfig(socket: string, host: string): string {
  return `global
    maxconn 200
    stats socket ${socket} level admin
defaults
    mode http
    timeout connect 1m
    timeout client 1m
    timeout server 1m
frontend all
    bind ${host}:${FRONTEND.port}
    default_backend web
backend web
    balance random(1)
`;
}

/** Writes the configuration of an nginx with this `http` block, and returns its command line. */
function nginxWith(folder: Folder, name: string, http: string): string[] {
  const config = folder.write(
    `${name}.conf`,
    `user root; daemon off; pid ${folder.at(`${name}.pid`)}; error_log stderr;
    events {}
    http { access_log off; ${http} }\n`,
  );
  return [pathOf("nginx"), "-c", config];
}

/** The command line of a web server that answers each request with the address that it came to. */
export function webServerCommand(folder: Folder): string[] {
  const server = `server { listen ${SERVER_PORT}; return 200 $server_addr; }`;
  return nginxWith(folder, "web", server);
}

/** Starts a balancer or the web server. It runs until the result is disposed of. */
export function startDaemon(command: readonly string[]): AsyncDisposable {
  const process = new Process(command, { through: WITH_PARENT });
  return {
    async [Symbol.asyncDispose]() {
      await process.end("SIGTERM");
    },
  };
}

/**
 * Sends a request through the balancer, over a new connection.
 *
 * @returns the address of the server that has answered
 * @throws {Error} if no server has answered
 */
export async function request(
  hostname: string = FRONTEND.hostname,
): Promise<string> {
  const conn = await Deno.connect({ ...FRONTEND, hostname });
  const response = await exchange(conn, "GET / HTTP/1.0\r\n\r\n");
  const [head = "", body = ""] = response.split("\r\n\r\n");
  if (/^HTTP\/1\.\d 200 /.test(head)) return body;
  throw new Error(`The balancer answers "${head.split("\r\n")[0]}"`);
}

/** Sends a short text, and reads until the other side closes the connection. */
async function exchange(conn: Deno.Conn, text: string): Promise<string> {
  await conn.write(new TextEncoder().encode(text));
  return await new Response(conn.readable).text();
}
