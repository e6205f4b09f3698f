/**
 * The examples for Compose and for a sidecar in Kubernetes. Their commands and variables are
 * read from their files and run behind the real HAProxy, in the containers of `containers.ts`.
 * The test does what Compose and the kubelet would do, and looks where the requests arrive.
 */

import assert from "node:assert/strict";
import { parse, parseAllDocuments } from "yaml";
import { randomKey } from "../tools/e2e/harness.ts";
import { lacks, pathOf } from "../tools/programs.ts";
import { run } from "../tools/run.ts";
import { pause, untilTrue } from "../tools/until.ts";
import {
  type Container,
  Engine,
  type Host,
  lacksContainers,
} from "./containers.ts";
import { read } from "./tools.ts";

const COMPOSE = "packaging/compose/compose.yaml";
const KEY = randomKey(32);
const PORT = 8080;

interface Service {
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly tmpfs: readonly string[];
  readonly read_only: boolean;
}

type Services = Readonly<Record<"lb" | "web", Service>>;

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
}

interface PodContainer {
  readonly args: readonly string[];
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
  }[];
  readonly ports: readonly { name: string; containerPort: number }[];
  readonly startupProbe: Probe;
  readonly livenessProbe: Probe;
  readonly lifecycle: { preStop: { exec: { command: readonly string[] } } };
  readonly volumeMounts: readonly [{ readonly mountPath: string }];
}

const SERVICES: Services = parse(
  read(COMPOSE).replaceAll(/\$\{SERF_KEY:\?.*?\}/g, KEY),
  { merge: true },
).services;

const [SEEDS, DEPLOYMENT] = parseAllDocuments(
  read("packaging/kubernetes/sidecar.yaml"),
).map((document) => document.toJS());
const SIDECAR: PodContainer = DEPLOYMENT.spec.template.spec.initContainers[0];
const APPLICATION: PodContainer = DEPLOYMENT.spec.template.spec.containers[0];

Deno.test({
  name: "Compose reads the example as these tests do, and insists on a key",
  ignore: lacks("docker-compose"),
  fn: async () => {
    const config = (key: string) =>
      run(
        [pathOf("docker-compose"), "-f", COMPOSE, "config", "--format=json"],
        {
          env: { SERF_KEY: key },
        },
      );
    const { code, stdout, stderr } = await config(KEY);
    assert.deepEqual([code, stderr], [0, ""]);
    const { services } = JSON.parse(stdout);
    assert.deepEqual(Object.keys(services), Object.keys(SERVICES));
    for (const [name, ours] of Object.entries(SERVICES)) {
      const { command, environment, tmpfs, read_only, build } = services[name];
      assert.deepEqual(
        [command, environment, tmpfs, read_only],
        [ours.command, ours.environment, ours.tmpfs, ours.read_only],
      );
      assert.match(
        read("packaging/compose/Dockerfile"),
        new RegExp(`^FROM base AS ${build.target}$`, "m"),
      );
    }
    const refused = await config("");
    assert.notEqual(refused.code, 0);
    assert.match(refused.stderr, /SERF_KEY.*serf keygen/);
  },
});

Deno.test({
  name: "the image runs as its own user, as root and as a random user",
  ignore: lacksContainers(),
  fn: async () => {
    for (const user of [7946, 0, 1_000_680_000]) {
      await using engine = new Engine();
      await engine.build();
      const agent = engine.start(engine.addHost("one"), {
        command: ["serf", "agent", "-config-dir=/etc/serf"],
        isWritable: true,
        user,
      });
      await untilTrue(
        `the agent of user ${user} answers`,
        async () => (await memberAt(agent, "one")).includes("alive"),
        { explain: engine.explain },
      );
      const saved = await agent.exec("test", "-O", "/var/lib/serf/snapshot");
      assert.deepEqual([saved.code, await agent.stop()], [0, 0]);
    }
  },
});

