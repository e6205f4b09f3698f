/** A real nginx, Nagios and twemproxy, each of which lists the imitated members of one role. */

import { Caches } from "../../../demo/caches.ts";
import { Nagios } from "../../../demo/nagios/server.ts";
import { DemoSandbox } from "../../../demo/sandbox.ts";

/** The roles that `FakeMembers` has if it has four. No program lists the fourth. */
const ROLES = { nginx: "web", nagios: "role1", twemproxy: "role2" } as const;

const NGINX_CONFIG = `daemon off; error_log error.log; pid nginx.pid;
events {}
http {
    access_log off;
    upstream web { include web.servers; }
    server { listen 127.0.0.1:8000; location / { proxy_pass http://web; } }
}
`;

export class Servers implements AsyncDisposable {
  /** For the setting `plugins`. */
  readonly plugins: readonly object[];
  readonly #stage = new DemoSandbox();
  readonly #caches = new Caches(this.#stage, "memcached");

  constructor() {
    const [stage, caches] = [this.#stage, this.#caches];
    const nagios = new Nagios(stage);
    nagios.start();
    const upstream = stage.write("web.servers", "server 127.0.0.1:9 down;\n");
    const config = stage.write("nginx.conf", NGINX_CONFIG);
    const flags = ["-p", stage.folder, "-c", config];
    stage.start("nginx", flags);
    this.plugins = [{
      use: "nginx",
      where: { role: ROLES.nginx },
      file: upstream,
      nginx: ["nginx", ...flags],
      reload_every: "10ms",
    }, {
      use: "nagios",
      where: { role: ROLES.nagios },
      file: nagios.file,
      config: nagios.config,
      host: "member",
    }, {
      use: "twemproxy",
      where: { role: ROLES.twemproxy },
      pool: "cache",
      file: caches.file,
      pid_file: caches.pidFile,
      stats_port: caches.statsPort,
      restart_every: "1s",
    }];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#caches[Symbol.asyncDispose]();
    await this.#stage[Symbol.asyncDispose]();
  }
}
