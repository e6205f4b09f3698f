/**
 * Judges the plug-in for HAProxy by where real requests go.
 *
 * Each row of `haproxy/table.ts` is a backend. It gets the same five servers in three ways, which
 * must agree on the servers that are UP and on the server of each request:
 *
 * 1. from a hand-written file, which is the reference;
 * 2. from the plug-in, at runtime, with members that do not join in the order of their names;
 * 3. from the file that the plug-in has written, after a reload without the plug-in.
 *
 * At last a new plug-in starts, as after a restart of the agent. It must not replace any server.
 */

import assert from "node:assert/strict";
import { utf8Bytes } from "../../../../../lib/kit/bytes.ts";
import { writeAll } from "../../../../../lib/system/io.ts";
import {
  type EntryJson,
  PluginBench,
} from "../../../../tools/plugins/harness.ts";
import { lacks } from "../../../../tools/programs.ts";
import { until, untilTrue } from "../../../../tools/until.ts";
import { HaproxyBench } from "./bench.ts";
import { type Name, NAMES, Services, SICK } from "./services.ts";
import { FEW_ROWS, IDS, type Row, type Table, TABLES } from "./table.ts";

/** The order in which the members join. */
const JOINS: readonly (readonly Name[])[] = [
  ["web3", "web4", "web5"],
  ["web1", "web2"],
];
/** How many requests a row gets. */
const REQUESTS = 40;
/** The same if chance decides. A server with a share of 15 % misses all of them once in 10^8 runs. */
const RANDOM_REQUESTS = 120;

/** The sections of a configuration, as text. */
interface Sections {
  readonly head: string;
  readonly frontends: string;
  readonly backends: string;
}

interface Layout {
  /** The content of each file. */
  files(sections: Sections): Readonly<Record<string, string>>;
  /** The file with the backends; haproxy.cfg unless given. */
  readonly file?: string;
  /** Whether the option `haproxy` repeats HAProxy's own `-f` arguments. */
  readonly hasFilesInOption?: true;
  readonly env?: Readonly<Record<string, string>>;
}

const ONE_FILE: Layout = {
  files: (all) => ({ "haproxy.cfg": Object.values(all).join("") }),
};

const IN_FOLDER: Layout = {
  files: ({ head, frontends, backends }) => ({
    "haproxy.cfg": head + frontends,
    "conf.d/web.cfg": backends,
  }),
  file: "conf.d/web.cfg",
};

const LAYOUTS: Readonly<Record<string, Layout>> = {
  "backends in a folder": IN_FOLDER,
  "a folder that the option names": { ...IN_FOLDER, hasFilesInOption: true },
  "another backend in a folder": {
    files: ({ head, frontends, backends }) => ({
      "haproxy.cfg": `${head}${frontends}use_backend other if FALSE\n` +
        backends,
      "conf.d/other.cfg": "backend other\n",
    }),
  },
  "variables": {
    files: ({ head, frontends, backends }) => ({
      "haproxy.cfg": `${head}maxconn "\${CLIENTS_MAX}"\n${frontends}` +
        backends,
    }),
    env: { CLIENTS_MAX: "50" },
  },
};

for (const [name, table] of Object.entries(TABLES)) {
  testTable(name, table, ONE_FILE);
}
for (const [name, layout] of Object.entries(LAYOUTS)) {
  testTable(name, FEW_ROWS, layout);
}

function testTable(name: string, table: Table, layout: Layout): void {
  Deno.test({
    name: `haproxy: requests go where a hand-written file sends them: ${name}`,
    ignore: lacks("haproxy"),
    async fn(t) {
      await using services = await Services.start();
      await using haproxy = await HaproxyBench.start();
      const backends: Backend[] = [];
      for (const [title, row] of Object.entries(table)) {
        if (row.needs !== undefined && !await haproxy.holds(row.needs)) {
          continue;
        }
        backends.push({ ...row, title, name: `row${backends.length}` });
      }
      const site = new HaproxySite(haproxy, services, layout, backends);

      await site.start({ isByHand: true });
      const byHand = await site.observe();
      await site.start({ isByHand: false });
      const added = await site.observeWithPlugins(JOINS);
      await haproxy.reload();
      const reloaded = await site.observe();
      const restarted = await site.observeWithPlugins([NAMES]);

      for (const [i, backend] of backends.entries()) {
        await t.step(backend.title, () => {
          const reference = byHand[i] as Observation;
          assertPlausible(backend, reference);
          assert.deepEqual(added[i], reference, "added at runtime");
          assert.deepEqual(reloaded[i], reference, "after a reload");
          assert.deepEqual(restarted[i], reference, "with a new plug-in");
        });
      }
    },
  });
}