Deno.test({
  name: "requests follow the containers of the examples",
  ignore: lacksContainers(),
  fn: async (test) => {
    await using engine = new Engine();
    await engine.build();
    const up = (service: keyof Services, name: string) =>
      startService(engine, service, name);
    const web1 = up("web", "web1");
    let web2 = up("web", "web2");
    let lb = up("lb", "lb1");
    const untilServedBy = (...names: string[]) =>
      untilTrue(`requests reach ${names}`, async () => {
        assert.deepEqual(await whoServes(lb), names);
        return true;
      }, { explain: engine.explain });

    await test.step("Compose: each replica, and a new one", async () => {
      await untilServedBy("web1", "web2");
      const web3 = up("web", "web3");
      await untilServedBy("web1", "web2", "web3");
      const { stdout } = await web3.exec("serf", "info");
      assert.match(stdout, /encrypted = true/);

      await losesNoRequest(lb, async () => {
        const codes = await Promise.all([web1.stop(), web3.stop()]);
        assert.deepEqual(codes, [0, 0]);
        for (const { host } of [web1, web3]) engine.removeHost(host);
      });
      assert.deepEqual(await whoServes(lb), ["web2"]);
      assert.match(await memberAt(lb, "web3"), / left /);
    });

    await test.step("Compose: a new load balancer, at a new address", async () => {
      assert.equal(await lb.stop(), 0);
      engine.removeHost(lb.host);
      lb = up("lb", "lb2");
      await untilServedBy("web2");
    });

    await test.step("Compose: a crash, and a restart at a new address", async () => {
      const short = ["sh", "-c", 'echo "config: ${SERF_LOCAL_CONFIG-none}"'];
      const noProgram = startService(engine, "web", "web4", { command: short });
      const noAgent = startService(engine, "web", "web5", {
        environment: { SERF_LOCAL_CONFIG: '{"encrypt_key": "wrong"}' },
      });
      await web2.stop("SIGKILL");
      engine.removeHost(web2.host);
      web2 = up("web", "web2");
      // A container ends with either of its processes.
      for (const container of [noProgram, noAgent]) {
        assert.equal((await container.ended()).code, 1);
        engine.removeHost(container.host);
      }
      assert.match(noProgram.stdout, /^config: none$/m);
      // It may lose the vote against its old address, and exit. Docker then restarts it.
      const isServed = untilServedBy("web2").then(() => true);
      while (!await Promise.race([isServed, web2.exited.then(() => false)])) {
        engine.removeHost(web2.host);
        web2 = up("web", "web2");
      }
    });

    const secret = `${SIDECAR.volumeMounts[0].mountPath}/secret.json`;
    engine.addFile(secret, JSON.stringify({ encrypt_key: KEY }));
    // Only then does the Service's name have the addresses of the pods.
    const { clusterIP, selector } = SEEDS.spec;
    const { labels } = DEPLOYMENT.spec.template.metadata;
    assert.deepEqual([clusterIP, selector], ["None", labels]);
    const seeds = SEEDS.metadata.name;
    const podA = new Pod(engine, engine.addHost("pod-a", seeds));
    const podB = new Pod(engine, engine.addHost("pod-b", seeds));

    await test.step("sidecar: critical until the application runs", async () => {
      await Promise.all([podA.startSidecar(), podB.startSidecar()]);
      // The other pod is found through the seeds.
      await lb.exec("serf", "join", podA.host.address);
      podA.startApplication();
      await untilServedBy("pod-a", "web2");
      await untilTrue(
        "pod-b is critical",
        async () => /check=critical:web/.test(await memberAt(lb, "pod-b")),
        { explain: engine.explain },
      );
      assert.equal(await podB.passes("livenessProbe"), true);
      podB.startApplication();
      await untilServedBy("pod-a", "pod-b", "web2");
    });

    await test.step("sidecar: a restart by the kubelet leaves no drain", async () => {
      await podA.restartSidecar();
      await untilServedBy("pod-a", "pod-b", "web2");
    });

    await test.step("sidecar: a deleted pod loses no request", async () => {
      await losesNoRequest(lb, () => podB.delete());
      assert.deepEqual(await whoServes(lb), ["pod-a", "web2"]);
      assert.match(await memberAt(lb, "pod-b"), / left /);
    });
  },
});

function startService(
  engine: Engine,
  service: keyof Services,
  name: string,
  changes: Partial<Service> = {},
): Container {
  const [, entrypoint = ""] =
    /^ENTRYPOINT (.*)$/m.exec(read("packaging/compose/Dockerfile")) ?? [];
  const { command, environment, tmpfs, read_only } = {
    ...SERVICES[service],
    ...changes,
  };
  return engine.start(engine.addHost(name, service), {
    command: [...JSON.parse(entrypoint), ...command],
    env: environment,
    tmpfs,
    isWritable: !read_only,
  });
}

