/**
 * The image and the Compose example in a real Docker, with the commands of
 * `docs/reference/containers.md`. All steps share one engine, and each removes its containers.
 */

import assert from "node:assert/strict";
import type { EngineHost } from "../../tools/containers/engine_host.ts";
import { randomKey } from "../../tools/e2e/harness.ts";
import {
  commandsBelow,
  lacksDocker,
  startDocker,
  Traffic,
} from "../engines.ts";
import { read } from "../tools.ts";

const [FIRST_AGENTS = ""] = commandsBelow("Containers");
const [COMPOSE_UP = "", COMPOSE_DEPLOY = ""] = commandsBelow("Compose");
const [OPEN_RPC_PORT = ""] = commandsBelow("The image");

const SECRET = JSON.stringify({
  rpc_auth: "0123456789abcdef0123",
  encrypt_key: randomKey(32),
});
const IGNORED_FILE = /\/etc\/serf\/\S+(?= is not read)/g;
const REMOVE_ALL = `docker ps -aq | xargs -r docker rm --force --volumes
  docker network prune --force
  docker tag serf:current serf
  rm -rf example`;

type Step = (host: EngineHost, test: Deno.TestContext) => Promise<void>;

const STEPS: Readonly<Record<string, Step>> = {
  async "the first agents form a cluster, and leave when stopped"(host) {
    // `startDocker` has typed the first line.
    await host.call(withoutLastLine(FIRST_AGENTS.replace(/^.*/, "")));
    await host.until(lastLine(FIRST_AGENTS), /alive +role=web/);
    assert.deepEqual(await ignoredFiles(host, "serf1"), []);
    const healthCheck = await host.call(
      `docker inspect -f '{{join (slice .Config.Healthcheck.Test 1) " "}}' serf1`,
    );
    await host.call(`docker exec serf1 ${healthCheck}`);
    await assertLeaves(host, "serf2", "serf1");
  },

  async "the image has the licences"(host) {
    const text = await host.call(
      "docker run --rm --entrypoint cat serf /usr/share/doc/serf/copyright",
    );
    for (const part of [read("LICENSE").trim(), "liquidjs", "Deno"]) {
      assert.ok(text.includes(part), part);
    }
  },

  async "the image runs as any user, and read-only with a tmpfs"(host) {
    const flagsByUser = {
      7946: "--read-only --tmpfs /var/lib/serf --cap-drop ALL",
      0: "--user 0",
      1000680000: "--user 1000680000 --memory 1g --pids-limit 512",
    };
    for (const [user, flags] of Object.entries(flagsByUser)) {
      const id = await host.call(`docker run -d ${flags} serf`);
      await host.until(`docker exec ${id} serf members`, /alive/);
      const owner = `docker exec ${id} stat -c %u /var/lib/serf/snapshot`;
      assert.equal(await host.call(owner), user);
      assert.equal(await stop(host, id), "0");
    }
  },

  async "the page's flags for the RPC port keep the token and the key"(host) {
    await host.write("secret.json", SECRET);
    await host.call(`docker network create cluster\n${OPEN_RPC_PORT}`);
    assert.deepEqual(await ignoredFiles(host, "serf3"), []);
    const ask =
      "docker run --rm --network cluster serf info -rpc-addr=serf3:7373";
    const refused = await host.run(ask);
    assert.equal(refused.code, 1);
    assert.match(refused.stdout, /Authentication required/i);
    const info = await host.call(`${ask} -rpc-auth=0123456789abcdef0123`);
    assert.match(info, /encrypted = true/);
    assert.equal(await stop(host, "serf3"), "0");
  },

  async "an agent warns of a mounted file that it ignores"(host) {
    await host.write("secret.json", SECRET);
    const ignoredWith = async (name: string, flags: string) => {
      const mount = `-v "$PWD/secret.json:/etc/serf/${name}"`;
      const id = await host.call(`docker run -d ${mount} serf agent ${flags}`);
      return await ignoredFiles(host, id);
    };
    for (const name of ["secret.json", "serf.json"]) {
      const ignored = await ignoredWith(name, "-rpc-addr=0.0.0.0:7373");
      assert.deepEqual(ignored, [`/etc/serf/${name}`]);
    }
    const named = "-config-file=/etc/serf/secret.json";
    assert.deepEqual(await ignoredWith("secret.json", named), []);
  },

  async "an agent warns if the file to mount is missing"(host) {
    const output = await host.call(
      `docker run --rm -v "$PWD/missing.json:/etc/serf/key.json" \
        serf agent -config-dir=/etc/serf -check 2>&1`,
    );
    assert.match(output, /\/etc\/serf\/key.json is a directory/);
  },

  async "Compose: requests follow the containers"(host, test) {
    const traffic = await copyExample(host);
    const refused = await host.run("cd example; docker compose config");
    assert.match(refused.stderr, /SERF_KEY.*serf keygen/);
    await host.call("docker tag serf:released serf");
    await startExample(host);
    await traffic.untilServedBy(await replicas(host, 3));

    await test.step("an update from the last release loses no request", async () => {
      const old = await replicas(host, 3);
      await host.call(`docker tag serf:current serf`);
      await traffic.assertNoneLost(() =>
        host.call(`cd example\n${COMPOSE_DEPLOY}`)
      );
      const updated = await replicas(host, 3);
      await traffic.untilServedBy(updated);
      const hash = "sha256sum /usr/local/bin/serf";
      const current = await host.call(
        `docker run --rm --entrypoint env serf ${hash}`,
      );
      for (const name of updated) {
        assert.ok(!old.includes(name));
        assert.equal(await host.call(`docker exec ${name} ${hash}`), current);
        assert.deepEqual(await ignoredFiles(host, name), []);
      }
    });

    await test.step("a new load balancer finds the replicas", async () => {
      await compose(host, "up -d --no-deps --force-recreate lb");
      await traffic.untilServedBy(await replicas(host, 3));
      assert.match(
        await compose(host, "exec lb serf info"),
        /encrypted = true/,
      );
      assert.deepEqual(await ignoredFiles(host, "example-lb-1"), []);
    });

    await test.step("a replica restarts if either process crashes", async () => {
      const names = await replicas(host, 3);
      // Process 1 starts the agent first.
      for (const [index, name] of names.slice(0, 2).entries()) {
        await host.call(`docker exec ${name} bash -c \
          'children=($(< /proc/1/task/1/children)); kill -9 \${children[${index}]}'`);
        await host.until(
          `docker inspect -f {{.RestartCount}} ${name}`,
          /^[1-9]/,
        );
        await traffic.untilServedBy(names);
      }
    });

    await test.step("a replica that fails its check gets no requests", async () => {
      const [name, ...others] = await replicas(host, 3);
      const signalWorkers = (signal: string) =>
        host.call(`docker exec ${name} bash -c \
          'pid=$(< /tmp/nginx.pid); kill -${signal} $(< /proc/$pid/task/$pid/children)'`);
      await signalWorkers("STOP");
      await host.until("docker exec example-lb-1 serf plugin status", /2 of 3/);
      await traffic.untilServedBy(others);
      await signalWorkers("CONT");
      await traffic.untilServedBy(await replicas(host, 3));
    });

    await test.step("scaling down loses no request", async () => {
      await traffic.assertNoneLost(() =>
        compose(host, "up -d --no-recreate --scale web=1")
      );
      await traffic.untilServedBy(await replicas(host, 1));
    });

    await test.step("a failed deploy keeps the old replicas", async () => {
      const old = await replicas(host, 1);
      const failures = {
        "RUN false": /The build failed/,
        "USER root\nRUN sed -i s/200/500/ /etc/nginx/nginx.conf\nUSER 7946":
          /Not healthy .* after 3 s/,
      };
      for (const [line, reason] of Object.entries(failures)) {
        await traffic.assertNoneLost(async () => {
          const { code, stderr } = await host.run(`cd example
            echo '${line}' >> Dockerfile
            ./deploy.sh 1 3`);
          assert.equal(code, 1);
          assert.match(stderr, reason);
        });
        await host.call(
          "cp /run/checkout/packaging/compose/Dockerfile example",
        );
        assert.deepEqual(await replicas(host, 1), old);
      }
    });

    await test.step("a deploy replaces surplus and stopped replicas", async () => {
      await compose(host, "up -d --build --no-recreate --scale web=2");
      const old = await replicas(host, 2);
      await traffic.untilServedBy(old);
      await stop(host, old[0] ?? "");
      await traffic.assertNoneLost(() => host.call("example/deploy.sh 1"));
      const [name = ""] = await replicas(host, 1);
      assert.ok(!old.includes(name));
      await traffic.untilServedBy([name]);
    });

    await test.step("the application has its input and exit code, but not the key", async () => {
      const { code, stdout: variables } = await host.run(
        `cd example
        echo 'env; exit 7' | docker compose run --rm --no-deps -T web sh`,
      );
      assert.equal(code, 7);
      assert.match(variables, /^STOP_SIGNAL=QUIT$/m);
      assert.doesNotMatch(variables, /^SERF_LOCAL_CONFIG=/m);
    });
  },

  async "Compose: a first deploy, with a second network"(host) {
    const traffic = await copyExample(host);
    // Docker gives the default route to the network whose name sorts first.
    await host.write(
      "example/compose.override.yaml",
      `{services: {web: {networks: [default, backend]}, lb: {networks: [default, backend]}},
        networks: {backend: {name: backend, external: true}}}`,
    );
    // A foreign agent with the same key and the name of a service must stay alone.
    await host.call(`cd example
      ${COMPOSE_UP.split("\n")[0]}
      . ./.env
      docker network create backend
      docker run -d --name web --network backend serf agent -encrypt="$SERF_KEY"`);
    await host.until("docker exec web serf members");
    await host.call(`cd example\n${COMPOSE_DEPLOY}`);
    await traffic.untilServedBy(await replicas(host, 3));
    assert.doesNotMatch(
      await host.call("docker exec web serf members"),
      /role=/,
    );
  },

  async "Compose: an image with another stop signal and health check"(host) {
    const traffic = await copyExample(host);
    await host.call(
      "printf 'STOPSIGNAL SIGQUIT\\nHEALTHCHECK NONE\\n' >> example/Dockerfile",
    );
    await startExample(host);
    const [name = "", ...others] = await replicas(host, 3);
    await traffic.untilServedBy([name, ...others]);
    await traffic.assertNoneLost(() =>
      assertLeaves(host, name, "example-lb-1")
    );
    const health = `docker inspect -f {{.State.Health.Status}} ${others[0]}`;
    assert.equal(await host.call(health), "healthy");
  },
};