/** Makes sure that the set-ups do not agree only because none of them works. */
function assertPlausible(row: Row, { states, traffic }: Observation): void {
  const isUp = (name: Name) =>
    !row.areAllDown && (row.isSickUp || name !== SICK);
  assert.deepEqual(
    states,
    NAMES.map((name) => `${name} ${isUp(name) ? "UP" : "DOWN"}`),
  );
  const reached = new Set(traffic.join().match(/web\d|failed/g));
  const expected = row.areAllDown ? ["failed"] : row.reaches ??
    NAMES.filter(isUp);
  assert.deepEqual([...reached].sort(), expected, traffic.join());
}

interface Backend extends Row {
  readonly title: string;
  readonly name: string;
}

interface Observation {
  /** The state of each server that is not an empty slot: "web1 UP". */
  readonly states: readonly string[];
  /** Where the requests went, in the form that the row compares. */
  readonly traffic: readonly string[];
  /** The error of the plug-in. */
  readonly error?: string;
}

/** One HAProxy with a frontend and a backend for each row. */
class HaproxySite {
  constructor(
    readonly haproxy: HaproxyBench,
    readonly services: Services,
    readonly layout: Layout,
    readonly backends: readonly Backend[],
  ) {}

  get #paths(): string[] {
    return ["haproxy.cfg", "conf.d"].map((name) => this.#pathOf(name));
  }

