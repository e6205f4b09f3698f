/** The rows for HAProxy and nginx. The effect is where requests go, and what a reload would read. */

import { untilTrue } from "../../../tools/until.ts";
import { get } from "../../../parts/plugins/web_servers.ts";
import {
  type Advice,
  commandRow,
  intervalRow,
  PORT,
  type Target,
  WHERE,
} from "../row.ts";
import type { Site } from "../site.ts";

/** Enough for round robin to reach every server. */
const REQUESTS = 6;
const BACKEND = "backend web\n  balance roundrobin\n";
const HAPROXY_FILES = ["main", "a", "b"].flatMap((
  name,
) => ["-f", `$DIR/${name}.cfg`]);
const NGINX_COMMAND = ["nginx", "-p", "$DIR", "-c", "$DIR/nginx.conf"];

export const HAPROXY: Target = {
  programs: ["haproxy"],
  entry: {
    use: "haproxy",
    backend: "web",
    file: "$DIR/a.cfg",
    socket: "$DIR/admin.sock",
  },
  async start(site) {
    const { backend, file } = site.options;
    site.write(
      "$DIR/main.cfg",
      `global
  nbthread 1
  maxconn 100
  stats socket $DIR/admin.sock level admin
defaults
  mode http
  timeout connect 1m
  timeout client 1m
  timeout server 1m
frontend all
  bind 127.0.0.1:$PORT0
  default_backend ${backend}
`,
    );
    site.write("$DIR/a.cfg", "\n");
    site.write("$DIR/b.cfg", "\n");
    site.write(`${file}`, BACKEND.replace("web", `${backend}`));
    await loadHaproxy(site);
  },
  async finishSetUp(site) {
    if (site.options.slots === undefined) return;
    await site.untilWritten("$DIR/a.cfg", "server slot1");
    await loadHaproxy(site);
  },
  look: lookAtBalancer,
  rows: [
    WHERE,
    PORT,
    { ...PORT, others: { slots: 3 } },
    {
      option: "port",
      a: undefined,
      b: "spare",
      advice: [{
        from: /the tag "port\.spare", which no selected member has/,
        follow: (_, members) =>
          members.tagWeb1({ "port.spare": `${members.adminPort}` }),
      }],
    },
    { option: "name", a: undefined, b: "front" },
    {
      option: "backend",
      a: "web",
      b: "app",
      advice: [{
        from: /has no line "backend app"/,
        async follow(site) {
          site.edit("$DIR/main.cfg", "backend web", "backend app");
          site.edit("$DIR/a.cfg", "backend web", "backend app");
          await loadHaproxy(site);
        },
      }, {
        from: /has the old block "serf web"/,
        async follow(site) {
          await site.untilWritten("$DIR/a.cfg", "BEGIN serf app");
          site.edit(
            "$DIR/a.cfg",
            /^ *# BEGIN serf web$[^]*# END serf web\n/m,
            "",
          );
          await loadHaproxy(site);
        },
      }],
    },
    {
      option: "file",
      a: "$DIR/a.cfg",
      b: "$DIR/b.cfg",
      advice: [{
        from: /b\.cfg has no line "backend web"/,
        async follow(site) {
          const text = site.read("$DIR/a.cfg");
          site.write("$DIR/a.cfg", "\n");
          site.write("$DIR/b.cfg", text);
          await loadHaproxy(site);
        },
      }],
    },
    {
      option: "socket",
      a: "$DIR/missing.sock",
      b: "$DIR/admin.sock",
      others: { haproxy: ["haproxy", ...HAPROXY_FILES] },
      errors: { a: /missing\.sock/ },
    },
    {
      option: "server_args",
      a: "check",
      b: "check source 127.0.0.9",
      advice: [
        reloadAdvice(
          /HAProxy may have old "server_args": reload it once/,
          "source 127.0.0.9",
        ),
      ],
    },
    {
      option: "slots",
      a: undefined,
      b: 3,
      advice: [
        reloadAdvice(
          /has no server web\/\S+ yet: reload it once/,
          "server slot3",
        ),
      ],
    },
    {
      option: "slots",
      a: 2,
      b: 3,
      advice: [
        reloadAdvice(
          /has no server web\/\S+ yet: reload it once/,
          "server slot3",
        ),
      ],
    },
    {
      option: "slots",
      a: 2,
      b: 1,
      advice: [
        reloadAdvice(/keeps slot2 only until HAProxy reloads/, "is left out"),
      ],
    },
    { option: "slots", a: 3, b: undefined },
    { ...commandRow("haproxy", ["haproxy"]), showsAtNextWrite: true },
  ],
};

