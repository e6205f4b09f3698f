/** What the tests of Docker and Kubernetes share: the engine, the images, the page and requests. */

import assert from "node:assert/strict";
import { hasRelease, LAST_RELEASE } from "../released/releases.ts";
import {
  EngineHost,
  fetched,
  lacksEngines,
} from "../tools/containers/engine_host.ts";
import { tempFolder } from "../tools/folder.ts";
import { lacksAbility } from "../tools/programs.ts";
import { ROOT, run } from "../tools/run.ts";
import { untilTrue } from "../tools/until.ts";
import { read } from "./tools.ts";

/** Where the host has the sources of the checkout and of the last release. */
const SOURCES = { current: "/run/checkout", released: "~/builds/source" };

type Version = keyof typeof SOURCES;

/** Whether this machine cannot run `startDocker`, which is noted. */
export async function lacksDocker(): Promise<boolean> {
  return lacksEngines() ||
    lacksAbility("the Git history", await hasRelease(LAST_RELEASE));
}

/** The blocks of commands that follow a heading of the page. */
export function commandsBelow(heading: string): string[] {
  const section = read("docs/reference/containers.md").split(/^#+ /m)
    .find((text) => text.startsWith(`${heading}\n`)) ?? assert.fail(heading);
  return [...section.matchAll(/^```sh\n(.*?)^```$/gms)]
    .map(([, commands = ""]) => commands);
}

/**
 * Starts Docker on a new host, with the images `base`, `serf:current` and `serf:released`.
 *
 * @param folders see `EngineHost.start`
 */
export async function startDocker(
  folders: Readonly<Record<string, string>> = {},
): Promise<EngineHost> {
  using builds = tempFolder();
  const [base] = await Promise.all([fetched("base"), compileBoth(builds.path)]);
  await using stack = new AsyncDisposableStack();
  const host = stack.use(
    await EngineHost.start({
      base,
      builds: builds.path,
      checkout: ROOT,
      ...folders,
    }),
  );
  await host.startDaemon("dockerd", "dockerd");
  await host.until("docker version");
  await host.call(
    "cp -r /run/builds . && docker import /run/base/root.tar base",
  );
  await buildImage(host, "released");
  await buildImage(host, "current");
  stack.move();
  return host;
}

/** Does on this machine what the Dockerfile's `build` stage does, since that needs a network. */
async function compileBoth(folder: string): Promise<void> {
  const compile = "run -A build/main.ts -self-extracting -no-trial";
  const script = `
    "$1" ${compile} -output="$2/current/out/serf"
    git archive --prefix=source/ "$3" | tar -x -C "$2"
    cd "$2/source"
    "$1" ${compile} -output="$2/released/out/serf"`;
  const args = [Deno.execPath(), folder, LAST_RELEASE];
  const { code, stderr } = await run(["sh", "-ec", script, "sh", ...args]);
  assert.equal(code, 0, stderr);
}

/** Types the page's first command, with substitutes for the two stages that download. */
async function buildImage(host: EngineHost, version: Version): Promise<void> {
  const [build] = commandsBelow("Containers").join("").split("\n");
  await host.call(`cd ${SOURCES[version]}
    ${build} -t serf:${version} --build-context debian=docker-image://base \
      --build-context "build=$HOME/builds/${version}"`);
}

/** Requests to a load balancer from its host. Each has its own connection, and is not repeated. */
export class Traffic {
  readonly #host: EngineHost;
  readonly #url: string;
  readonly #logCommand: string;

  /** @param logCommand prints the log of HAProxy */
  constructor(
    host: EngineHost,
    { address, logCommand }: { address: string; logCommand: string },
  ) {
    this.#host = host;
    this.#url = `http://${address}:8080/`;
    this.#logCommand = logCommand;
  }

  /** Waits until exactly these servers answer, and no request fails. */
  untilServedBy(names: readonly string[]): Promise<void> {
    return untilTrue(`requests reach ${names}`, async () => {
      const answers = new Set(await this.#send());
      assert.deepEqual(answers, new Set(names.map((name) => `${name} 200`)));
      return true;
    });
  }

  /** Sends requests during a change. None may fail, and HAProxy must not have to retry any. */
  async assertNoneLost(change: () => Promise<unknown>): Promise<void> {
    const answers = await this.#send();
    const retriesBefore = await this.#countRetries();
    let isChanging = true;
    const sending = (async () => {
      while (isChanging) answers.push(...await this.#send());
      answers.push(...await this.#send());
    })();
    try {
      await change();
    } finally {
      isChanging = false;
      await sending;
    }
    const failed = answers.filter((answer) => !answer.endsWith(" 200"));
    console.info(`${failed.length} of ${answers.length} requests failed`);
    assert.deepEqual(failed, []);
    assert.equal(await this.#countRetries(), retriesBefore, "retries");
  }

  /** Sends a dozen requests, and returns the body and status of each, such as `web1 200`. */
  async #send(): Promise<string[]> {
    const { stdout } = await this.#host.run(`curl --silent --max-time 30 \
      --rate 20/s --request POST --header 'Connection: close' \
      --write-out '%{http_code};;' '${this.#url}?[1-12]'`);
    const answers = stdout.replaceAll("\n", " ").split(";;").slice(0, -1);
    assert.equal(answers.length, 12, stdout);
    return answers;
  }

  async #countRetries(): Promise<number> {
    const log = await this.#host.call(this.#logCommand);
    const counts = [...log.matchAll(/\/(\+?\d+) \S+ "POST /g)];
    assert.ok(counts.length > 0, log);
    return counts.filter(([, retries]) => retries !== "0").length;
  }
}