  #pathOf(name: string): string {
    return `${this.haproxy.folder}/${name}`;
  }

  /** Starts a new HAProxy, whose backends list the servers by hand, or are empty. */
  async start({ isByHand }: { readonly isByHand: boolean }): Promise<void> {
    const { haproxy, layout, backends } = this;
    await haproxy.stop();
    const files = layout.files({
      head: `global
        stats socket ${haproxy.socket} level admin
        nbthread 1
        # With epoll, the fork of an external check can make requests to other backends fail.
        noepoll
        maxconn 200
        max-spread-checks 2s
        external-check
        insecure-fork-wanted
      defaults
        mode http
        timeout connect 1m
        timeout queue 1s
        timeout client 1m
        timeout server 20s
        timeout check 1m\n`,
      frontends: backends.map((each) => this.#frontendOf(each)).join(""),
      backends: backends.map((each) =>
        [
          `backend ${each.name}`,
          ...each.lines,
          ...isByHand ? this.#serversByHand(each) : this.#emptySlots(each),
          "",
        ].join("\n")
      ).join(""),
    });
    await Deno.mkdir(this.#pathOf("conf.d"), { recursive: true });
    for (const [name, text] of Object.entries(files)) {
      await Deno.writeTextFile(this.#pathOf(name), text);
    }
    const sickPort = this.services.portOf("closed", SICK);
    const probe = `#!/bin/sh\n[ "$4" != ${sickPort} ]\n`;
    await Deno.writeTextFile(this.#pathOf("probe"), probe, { mode: 0o755 });
    await haproxy.run(this.#paths, layout.env);
  }

  #frontendOf({ name, lines, hasSameName }: Backend): string {
    return `frontend ${hasSameName ? name : `to_${name}`}
      bind ${this.#pathOf(name)}
      ${
        lines.includes("mode tcp")
          ? "mode tcp"
          : "http-request set-src req.hdr(x-client)"
      }
      default_backend ${name}\n`;
  }

  /** With slots, the order of the servers is the order of joining, and their ids are the usual. */
  #serversByHand(backend: Backend): string[] {
    const { service = "http", slots } = backend;
    return (slots ? JOINS.flat() : NAMES).map((name) =>
      `server ${name} 127.0.0.1:${this.services.portOf(service, name)} ` +
      `${slots ? "" : `id ${IDS[name]}`} enabled ${this.#argsOf(backend)}`
    );
  }

  /** What the plug-in has written before its first reload, if it has slots. */
  #emptySlots(backend: Backend): string[] {
    const { name, slots = 0 } = backend;
    const lineOf = (_: unknown, i: number) =>
      `server slot${i + 1} 127.0.0.1:9 weight 1 disabled ` +
      this.#argsOf(backend);
    const lines = Array.from({ length: slots }, lineOf);
    return slots === 0
      ? []
      : [`# BEGIN serf ${name}`, ...lines, `# END serf ${name}`];
  }

  /** In the arguments of a row, `{SERVICE}` stands for the port of that service at web1. */
  #argsOf({ args = "check", lines }: Backend): string {
    // The interval of a check is also the timeout of its TLS handshake, 2 s by default.
    const hasTls = /\bssl(?!-)/.test([args, ...lines].join());
    return (hasTls ? `${args} inter 20s` : args).replace(
      /\{(\w+)\}/,
      (_, service) => `${this.services.portOf(service, "web1")}`,
    );
  }

  #entryOf(backend: Backend): EntryJson {
    const { name, service = "http", slots = 0 } = backend;
    const { file = "haproxy.cfg", hasFilesInOption } = this.layout;
    const paths = hasFilesInOption ? this.#paths : [];
    return {
      use: "haproxy",
      name,
      backend: name,
      file: this.#pathOf(file),
      socket: this.haproxy.socket,
      haproxy: ["haproxy", ...paths.flatMap((path) => ["-f", path])],
      port: service,
      server_args: this.#argsOf(backend),
      slots,
    };
  }

  /** Runs a plug-in for each backend, lets the members join group by group, and observes. */
  async observeWithPlugins(
    joins: readonly (readonly Name[])[],
  ): Promise<Observation[]> {
    const membersAfter = (count: number) =>
      joins.slice(0, count).flat().sort()
        .map((name) => this.services.member(name));
    const entries = this.backends.map((each) => this.#entryOf(each));
    await using plugins = await PluginBench.start(entries, membersAfter(1));
    for (let count = 1; count <= joins.length; count++) {
      plugins.set(membersAfter(count));
      // A plug-in that fails spoils only its own row.
      await until(
        "the plug-ins",
        () => plugins.host.report().every((each) => each.in_step || each.error),
      );
    }
    const observations = await this.observe();
    return plugins.host.report().map(({ error }, i) => ({
      ...observations[i] as Observation,
      ...(error && { error: error.text }),
    }));
  }

  /** Waits for the first result of each health check, and sends the requests. */
  async observe(): Promise<Observation[]> {
    let servers: Record<string, string>[] = [];
    await untilTrue("the first checks", async () => {
      servers = (await this.haproxy.statistics("-1"))
        .filter(({ svname, status }) =>
          !(svname?.startsWith("slot") && status === "MAINT")
        );
      if (servers.length === 0) return "no statistics";
      const unchecked = servers.find(({ status, check_status: result }) =>
        status !== "MAINT" && result?.endsWith("INI")
      );
      return unchecked?.pxname ?? true;
    }, { everyMs: 200 });
    return await Promise.all(this.backends.map(async (backend) => {
      const states = servers.filter(({ pxname }) => pxname === backend.name)
        .map(({ addr, status = "" }) => {
          const name = NAMES.find((name) =>
            addr?.endsWith(
              `:${this.services.portOf(backend.service ?? "http", name)}`,
            )
          );
          return `${name} ${status.replace("no check", "UP").split(" ")[0]}`;
        }).sort();
      return { states, traffic: await this.#trafficOf(backend) };
    }));
  }

  async #trafficOf(
    { name, areAllDown, compare = "counts" }: Backend,
  ): Promise<string[]> {
    const path = this.#pathOf(name);
    const answers: Answer[] = [];
    const total = compare === "reached" ? RANDOM_REQUESTS : REQUESTS;
    for (let key = 0; key < total; key++) {
      const answer = await request(path, key);
      if (answer.server === "failed") {
        return [areAllDown ? "failed" : `failed with "${answer.statusLine}"`];
      }
      answers.push(answer);
    }
    const servers = answers.map(({ server }) => server);
    const reached = [...new Set(servers)].sort();
    if (compare === "keys") return servers;
    if (compare === "reached") return reached;
    if (compare === "counts") {
      // Round robin does not begin at the same place in its cycle, so counts differ a little.
      return reached.map((server) => {
        const count = servers.filter((each) => each === server).length;
        const isEven = Math.abs(count - total / reached.length) <= 2;
        return `${server} gets ${isEven ? "an even share" : count}`;
      });
    }
    // The clients come back in the opposite order, so that round robin alone cannot pass.
    const returns = new Set<string>();
    for (const [key, { server, cookie }] of [...answers.entries()].reverse()) {
      const again = await request(path, key, cookie);
      returns.add(`${server} ${cookie}, then ${again.server}`);
      if (again.server !== server) returns.add("failed to return");
    }
    return [...returns].sort();
  }
}

interface Answer {
  /** The name of the member, or "failed". */
  readonly server: string;
  readonly cookie: string;
  /** Empty if the connection ended without an answer. */
  readonly statusLine: string;
}

/** Sends a request that has the key in its path, its query, a header and the client's address. */
async function request(
  path: string,
  key: number,
  cookie = "",
): Promise<Answer> {
  const conn = await Deno.connect({ transport: "unix", path });
  const text = `GET /${key}?key=${key} HTTP/1.1\r\nhost: localhost\r\n` +
    `x-key: ${key}\r\nx-client: 10.${key}.0.${key}\r\n` +
    `cookie: ${cookie}\r\nconnection: close\r\n\r\n`;
  // In TCP mode, HAProxy closes the connection at once if it has no server.
  await writeAll(conn, utf8Bytes(text)).catch(() => {});
  const answer = await new Response(conn.readable).text().catch(() => "");
  return {
    server: /<(web\d)>/.exec(answer)?.[1] ?? "failed",
    cookie: /^set-cookie: ([^;]*)/m.exec(answer)?.[1] ?? "",
    statusLine: answer.split("\r\n")[0] ?? "",
  };
}
