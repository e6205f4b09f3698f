/**
 * Checks the manifests without a cluster: their names refer to each other, and the agent accepts
 * their settings. `real_cluster.ts` applies them.
 */

import assert from "node:assert/strict";
import { parseAllDocuments } from "yaml";
import { randomKey } from "../../tools/e2e/harness.ts";
import { tempFolder } from "../../tools/folder.ts";
import { run } from "../../tools/run.ts";
import { SERF } from "../../tools/serf.ts";
import { filesBelow, read } from "../tools.ts";

interface Named {
  readonly name: string;
}

interface Container extends Named {
  readonly args: readonly string[];
  readonly env: readonly (Named & { readonly value?: string })[];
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
  const agent: Container = (pod.initContainers ?? pod.containers)[0];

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
    using folder = tempFolder({
      "secret.json": JSON.stringify({ encrypt_key: randomKey(32) }),
    });
    const env: Record<string, string> = {};
    // Kubernetes expands only the variables that are defined before.
    const expand = (text: string) =>
      text.replaceAll(
        /\$\((\w+)\)/g,
        (_, name) => env[name] ?? assert.fail(name),
      )
        .replaceAll(/\/(etc|run\/secrets|var\/lib)\/serf/g, folder.path);
    for (const { name, value } of agent.env) {
      env[name] = value === undefined
        ? POD_FIELDS[name] ?? assert.fail(name)
        : expand(value);
    }
    const args = [...agent.args.map(expand), "-check"];
    const { code, stdout, stderr } = await run([...SERF, ...args], { env });
    assert.equal(code, 0, stdout + stderr);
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

function namesOf(items: readonly Named[]): Set<string> {
  return new Set(items.map(({ name }) => name));
}