/** A pod of the Deployment. The nginx of the Compose example is its application. */
class Pod {
  readonly #engine: Engine;
  #sidecar: Container | undefined;
  #application: Container | undefined;

  constructor(engine: Engine, readonly host: Host) {
    this.#engine = engine;
  }

  /** Starts the sidecar, and waits for its startup probe. */
  async startSidecar(): Promise<void> {
    const fields: Record<string, string> = {
      "metadata.name": this.host.name,
      "status.podIP": this.host.address,
    };
    const env: Record<string, string> = {};
    // Kubernetes expands only the variables that are defined before.
    const expand = (text: string) =>
      text.replaceAll(/\$\((\w+)\)/g, (whole, name) => env[name] ?? whole);
    for (const { name, value = "", valueFrom } of SIDECAR.env) {
      env[name] = fields[valueFrom?.fieldRef.fieldPath ?? ""] ?? expand(value);
    }
    const command = ["serf", ...SIDECAR.args.map(expand)];
    this.#sidecar = this.#engine.start(this.host, { command, env });
    await untilTrue("it has started", () => this.passes("startupProbe"), {
      explain: this.#engine.explain,
    });
  }

  startApplication(): void {
    const { command, tmpfs } = SERVICES.web;
    this.#application = this.#engine.start(this.host, { command, tmpfs });
  }

  async passes(probe: "startupProbe" | "livenessProbe"): Promise<boolean> {
    const { path, port } = SIDECAR[probe].httpGet;
    const { containerPort } = SIDECAR.ports.find(({ name }) => name === port) ??
      assert.fail(port);
    const answer = await request(this.host, containerPort, `GET ${path}`);
    return answer.status === 200;
  }

  /** As after a failed liveness probe. */
  async restartSidecar(): Promise<void> {
    await (await preStop(this.#sidecar, SIDECAR)).stop();
    await this.startSidecar();
  }

  /** All hooks start at once, and the sidecar is stopped last. */
  async delete(): Promise<void> {
    const [sidecar] = await Promise.all([
      preStop(this.#sidecar, SIDECAR),
      preStop(this.#application, APPLICATION).then((it) => it.stop("SIGQUIT")),
    ]);
    assert.equal(await sidecar.stop(), 0);
    this.#engine.removeHost(this.host);
  }
}

async function preStop(
  container: Container | undefined,
  { lifecycle }: PodContainer,
): Promise<Container> {
  assert.ok(container);
  const { code, stderr } = await container.exec(
    ...lifecycle.preStop.exec.command,
  );
  assert.equal(code, 0, stderr);
  return container;
}

/** One request on a new connection, which no client repeats. */
async function request(
  { address }: Host,
  port: number,
  line: string,
): Promise<{ status: number; body: string }> {
  const connection = await Deno.connect({ hostname: address, port });
  const headers = `Host: ${address}:${port}\r\nContent-Length: 0`;
  const text = `${line} HTTP/1.0\r\n${headers}\r\n\r\n`;
  await connection.write(new TextEncoder().encode(text));
  const answer = await new Response(connection.readable).text();
  const [head = "", body = ""] = answer.split("\r\n\r\n");
  return { status: Number(head.split(" ")[1]), body: body.trim() };
}

/** The names of the servers that answer a dozen requests. Throws if one fails. */
async function whoServes(lb: Container): Promise<string[]> {
  const names = new Set<string>();
  for (let count = 0; count < 12; count++) {
    const { status, body } = await request(lb.host, PORT, "POST /");
    assert.equal(status, 200, body);
    names.add(body);
  }
  return [...names].sort();
}

/** Sends requests during a change. HAProxy must not even have to retry one. */
async function losesNoRequest(
  lb: Container,
  change: () => Promise<void>,
): Promise<void> {
  const logStart = lb.stdout.length;
  let isDone = false;
  const send = async () => {
    while (!isDone) {
      await whoServes(lb);
      await pause(20);
    }
  };
  await Promise.all([send(), change().finally(() => isDone = true)]);
  const retries = lb.stdout.slice(logStart).matchAll(/\/(\S?\d+) \S+ "POST /g);
  assert.deepEqual(new Set([...retries].map(([, n]) => n)), new Set(["0"]));
}

/** The line of a member in `serf members`. */
async function memberAt(container: Container, name: string): Promise<string> {
  return (await container.exec("serf", "members", `-name=${name}`)).stdout;
}
