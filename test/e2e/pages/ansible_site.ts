/**
 * A live site for the playbook of `packaging/ansible`, and the reader of "Automate with Ansible".
 * Ansible runs on this machine, and a script that enters the namespaces of the others stands in
 * for `ssh`. A client on lb sends requests through HAProxy.
 */

import assert from "node:assert/strict";
import { VERSION } from "../../../lib/kit/version.ts";
import { read } from "../../packaging/tools.ts";
import { addressOf, type DebianCluster } from "../../tools/debian_cluster.ts";
import { type Outcome, ROOT, run } from "../../tools/run.ts";
import { SERF } from "../../tools/serf.ts";
import { untilTrue } from "../../tools/until.ts";
import { blocksOf, isShown, type Typed } from "./page.ts";

export const WAIT = { withinMs: 180_000, everyMs: 500 };

/**
 * Appends a line to /srv/answers for each request: the release that was due when it began, and then
 * the server and its release, or `failed`.
 */
const CLIENT = `systemd-run --unit=client sh -c 'while sleep 0.1; do
  echo $(cat /srv/due) $(curl -fs -m 60 http://lb/ || echo failed); done >> /srv/answers'`;

/** The application. It reads its files when it starts, and fails with the release `bad`. */
const APPLICATION = `mkdir /srv/web && echo v1 > /srv/web/release
cat > /opt/web.py << 'END'
import http.server, os, socket
release = open("/srv/web/release").read().strip()
path = "/var/lib/serf/app/web.json"
settings = open(path).read() if os.path.exists(path) else ""
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if release == "bad" else 200)
        self.end_headers()
        text = settings if self.path == "/settings" else f"{socket.gethostname()} {release}"
        self.wfile.write(text.encode())
    def log_message(self, *words): pass
http.server.ThreadingHTTPServer(("", 8080), Handler).serve_forever()
END
printf '%s\\n' [Service] User=www-data 'ExecStart=python3 /opt/web.py' \\
  [Install] WantedBy=multi-user.target > /etc/systemd/system/web.service
systemctl enable --now web
until curl -fs 127.0.0.1:8080; do sleep 0.1; done`;

/** HAProxy before Serf. One line has the name of its member, and one has another. */
const BALANCER = `cat >> /etc/haproxy/haproxy.cfg << 'END'
frontend shop
    bind *:80
    default_backend web
backend web
    server web1 10.0.0.2:8080 check
    server second 10.0.0.3:8080 check
END
systemctl enable --now haproxy
until curl -fs lb; do sleep 0.1; done`;

/** The commands of a section of the guide. */
export function commandsOf(section: string): Typed[] {
  const text = read("docs/guides/automation.md").split("\n## ")
    .find((each) => each.startsWith(`${section}\n`));
  assert.ok(text, section);
  return blocksOf(text).filter((block) => block.kind === "command");
}

/** A script whose last two arguments are an address and a command, as Ansible calls `ssh`. */
function fakeSsh(cluster: DebianCluster): string {
  const cases = [...cluster.machines.values()].map(({ enter }, i) =>
    `${addressOf(i)}) exec ${enter.join(" ")} sh -c "$2" ;;`
  );
  return `#!/bin/sh
    shift $(($# - 2))
    case $1 in ${cases.join("\n")} esac
    exit 255\n`;
}

export class Site {
  readonly #cluster: DebianCluster;
  /** The reader's home directory, which stands for the checkout too. */
  readonly #home: string;

  private constructor(cluster: DebianCluster, home: string) {
    this.#cluster = cluster;
    this.#home = home;
  }