Deno.test({
  name: "the image and the Compose example work in Docker",
  ignore: await lacksDocker(),
  fn: async (test) => {
    await using host = await startDocker();
    for (const [name, step] of Object.entries(STEPS)) {
      if (!await test.step(name, (test) => step(host, test))) {
        const logs = "docker ps -aq | xargs -rtn 1 docker logs --tail 30";
        console.info((await host.run(`${logs} 2>&1 | grep -v POST`)).stdout);
      }
      await host.call(REMOVE_ALL);
    }
  },
});

function lastLine(commands: string): string {
  return commands.trimEnd().split("\n").at(-1) ?? "";
}

function withoutLastLine(commands: string): string {
  return commands.replace(/.*\n$/, "");
}

/** The files that the agent of a container says it ignores. Waits for its start. */
async function ignoredFiles(
  host: EngineHost,
  container: string,
): Promise<string[]> {
  await host.until(`docker logs ${container}`, /EventMemberJoin/);
  const log = await host.call(`docker logs ${container} 2>&1`);
  return log.match(IGNORED_FILE) ?? [];
}

/** Stops a container, and returns its exit code. */
function stop(host: EngineHost, container: string): Promise<string> {
  return host.call(`docker stop ${container} > /dev/null
    docker inspect -f {{.State.ExitCode}} ${container}`);
}

