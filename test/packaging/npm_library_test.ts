/**
 * The library as a user runs it: npm installs the archive of a release outside the checkout, and
 * programs use it against real agents. The runtimes get no polyfill.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { RpcClient } from "../../lib/client.ts";
import {
  DENO_NAMES,
  HAS_RUN_TIMES,
  pathOf,
  RUN_TIMES,
  type RunTime,
  withDenoNames,
} from "../platform/run_times.ts";
import { runAgentPrograms } from "../released/agent_programs.ts";
import { LAST_RELEASE, SELF_CONTAINED } from "../released/releases.ts";
import { Cluster, randomKey } from "../tools/e2e/harness.ts";
import { lacksRegistry } from "../tools/fetched.ts";
import { type Folder, tempFolder } from "../tools/folder.ts";
import { ROOT, run } from "../tools/run.ts";
import { install } from "./npm_project.ts";
import { read } from "./tools.ts";

const DENO = [Deno.execPath(), "run", "-A", "--unstable-net", "--cached-only"];
const USER = "npm_library_user.mjs";
const CERTIFICATES = join(ROOT, "test/access/certificates");
const TOKEN = "sesame";
/** These events fill several segments of an event log of 1 MiB. A full segment is packed. */
const HISTORY_EVENTS = 400;
/** Longer than any program takes on a busy machine. */
const LIMIT_MS = 180_000;

/** The argument of `USER`. The addresses are listed by their kind. */
interface Settings {
  readonly gossip: Readonly<Record<string, string>>;
  readonly rpc: Readonly<Record<string, string>>;
  readonly http: Readonly<Record<string, string>>;
  readonly ca: string;
  readonly token: string;
  readonly key: string;
}

/** What `USER` prints. The agents are not joined, so each lists only itself. */
const EXPECTED: Readonly<Record<string, unknown>> = {
  "join ip": "alive",
  "join name": "alive",
  "seeds ip": "alive",
  "seeds name": "alive",
  "bind name": "alive",
  "rpc ip": ["a"],
  "rpc name": ["a"],
  "rpc unix": ["b"],
  "rpc tls ip": ["a"],
  "rpc tls name": ["a"],
  "rpc tls self-signed": ["b"],
  "rpc wrong token": "Error: Invalid authentication token",
  "rpc unknown authority": "refused",
  "http ip": ["a"],
  "http name": ["a"],
  "http unix": ["b"],
  "http tls": ["c"],
  "http wrong token": 401,
  "history": { events: HISTORY_EVENTS, lost: 0 },
  "engine": ["a"],
  "simulate": [],
  "simulate a key rotation": true,
};