  /** Starts the application, HAProxy with web1 and web2, and the client. */
  static async open(cluster: DebianCluster, home: string): Promise<Site> {
    const site = new Site(cluster, home);
    Deno.mkdirSync(`${home}/bin`);
    Deno.writeTextFileSync(`${home}/password`, "secret\n");
    site.#install(
      "serf",
      `#!/bin/sh\nHOME=${Deno.env.get("HOME")} exec ${SERF.join(" ")} "$@"\n`,
    );
    Deno.symlinkSync(`${ROOT}/packaging`, `${home}/packaging`);
    await site.type(`mkdir -p dist/release
      cp ${cluster.at("lb").path("/root")}/serf_*.deb \\
        dist/release/serf_${VERSION}_amd64.deb`);
    for (const [name, machine] of cluster.machines) {
      await machine.addUnpacked();
      if (name !== "lb") await machine.call(APPLICATION);
    }
    await site.on("lb", `${BALANCER}; touch /srv/answers`);
    await site.expect("v1");
    await site.startClient();
    return site;
  }

  #install(name: string, script: string): void {
    Deno.writeTextFileSync(`${this.#home}/bin/${name}`, script, {
      mode: 0o700,
    });
  }

  /** Runs a script that must succeed as root, without a token in the environment. */
  on(name: string, script: string): Promise<string> {
    return this.#cluster.at(name).call(script);
  }

  /** Runs commands in the reader's copy of the playbook. */
  attempt(script: string): Promise<Outcome> {
    // A reboot changes the process whose namespaces the script enters.
    this.#install("enter", fakeSsh(this.#cluster));
    return run([
      "sh",
      "-ec",
      `exec 2>&1; cd ~/site 2> /dev/null || cd\n${script}`,
    ], {
      env: {
        HOME: this.#home,
        PATH: `${this.#home}/bin:${Deno.env.get("PATH")}`,
        LC_ALL: "C.UTF-8",
        ANSIBLE_SSH_EXECUTABLE: `${this.#home}/bin/enter`,
        ANSIBLE_SSH_TRANSFER_METHOD: "piped",
        ANSIBLE_REMOTE_USER: "root",
        ANSIBLE_TIMEOUT: "300",
        ANSIBLE_NOCOLOR: "1",
        ANSIBLE_VAULT_PASSWORD_FILE: `${this.#home}/password`,
        // With the default, Ansible keeps a processor busy while it waits.
        ANSIBLE_INTERNAL_POLL_INTERVAL: "0.02",
      },
    });
  }

  /** The same for commands that must succeed. Returns what they print. */
  async type(script: string): Promise<string> {
    const { code, stdout } = await this.attempt(script);
    assert.equal(code, 0, `${script}\n${stdout}`);
    return stdout;
  }

  /** Runs a section's first command on lb, with further words, and compares its output. */
  async followOnLb(section: string, more = ""): Promise<void> {
    const [{ text, output = "" } = assert.fail(section)] = commandsOf(section);
    const said = await this.on("lb", `exec 2>&1; ${text} ${more}`);
    assert.ok(isShown(output, said), said);
  }

  async startClient(): Promise<void> {
    await this.on("lb", CLIENT);
  }

  /** From now on, each request must be answered by this release. `any` allows all. */
  async expect(release: string): Promise<void> {
    await this.on(
      "lb",
      `echo ${release} > /srv/due.new; mv /srv/due.new /srv/due`,
    );
  }

  /**
   * Waits until these servers, and no others, answer ten requests in a row. No request so far may
   * have failed, or have got another release than the one that was due.
   */
  async serves(servers: string): Promise<void> {
    const answers = async () =>
      (await this.on("lb", "cat /srv/answers")).split("\n").slice(0, -1)
        .map((line) => line.split(" "));
    const { length } = await answers();
    await untilTrue(`${servers} answer`, async () => {
      const all = await answers();
      const wrong = all.filter(([due, server, release]) =>
        server === "failed" || due !== "any" && release !== due
      );
      assert.deepEqual(wrong, []);
      const last = all.slice(length).slice(-10).map(([, server]) => server);
      const seen = [...new Set(last)].sort().join(" ");
      return last.length === 10 && seen === servers || seen;
    }, WAIT);
  }
}