/** Stops a container. The agent in the other container must see that it has left. */
async function assertLeaves(
  host: EngineHost,
  container: string,
  observer: string,
): Promise<void> {
  assert.equal(await stop(host, container), "0");
  const name = `$(docker inspect -f {{.Config.Hostname}} ${container})`;
  await host.until(
    `docker exec ${observer} serf members -name=${name}`,
    / left\b/,
  );
}

/** Copies the Compose example, and removes the images that an earlier copy has built. */
async function copyExample(host: EngineHost): Promise<Traffic> {
  await host.call(`cp -r /run/checkout/packaging/compose example
    docker images -q 'example-*' | xargs -r docker rmi --force`);
  const logCommand = "docker logs example-lb-1";
  return new Traffic(host, { address: "127.0.0.1", logCommand });
}

/** Types the page's commands. The last one is repeated, since the checks may still be pending. */
async function startExample(host: EngineHost): Promise<void> {
  await host.call(`cd example\n${withoutLastLine(COMPOSE_UP)}`);
  await host.until(`cd example\n${lastLine(COMPOSE_UP)}`, /in step/);
}

function compose(host: EngineHost, command: string): Promise<string> {
  return host.call(`cd example; docker compose ${command}`);
}

/** The host names of the replicas, which are also their short ids and the names of the members. */
async function replicas(host: EngineHost, count: number): Promise<string[]> {
  const ids = (await compose(host, "ps --all --quiet web")).split("\n");
  assert.equal(ids.length, count);
  return ids.map((id) => id.slice(0, 12));
}
