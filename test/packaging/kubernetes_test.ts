/**
 * The manifests for Kubernetes: their types are those of its API, and agents with their
 * arguments find each other.
 *
 * A pod is a process here. It has a host name, an address on loopback and a `/run` of its
 * own, as Kubernetes would fill it. A small server stands for the API.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { randomKey } from "../tools/e2e/harness.ts";
import { runCli } from "../tools/e2e/programs.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { SerfProcess } from "../tools/process.ts";
import {
  lacks,
  lacksMoreLoopbacks,
  lacksOwnMounts,
} from "../tools/programs.ts";
import { ROOT, run } from "../tools/run.ts";
import { tempFolder } from "../tools/folder.ts";
import { untilTrue } from "../tools/until.ts";
import { filesBelow, read } from "./tools.ts";

const FILES = filesBelow("packaging/kubernetes");
const CERTIFICATES = join(ROOT, "test/access/certificates");
const DEADLINE_MS = 60_000;
const NAMESPACE = "prod";

/** Where the package with the types has those of each version. */
const TYPES: Readonly<Record<string, string>> = {
  "apps/v1": "apps/v1.d.ts",
  "rbac.authorization.k8s.io/v1": "rbac/v1.d.ts",
  "v1": "core/v1.d.ts",
};

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
}

interface Container {
  readonly args: readonly string[];
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
  }[];
  readonly ports: readonly {
    readonly name: string;
    readonly containerPort: number;
  }[];
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
}

/** What the tests read of an object; the types of the API are checked apart. */
interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly rules?: readonly {
    readonly apiGroups: readonly string[];
    readonly resources: readonly string[];
    readonly verbs: readonly string[];
  }[];
  readonly spec?: {
    readonly ports?: readonly {
      readonly name: string;
      readonly port: number;
    }[];
    readonly template?: {
      readonly spec: { readonly containers: readonly [Container] };
    };
  };
}

/** Kubernetes reads YAML 1.1, where 0440 is octal. */
function objectsIn(path: string): Manifest[] {
  return parseAllDocuments(read(path), { version: "1.1" })
    .map((document) => document.toJS({ maxAliasCount: 0 }));
}

Deno.test("the manifests for Kubernetes have the types of its API", async () => {
  using folder = tempFolder();
  const lines = FILES.flatMap(objectsIn).flatMap((object, index) => [
    `import type { ${object.kind} as Type${index} } from ` +
    `"kubernetes-types/${TYPES[object.apiVersion]}";`,
    `export const object${index}: Type${index} = ${JSON.stringify(object)};`,
  ]);
  const wrong = lines.find((line) => line.includes('"hostNetwork"')) ?? "";
  lines.push(
    "// @ts-expect-error A misspelled field is noticed.",
    wrong.replace(/object\d+/, "wrong").replace("hostNetwork", "hostNetwerk"),
  );
  const file = `${folder.path}/objects.ts`;
  Deno.writeTextFileSync(file, lines.join("\n"));
  const { code, stderr } = await run([
    ...[Deno.execPath(), "check", "--config=deno.json", file],
  ]);
  assert.equal(code, 0, stderr);
});

/** Gives a pod what it has of its own, then starts its container. */
const IN_POD = `
mount --bind "$0" /run
echo "$1" > /proc/sys/kernel/hostname
shift
exec "$@"`;

interface World {
  readonly folder: string;
  readonly apiPort: number;
  /** For gossip. On this machine, another agent may have the usual one at all addresses. */
  readonly port: number;
  readonly key: string;
}

class Pod implements AsyncDisposable {
  readonly #container: Container;
  readonly #process: SerfProcess;
  /** For commands inside of the container. */
  readonly env: Readonly<Record<string, string>>;