/** Starts three agents that together have each kind of address. `a` has a packed history. */
async function startAgents(
  cluster: Cluster,
  folder: Folder,
): Promise<Settings> {
  const key = randomKey(32);
  const start = (name: string, certificate: string, ...flags: string[]) =>
    cluster.start({
      kind: "ours",
      name,
      encrypt: key,
      rpcAuth: TOKEN,
      tags: { role: "agent" },
      extraArgs: [
        `-tls-cert-file=${CERTIFICATES}/${certificate}.pem`,
        `-tls-key-file=${CERTIFICATES}/${certificate}.key`,
        ...flags,
      ],
    });
  const take = (): number => cluster.takeAddress().port;
  const [tls, selfSigned, http, https] = [take(), take(), take(), take()];
  const rpcSocket = `unix://${folder.at("rpc.sock")}`;
  const httpSocket = `unix://${folder.at("http.sock")}`;
  const log = folder.at("log");
  const config = JSON.stringify({ event_log: log, event_log_mib: 1 });
  const a = await start(
    "a",
    "one",
    `-config-file=${folder.write("a.json", config)}`,
    `-rpc-tls-addr=127.0.0.1:${tls}`,
    `-http-addr=127.0.0.1:${http}`,
  );
  await start(
    "b",
    "own",
    `-rpc-tls-addr=127.0.0.1:${selfSigned}`,
    `-rpc-addr=${rpcSocket}`,
    `-http-addr=${httpSocket}`,
  );
  await start("c", "one", `-http-addr=https://127.0.0.1:${https}`);

  await writeHistory(a.rpc.text);
  await cluster.eventually(
    "a segment of the event log is packed",
    () =>
      [...Deno.readDirSync(log)].some(({ name }) =>
        Deno.readTextFileSync(join(log, name)).includes('"type":"packed"')
      ),
  );
  // After a restart, the agent has the records only on disk.
  a.signal("SIGINT");
  await cluster.exitOf(a);
  await cluster.restart(a);

  const at = (port: number, scheme = "") => ({
    ip: `${scheme}127.0.0.1:${port}`,
    name: `${scheme}localhost:${port}`,
  });
  return {
    gossip: at(a.gossip.port),
    rpc: {
      ...at(a.rpc.port),
      unix: rpcSocket,
      "tls ip": `tls://127.0.0.1:${tls}`,
      "tls name": `tls://localhost:${tls}`,
      "tls self-signed": `tls://localhost:${selfSigned}`,
    },
    http: {
      ...at(http, "http://"),
      unix: httpSocket,
      tls: `https://localhost:${https}`,
    },
    ca: ["ca.pem", "own.pem"]
      .map((name) => Deno.readTextFileSync(join(CERTIFICATES, name))).join(""),
    token: TOKEN,
    key,
  };
}

async function writeHistory(address: string): Promise<void> {
  using client = await RpcClient.connect({ address, authKey: TOKEN });
  for (let i = 0; i < HISTORY_EVENTS; i++) {
    await client.userEvent(`event-${i}`, "x".repeat(400));
  }
}

/** @returns the standard output of a program that has succeeded */
async function outputOf(
  command: readonly string[],
  project: Folder,
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const { code, stdout, stderr } = await run(command, {
    cwd: project.path,
    env: { NO_COLOR: "1", ...env },
    signal: AbortSignal.timeout(LIMIT_MS),
  });
  assert.equal(code, 0, `${command.slice(0, 2).join(" ")}\n${stdout}${stderr}`);
  return stdout;
}

/** Runs the programs of the last release. The runtime removes their types. */
async function runRelease(
  runTime: RunTime,
  project: Folder,
): Promise<void> {
  const names = project.write("deno_names.ts", read(DENO_NAMES));
  const program = await pathOf(runTime);
  const runOne = async (path: string, ...args: string[]): Promise<void> => {
    const script = project.write(
      path,
      withDenoNames(read(`test/released/${LAST_RELEASE}/${path}`), names),
    );
    await outputOf([program, script, ...args], project);
  };
  for (const path of SELF_CONTAINED) await runOne(path);
  await using cluster = new Cluster();
  await runAgentPrograms(cluster, runOne);
}

Deno.test({
  name: "the installed library works",
  ignore: !HAS_RUN_TIMES || await lacksRegistry(),
  async fn(t) {
    using project = tempFolder();
    await install(project.path);
    project.write(USER, read(`test/packaging/${USER}`));

    using folder = tempFolder();
    await using cluster = new Cluster();
    const settings = JSON.stringify(await startAgents(cluster, folder));
    // `HttpClient` has no option for an authority.
    const authority = join(CERTIFICATES, "ca.pem");
    const env = { NODE_EXTRA_CA_CERTS: authority, DENO_CERT: authority };
    for (const name of [...RUN_TIMES, "Deno"] as const) {
      await t.step(
        `each entry point and kind of address on ${name}`,
        async () => {
          const program = name === "Deno" ? DENO : [await pathOf(name)];
          const command = [...program, USER, settings];
          const output = await outputOf(command, project, env);
          assert.deepEqual(JSON.parse(output), EXPECTED);
        },
      );
    }

    for (const name of ["Node 26.0", "Bun"] as const) {
      await t.step(
        `the programs of the last release on ${name}`,
        () => runRelease(name, project),
      );
    }
  },
});
