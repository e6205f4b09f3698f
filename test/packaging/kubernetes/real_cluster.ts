/**
 * The manifests in a real Kubernetes of two nodes, with the commands of
 * `docs/reference/containers.md`. This takes minutes and 3 GB of memory, so the name of the file
 * keeps it out of both tiers. `deno task test:kubernetes` runs it.
 */

import assert from "node:assert/strict";
import { parse } from "yaml";
import { hasMicromamba } from "../../installing.ts";
import {
  type EngineHost,
  fetched,
} from "../../tools/containers/engine_host.ts";
import { randomKey } from "../../tools/e2e/harness.ts";
import { lacks, lacksAbility } from "../../tools/programs.ts";
import {
  commandsBelow,
  lacksDocker,
  startDocker,
  Traffic,
} from "../engines.ts";
import { read } from "../tools.ts";

const [CREATE_TOKENS = "", INSTALL_SIDECAR = ""] = commandsBelow("Kubernetes");
const IMAGE = "registry.example.com/serf";
const APPLICATION = /image: (\S*nginx\S*)/
  .exec(read("packaging/kubernetes/sidecar.yaml"))?.[1];

/** Makes substitutes for the images of registries, and the Compose example's load balancer. */
const SAVE_IMAGES = `
docker build -t pause - << 'END'
FROM base
USER 65535
ENTRYPOINT ["sleep", "infinity"]
END
docker build -t ${APPLICATION} -f - /run/checkout/packaging/compose << 'END'
FROM base
RUN apt-get update && apt-get install -y --no-install-recommends nginx-light
COPY --chmod=644 nginx.conf /etc/nginx/
USER 101
STOPSIGNAL SIGQUIT
CMD ["nginx", "-e", "stderr"]
END
docker build -t lb:test --target lb /run/checkout/packaging/compose
docker tag serf:released ${IMAGE}:released
docker tag serf:current ${IMAGE}:current
docker save -o images.tar pause ${APPLICATION} lb:test ${IMAGE}`;

/** A load balancer that knows only `web-seeds`, and a name for it. */
function loadBalancer(): object[] {
  const { command, environment } = parse(read("packaging/compose/compose.yaml"))
    .services.lb;
  const { encrypt_key: _, ...settings } = JSON.parse(
    environment.SERF_LOCAL_CONFIG,
  );
  const value = JSON.stringify({ ...settings, retry_join: ["web-seeds"] });
  const labels = { app: "lb" };
  const metadata = { name: "lb", labels };
  const container = {
    name: "serf",
    image: "lb:test",
    args: command,
    env: [{ name: "SERF_LOCAL_CONFIG", value }],
    volumeMounts: [
      { name: "run", mountPath: "/run/haproxy" },
      {
        name: "key",
        mountPath: "/etc/serf/secret.json",
        subPath: "secret.json",
      },
    ],
  };
  const volumes = [
    { name: "run", emptyDir: {} },
    { name: "key", secret: { secretName: "serf" } },
  ];
  return [
    { kind: "Pod", metadata, spec: { containers: [container], volumes } },
    {
      kind: "Service",
      metadata,
      spec: { clusterIP: "None", selector: labels },
    },
  ];
}

/** A volume for the StatefulSet, in place of a provisioner. */
function volume(name: string): object {
  const anyNode = { key: "kubernetes.io/os", operator: "Exists" };
  return {
    kind: "PersistentVolume",
    metadata: { name },
    spec: {
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteOnce"],
      local: { path: `/run/home/${name}` },
      nodeAffinity: {
        required: { nodeSelectorTerms: [{ matchExpressions: [anyNode] }] },
      },
    },
  };
}

Deno.test({
  name: "the manifests work in Kubernetes",
  ignore: await lacksDocker() || lacks("openssl") ||
    lacksAbility("micromamba", await hasMicromamba()),
  fn: async (test) => {
    await using host = await startDocker({
      kubernetes: await fetched("kubernetes"),
    });
    await host.call(`cp -r /run/checkout/packaging .\n${SAVE_IMAGES}`);
    await host.startDaemon(
      "cluster",
      "bash /run/checkout/test/tools/containers/cluster.sh ~/images.tar",
    );
    await host.until("kubectl get serviceaccount default");
    await host.until(
      "kubectl wait --for=condition=Ready node/node1 node/node2",
    );

    await host.call(CREATE_TOKENS);

    const tests = {
      sidecar: testSidecar,
      statefulset: testStatefulSet,
      daemonset: testDaemonSet,
    };
    for (const [name, testManifest] of Object.entries(tests)) {
      if (
        !await test.step(`${name}.yaml`, (test) => testManifest(host, test))
      ) {
        const state = await host.run(
          "kubectl get pods -o wide; kubectl events | tail -30",
        );
        console.info(state.stdout);
      }
      await host.call(`
        kubectl delete --ignore-not-found --cascade=foreground -f ${
          manifest(name)
        }
        kubectl delete --ignore-not-found pod/lb secret/serf`);
    }
  },
});