  constructor(
    container: Container,
    readonly name: string,
    readonly address: string,
    { folder, apiPort, port, key }: World,
  ) {
    this.#container = container;
    const place = `${folder}/${name}`;
    for (const each of ["etc", "data", "run/secrets/serf/..1"]) {
      Deno.mkdirSync(`${place}/${each}`, { recursive: true });
    }
    const inPlace = (text: string) =>
      text.replaceAll("/etc/serf", `${place}/etc`)
        .replaceAll("/var/lib/serf", `${place}/data`);
    const settings = inPlace(read("packaging/config/service.json"));
    Deno.writeTextFileSync(`${place}/etc/serf.json`, settings);

    // The files of a secret are links, so that all of them change at once.
    const secret = `${place}/run/secrets/serf`;
    const secrets = JSON.stringify({ encrypt_key: key });
    Deno.writeTextFileSync(`${secret}/..1/secret.json`, secrets);
    Deno.symlinkSync("..1", `${secret}/..data`);
    Deno.symlinkSync("..data/secret.json", `${secret}/secret.json`);
    const account = `${place}/run/secrets/kubernetes.io/serviceaccount`;
    Deno.mkdirSync(account, { recursive: true });
    Deno.copyFileSync(`${CERTIFICATES}/ca.pem`, `${account}/ca.crt`);
    Deno.writeTextFileSync(`${account}/namespace`, NAMESPACE);
    Deno.writeTextFileSync(`${account}/token`, name);

    const fields: Record<string, string> = {
      "spec.nodeName": name,
      "status.podIP": address,
    };
    const given = container.env.map(({ name, value, valueFrom }) => {
      const field = valueFrom?.fieldRef.fieldPath ?? "";
      return [name, value ?? fields[field] ?? assert.fail(field)];
    });
    // Pods with an own network have an own port 7373, too.
    this.env = {
      SERF_RPC_ADDR: "unix:///var/lib/serf/rpc.sock",
      ...Object.fromEntries(given),
    };
    this.env = Object.fromEntries(
      Object.entries(this.env).map(([name, value]) => [name, inPlace(value)]),
    );
    const args = container.args.map((arg) =>
      inPlace(arg).replace(/^-bind=.*/, `$&:${port}`).replaceAll(
        /\$\((\w+)\)/g,
        (_, name) => this.env[name] ?? assert.fail(name),
      )
    );
    if (!args.some((arg) => arg.startsWith("-rpc-addr="))) {
      args.push(`-rpc-addr=${this.env["SERF_RPC_ADDR"]}`);
    }
    this.#process = new SerfProcess(args, {
      through: ["unshare", "-mu", "sh", "-ec", IN_POD, `${place}/run`, name],
      env: {
        KUBERNETES_SERVICE_HOST: "127.0.0.1",
        KUBERNETES_SERVICE_PORT_HTTPS: `${apiPort}`,
      },
    });
  }

  /** Asks as the kubelet does. */
  async passes(probe: "livenessProbe" | "readinessProbe"): Promise<unknown> {
    const { path, port } = this.#container[probe].httpGet;
    const { containerPort } =
      this.#container.ports.find(({ name }) => name === port) ??
        assert.fail(port);
    const answer = await fetch(
      `http://${this.address}:${containerPort}${path}`,
    );
    const text = await answer.text();
    return answer.ok || text;
  }

  async members(): Promise<string[]> {
    const { stdout } = await runCli("ours", ["members", "-format=json"], {
      env: this.env,
    });
    const { members } = JSON.parse(stdout) as {
      members: { name: string; addr: string; status: string }[];
    };
    return members.map(({ name, addr, status }) => `${name} ${addr} ${status}`)
      .sort();
  }

  /** Ends the pod as Kubernetes does. */
  async terminate(): Promise<number> {
    this.#process.signal("SIGTERM");
    return (await this.#process.ended()).code;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#process.kill();
  }
}

// `examples_test.ts` runs the sidecar.
for (const file of FILES.filter((file) => !file.endsWith("/sidecar.yaml"))) {
  Deno.test({
    name: `${file}: agents in pods find each other, and leave on SIGTERM`,
    ignore: lacks("unshare") || lacksOwnMounts() || lacksMoreLoopbacks(),
    fn: () => testPods(objectsIn(file)),
  });
}

async function testPods(objects: readonly Manifest[]): Promise<void> {
  using folder = tempFolder();
  const one = (kind: string) =>
    objects.find((object) => object.kind === kind) ?? assert.fail(kind);
  const container = objects.flatMap(({ spec }) =>
    spec?.template?.spec.containers ?? []
  )[0] as Container;
  // No other test has these.
  const network = `127.${(Deno.pid >> 8) % 250 + 2}.${Deno.pid % 256}`;
  const addresses = [`${network}.1`, `${network}.2`] as const;

  const { port } = freeAddress(addresses[0]);

  /** The only question that the role of the pods allows. */
  const service = one("Service");
  const ports = service.spec?.ports ?? [];
  assert.deepEqual(ports.map(({ port }) => port), [7946]);
  const [rule] = one("Role").rules ?? [];
  assert.deepEqual(rule?.verbs, ["list"]);
  const allowed = `/apis/${rule.apiGroups}/v1/namespaces/${NAMESPACE}/` +
    `${rule.resources}?limit=5&labelSelector=` +
    encodeURIComponent(`kubernetes.io/service-name=${service.metadata.name}`);
  await using api = Deno.serve({
    hostname: "127.0.0.1",
    port: 0,
    onListen() {},
    cert: Deno.readTextFileSync(`${CERTIFICATES}/one.pem`),
    key: Deno.readTextFileSync(`${CERTIFICATES}/one.key`),
  }, ({ url }) =>
    url.endsWith(allowed)
      ? Response.json({
        items: [{
          ports: ports.map((each) => ({ ...each, port })),
          endpoints: addresses.map((address) => ({ addresses: [address] })),
        }],
      })
      : new Response("Forbidden", { status: 403 }));

  const world = {
    folder: folder.path,
    apiPort: api.addr.port,
    port,
    key: randomKey(32),
  };
  await using a = new Pod(container, "pod-a", addresses[0], world);
  const until = (what: string, check: () => Promise<unknown>) =>
    untilTrue(what, check, { withinMs: DEADLINE_MS });
  await until("a is alive", () => a.passes("livenessProbe"));
  // Alone it is not ready.
  assert.match(`${await a.passes("readinessProbe")}`, /"ok":false/);
  await using b = new Pod(container, "pod-b", addresses[1], world);
  for (const pod of [a, b]) {
    await until(`${pod.name} is ready`, () => pod.passes("readinessProbe"));
  }
  const [seenA, seenB] = [
    `pod-a ${addresses[0]}:${port}`,
    `pod-b ${addresses[1]}:${port}`,
  ];
  assert.deepEqual(await a.members(), [`${seenA} alive`, `${seenB} alive`]);
  const info = await runCli("ours", ["info"], { env: b.env });
  assert.match(info.stdout, /encrypted = true/);

  assert.equal(await b.terminate(), 0);
  assert.deepEqual(await a.members(), [`${seenA} alive`, `${seenB} left`]);
}