export const NGINX: Target = {
  programs: ["nginx"],
  entry: {
    use: "nginx",
    file: "$DIR/a.servers",
    nginx: NGINX_COMMAND,
    reload_every: "10ms",
  },
  async start(site) {
    const file = site.write(
      `${site.options.file}`,
      "server 127.0.0.1:9 down;\n",
    );
    const tempPaths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((name) => `${name}_temp_path $DIR/${name};`);
    site.write(
      "$DIR/nginx.conf",
      `daemon off;
error_log $DIR/error.log;
pid $DIR/nginx.pid;
events {}
http {
  access_log off;
  ${tempPaths.join("\n  ")}
  upstream web { include ${file}; }
  server {
    listen 127.0.0.1:$PORT0;
    location / { proxy_pass http://web; }
  }
}
`,
    );
    site.write(
      "$DIR/unused.conf",
      site.read("$DIR/nginx.conf").replace(
        /include \S+/,
        "server 127.0.0.1:9;",
      ),
    );
    site.sandbox.run("nginx", NGINX_COMMAND.map((word) => site.fill(word)));
    await untilAnswers(site);
  },
  look: lookAtBalancer,
  rows: [
    WHERE,
    PORT,
    {
      option: "file",
      a: "$DIR/a.servers",
      b: "$DIR/b.servers",
      advice: [{
        from: /include \S+b\.servers/,
        follow: (site) =>
          site.edit("$DIR/nginx.conf", "a.servers", "b.servers"),
      }],
    },
    { option: "server_args", a: "down", b: "max_fails=3" },
    {
      option: "nginx",
      a: NGINX_COMMAND.with(-1, "$DIR/unused.conf"),
      b: NGINX_COMMAND,
      errors: { a: /include \S+a\.servers/ },
    },
    commandRow("reload", [...NGINX_COMMAND, "-s", "reload"]),
    intervalRow("reload_every"),
  ],
};

async function lookAtBalancer(site: Site): Promise<string[]> {
  const answers = new Set<string>();
  for (let i = 0; i < REQUESTS; i++) answers.add(await request(site));
  const file = `${site.options.file}`;
  return [...[...answers].sort(), ...site.quote(file)];
}

function request(site: Site): Promise<string> {
  return get(site.fill("http://127.0.0.1:$PORT0/"));
}

function untilAnswers(site: Site): Promise<void> {
  return untilTrue(
    "the balancer answers",
    () => request(site).then(() => true),
  );
}

/** Starts HAProxy, or replaces its process as a reload does. The command ends when it listens. */
async function loadHaproxy(site: Site): Promise<void> {
  const script = 'exec haproxy "$@" -D -p "$0" -sf $(cat "$0" 2> /dev/null)';
  await site.run(["sh", "-c", script, "$DIR/haproxy.pid", ...HAPROXY_FILES]);
}

/** @param newText what the reload is for. The plug-in writes the file in the background */
function reloadAdvice(from: RegExp, newText: string): Advice {
  return {
    from,
    async follow(site) {
      await site.untilWritten("$DIR/a.cfg", newText);
      await loadHaproxy(site);
    },
  };
}