async function testSidecar(
  host: EngineHost,
  test: Deno.TestContext,
): Promise<void> {
  await enforce(host, "restricted");
  await setImage(host, "sidecar", "released");
  assert.match(await host.call(INSTALL_SIDECAR), /^web-.* alive /m);
  await enforce(host, "baseline");
  await create(host, loadBalancer());
  await host.call("kubectl wait --for=condition=Ready pod/lb --timeout=5m");
  await enforce(host, "restricted");
  const address = await host.call(
    "kubectl get pod lb -o jsonpath={.status.podIP}",
  );
  const traffic = new Traffic(host, { address, logCommand: "kubectl logs lb" });
  const untilServed = async (count: number) =>
    traffic.untilServedBy(await pods(host, "web", count));
  await untilServed(3);

  await test.step("an update from the last release loses no request", async () => {
    await traffic.assertNoneLost(async () => {
      await update(host, "sidecar", "deployment/web");
      await pods(host, "web", 3);
    });
    await untilServed(3);
    await assertHealthy(host, await pods(host, "web", 3), 4);
  });

  await test.step("a deleted pod loses no request", async () => {
    const [pod] = await pods(host, "web", 3);
    await traffic.assertNoneLost(() => host.call(`kubectl delete pod ${pod}`));
    await host.until(`kubectl exec lb -- serf members -name=${pod}`, / left /);
    await untilServed(3);
  });

  await test.step("an agent that the kubelet restarts is not drained", async () => {
    const [pod] = await pods(host, "web", 3);
    // What the kubelet does after a failed liveness probe, which would take a minute.
    await host.call(`kubectl exec ${pod} -c serf -- serf drain`);
    await host.run(`kubectl exec ${pod} -c serf -- sh -c 'kill 1'`);
    const restarts = "{.status.initContainerStatuses[0].restartCount}";
    await host.until(`kubectl get pod ${pod} -o 'jsonpath=${restarts}'`, /^1$/);
    await untilServed(3);
  });

  await test.step("key rotation does not wait for replaced pods", async () => {
    const key = randomKey(32);
    const rotate = "serf keys -rotate -new=- -keep-old=0";
    await host.call(`kubectl exec -i deployment/web -c serf -- ${rotate}`, key);
    await setKey(host, key);
    const keys = await host.call("kubectl exec lb -- serf keys -list");
    assert.deepEqual(keys.match(/\S{43}=/g), [key]);
  });

  await test.step("with the load balancer in retry_join, a first pod finds it", async () => {
    await host.call(`kubectl scale deployment/web --replicas=0`);
    await pods(host, "web", 0);
    // `web-seeds` now selects no pod, so the load balancer cannot find the new one by itself.
    await host.call(`
      sed -i 's/"web-seeds"]/"web-seeds", "lb"]/; s/replicas: 3/replicas: 1/
        0,/app: web/s//app: none/' ${manifest("sidecar")}
      kubectl apply -f ${manifest("sidecar")}`);
    await untilServed(1);
  });
}

async function testStatefulSet(
  host: EngineHost,
  test: Deno.TestContext,
): Promise<void> {
  const volumes = ["volume0", "volume1", "volume2"];
  await host.call(`mkdir ${volumes.join(" ")}`);
  await create(host, volumes.map(volume));
  await enforce(host, "restricted");
  await installAndUpdate(host, "statefulset", 3);

  await test.step("a pod that is scaled away leaves, and loses its claim", async () => {
    await host.call("kubectl scale statefulset/serf --replicas=2");
    await host.until(
      "kubectl exec serf-0 -- serf members -name=serf-2",
      / left\b/,
    );
    await host.until("kubectl get pvc -o name | wc -l", /^2$/);
  });

  await test.step("a pod with a wrong key is alive but not ready", async () => {
    await setKey(host, randomKey(32));
    await host.call("kubectl rollout restart statefulset/serf");
    await host.until("kubectl logs serf-0", /no installed keys could decrypt/);
    await host.until("kubectl logs serf-1", /agent: joining: /);
    assert.equal(await statusOf(host, "serf-1", "healthz"), "200");
    assert.equal(await statusOf(host, "serf-1", "readyz"), "503");
  });
}

