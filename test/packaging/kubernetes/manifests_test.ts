/**
 * Checks the manifests without a cluster: their names refer to each other, the agent accepts their
 * settings, and their tokens keep other pods out. `real_cluster.ts` applies them.
 */

import assert from "node:assert/strict";
import { parseAllDocuments } from "yaml";
import { TestAgent } from "../../agent/test_agent.ts";
import { serf } from "../../tools/command.ts";
import { rawCheck } from "../../parts/checks/timeline.ts";
import { servePort } from "../../tools/http_port.ts";
import { type Folder, tempFolder } from "../../tools/folder.ts";
import { run } from "../../tools/run.ts";
import { SERF } from "../../tools/serf.ts";
import { commandsBelow } from "../engines.ts";
import { filesBelow, read } from "../tools.ts";

interface Named {
  readonly name: string;
}

interface Variable extends Named {
  readonly value?: string;
  readonly valueFrom?: { readonly secretKeyRef?: Named & { key: string } };
}

interface Container extends Named {
  readonly args?: readonly string[];
  readonly env?: readonly Variable[];
  readonly ports: readonly Named[];
  readonly volumeMounts: readonly Named[];
  readonly livenessProbe: { readonly httpGet: { readonly port: string } };
}

/** The values that Kubernetes takes from the pod. */
const POD_FIELDS: Readonly<Record<string, string>> = {
  POD_IP: "127.0.0.1",
  POD_NAME: "pod",
  NODE_NAME: "node",
};

for (const file of filesBelow("packaging/kubernetes")) {
  const objects = parseAllDocuments(read(file)).map((each) => each.toJS());
  const service = objects.find(({ kind }) => kind === "Service").spec;
  const workload = objects.at(-1).spec;
  const pod = workload.template.spec;
  const [agent, ...applications] = [
    ...pod.initContainers ?? [],
    ...pod.containers,
  ] as [Container, ...Container[]];

  Deno.test(`${file}: selectors, volumes and the probe's port exist`, () => {
    const { labels } = workload.template.metadata;
    assert.deepEqual(workload.selector.matchLabels, labels);
    assert.deepEqual([service.clusterIP, service.selector], ["None", labels]);
    const claims: { metadata: Named }[] = workload.volumeClaimTemplates ?? [];
    const volumes = [...pod.volumes, ...claims.map(({ metadata }) => metadata)];
    assert.deepEqual(namesOf(agent.volumeMounts), namesOf(volumes));
    assert.ok(namesOf(agent.ports).has(agent.livenessProbe.httpGet.port));
  });

  Deno.test(`${file}: the agent accepts its arguments and variables`, async () => {
    using folder = await secrets();
    const { args, env } = commandOf(agent, folder);
    const { code, stdout, stderr } = await run([...SERF, ...args, "-check"], {
      env,
    });
    assert.equal(code, 0, stdout + stderr);
  });

  Deno.test(`${file}: other pods read no events, and the pod's own programs work`, async () => {
    using folder = await secrets();
    const { env } = commandOf(agent, folder);
    const settings = JSON.parse(env.SERF_LOCAL_CONFIG ?? "{}");
    const access = {
      rpcAuth: settings.rpc_auth ?? "",
      tokensFile: settings.tokens_file ?? "",
    };
    await using pod = await TestAgent.start("pod", access);
    const checks = [rawCheck({ name: "jobs", ttl: "1m" })];
    await pod.reload({ ...access, checks });
    await using port = await servePort(pod.agent);
    const statusOf = async (path: string, init?: RequestInit) => {
      const { status, body } = await fetch(`${port.url}/${path}`, init);
      await body?.cancel();
      return status;
    };
    for (const path of ["v1/events?recent=9", "v1/event-log", "v1/queries"]) {
      assert.equal(await statusOf(path), 401, path);
    }
    const report = { method: "PUT" };
    assert.equal(await statusOf("v1/agent/check/fail/jobs", report), 401);
    for (const path of ["healthz", "readyz", "metrics", "v1/members"]) {
      assert.equal(await statusOf(path), 200, path);
    }

    const exitCodeOf = async (token = "", command: string, ...args: string[]) =>
      (await serf([command, ...args, `-rpc-auth=${token}`], { agent: pod }))
        .code;
    assert.equal(await exitCodeOf(env.SERF_RPC_AUTH, "drain", "-reason=x"), 0);
    assert.equal(await exitCodeOf("", "members"), 0);
    for (const application of applications) {
      const token = commandOf(application, folder).env.SERF_RPC_AUTH;
      assert.equal(await exitCodeOf(token, "check", "pass", "jobs"), 0);
      await using client = await pod.connect(token);
      await assert.rejects(client.listKeys(), /Permission denied/);
    }
  });
}

Deno.test("the sidecar drains its member while the application still runs", () => {
  const [, deployment] = parseAllDocuments(
    read("packaging/kubernetes/sidecar.yaml"),
  );
  const { initContainers, containers } = deployment?.toJS().spec.template.spec;
  const hooks = [...initContainers, ...containers]
    .map(({ lifecycle }) => lifecycle.preStop.exec.command.join(" "));
  assert.match(hooks.join("\n"), /^serf drain\b.*\nsleep \d+$/);
});

/** Runs the page's commands, and returns a folder with a file for each key of their secrets. */
async function secrets(): Promise<Folder> {
  const folder = tempFolder();
  const script = `cd "$0"
    docker() { head -c 32 /dev/urandom | base64; }
    kubectl() {
      case $5 in
        --from-file=secret.json=*) cat > secret.json ;;
        --from-env-file=*) mkdir "$4"; while read -r line; do
          printf %s "\${line#*=}" > "$4/\${line%%=*}"; done ;;
      esac
    }
    ${commandsBelow("Kubernetes").join("")}`;
  const { code, stderr } = await run(["sh", "-ec", script, folder.path]);
  assert.equal(code, 0, stderr);
  return folder;
}

/** The arguments and variables of a container, with its directories moved into the folder. */
function commandOf(
  container: Container,
  folder: Folder,
): { args: string[]; env: Record<string, string> } {
  const env: Record<string, string> = {};
  // Kubernetes expands only the variables that are defined before.
  const expand = (text: string) =>
    text.replaceAll(/\$\((\w+)\)/g, (_, name) => env[name] ?? assert.fail(name))
      .replaceAll("/run/secrets/serf-tokens", folder.at("serf-tokens"))
      .replaceAll(/\/(etc|run\/secrets|var\/lib)\/serf/g, folder.path);
  for (const { name, value, valueFrom } of container.env ?? []) {
    const secret = valueFrom?.secretKeyRef;
    env[name] = value !== undefined
      ? expand(value)
      : secret !== undefined
      ? folder.read(`${secret.name}/${secret.key}`)
      : POD_FIELDS[name] ?? assert.fail(name);
  }
  return { args: container.args?.map(expand) ?? [], env };
}

function namesOf(items: readonly Named[]): Set<string> {
  return new Set(items.map(({ name }) => name));
}