async function testDaemonSet(host: EngineHost): Promise<void> {
  await enforce(host, "privileged");
  await installAndUpdate(host, "daemonset", 2);
  assert.match(
    await host.call("kubectl exec daemonset/serf -- serf members -name=node2"),
    /^node2 +10\.99\.0\.12:7946 +alive/,
  );
}

/** Installs the last release with a manifest whose workload is named `serf`, and updates it. */
async function installAndUpdate(
  host: EngineHost,
  kind: string,
  podCount: number,
): Promise<void> {
  await setKey(host, randomKey(32));
  await setImage(host, kind, "released");
  await apply(host, kind, `${kind}/serf`);
  await update(host, kind, `${kind}/serf`);
  await assertHealthy(host, await pods(host, "serf", podCount), podCount);
}

/**
 * Each pod runs the current image, encrypts, ignores no file, sees all members alive, and
 * shows other pods its metrics, but not its events.
 */
async function assertHealthy(
  host: EngineHost,
  names: readonly string[],
  memberCount: number,
): Promise<void> {
  for (const pod of names) {
    const serf = `kubectl exec ${pod} -c serf -- serf`;
    await host.until(
      `${serf} members -status=alive | wc -l`,
      new RegExp(`^${memberCount}$`),
    );
    assert.equal(await host.call(`${serf} members -status=failed`), "");
    assert.match(await host.call(`${serf} info`), /encrypted = true/);
    assert.match(
      await host.call(`kubectl get pod ${pod} -o yaml`),
      /serf:current/,
    );
    assert.doesNotMatch(
      await host.call(`kubectl logs ${pod} -c serf`),
      /is not read/,
    );
    assert.equal(await statusOf(host, pod, "metrics"), "200");
    assert.equal(await statusOf(host, pod, "v1/event-log"), "401");
  }
}

/** The status of a pod's response to an HTTP request without a token. */
async function statusOf(
  host: EngineHost,
  pod: string,
  path: string,
): Promise<string> {
  const address = await host.call(
    `kubectl get pod ${pod} -o jsonpath={.status.podIP}`,
  );
  return await host.call(
    `curl -so /dev/null -m 9 -w '%{http_code}' ${address}:7380/${path}`,
  );
}

/** The path of the host's copy of a manifest. */
function manifest(name: string): string {
  return `packaging/kubernetes/${name}.yaml`;
}

async function setImage(
  host: EngineHost,
  name: string,
  tag: string,
): Promise<void> {
  await host.call(`sed -i 's|${IMAGE}.*|${IMAGE}:${tag}|' ${manifest(name)}`);
}

async function apply(
  host: EngineHost,
  name: string,
  workload: string,
): Promise<void> {
  await host.call(`kubectl apply -f ${manifest(name)}
    kubectl rollout status ${workload}`);
}

/** Updates to the current image, as the page says. */
async function update(
  host: EngineHost,
  name: string,
  workload: string,
): Promise<void> {
  await setImage(host, name, "current");
  await apply(host, name, workload);
}

async function create(
  host: EngineHost,
  objects: readonly object[],
): Promise<void> {
  const texts = objects.map((each) =>
    JSON.stringify({ apiVersion: "v1", ...each })
  );
  await host.call("kubectl create -f -", texts.join("\n"));
}

async function setKey(host: EngineHost, key: string): Promise<void> {
  await host.call("kubectl delete --ignore-not-found secret serf");
  const stringData = { "secret.json": JSON.stringify({ encrypt_key: key }) };
  await create(host, [{
    kind: "Secret",
    metadata: { name: "serf" },
    stringData,
  }]);
}

/** Sets the Pod Security Standard that new pods must meet. */
async function enforce(host: EngineHost, level: string): Promise<void> {
  const label = `pod-security.kubernetes.io/enforce=${level}`;
  await host.call(`kubectl label --overwrite namespace default ${label}`);
}

/** Waits until an application has this many pods, and returns their names. */
async function pods(
  host: EngineHost,
  app: string,
  count: number,
): Promise<string[]> {
  const list = `kubectl get pods -l app=${app} -o name`;
  await host.until(`${list} | wc -l`, new RegExp(`^${count}$`));
  return (await host.call(list)).match(/(?<=^pod\/).+/gm) ?? [];
}
