/**
 * The agent features enabled in the soak test: the HTTP port with three clients, checks, a plug-in,
 * an event handler and the event log.
 *
 * Each feature is under constant load. At the end, `faults` triggers one more change and checks
 * that each feature has noticed it.
 */

import { dirname } from "node:path";
import { HttpClient } from "../../lib/api/http_client.ts";
import type { CheckReport } from "../../lib/parts/checks/report.ts";
import type { HttpMemberList } from "../../lib/views/member_json.ts";
import { type Cluster } from "../../test/tools/e2e/harness.ts";
import { untilTrue } from "../../test/tools/until.ts";
import type { FailingWorkload } from "./failing_workload.ts";

const METRICS_EVERY_MS = 5_000;
const CHECK_INTERVAL = "5s";
/** Longest time for a request, which may wait 30 s for a change. */
const REQUEST_TIMEOUT_MS = 60_000;
const NOTICED_DEADLINE_MS = 60_000;

export class Features {
  /** For `-config-file`. */
  readonly configFile: string;
  readonly #url: string;
  readonly #files: Readonly<Record<"hosts" | "handled" | "healthy", string>>;
  readonly #eventLog: string;
  readonly #troubles: FailingWorkload;
  readonly #closing = new AbortController();
  /** What clients of the HTTP port have complained about. */
  readonly #complaints: string[] = [];
  readonly #answers = { metrics: 0, members: 0 };
  #lastStreamed: unknown;

  constructor(cluster: Cluster, agent: string, troubles: FailingWorkload) {
    this.#troubles = troubles;
    const file = (name: string) => cluster.writeFile(`${agent}/${name}`, "");
    const address = cluster.takeAddress().text;
    this.#url = `http://${address}`;
    this.#files = {
      hosts: file("hosts"),
      handled: file("handled"),
      healthy: file("healthy"),
    };
    const { hosts, handled, healthy } = this.#files;
    this.#eventLog = `${dirname(hosts)}/events`;
    const config = {
      http_addr: address,
      http: { trust_local: true },
      event_log: this.#eventLog,
      event_handlers: [
        "member-join,member-leave,member-failed,user=" +
        `echo "$SERF_EVENT $SERF_USER_EVENT" >> ${handled}`,
      ],
      plugins: [
        { use: "hosts", name: "hosts", file: hosts },
        ...troubles.plugins,
      ],
      checks: [
        { name: "http", http: `${this.#url}/healthz` },
        { name: "app", exec: `test -e ${healthy} || exit 2` },
        ...troubles.checks.map(({ entry }) => entry),
      ].map((check) => ({ ...check, interval: CHECK_INTERVAL })),
    };
    this.configFile = cluster.writeFile(
      `${agent}/agent.json`,
      JSON.stringify(config),
    );
  }

  /** Connects the clients, which stay until `close`. */
  connect(): void {
    let index = "0";
    void this.#keep(() => this.#readEvents());
    void this.#keep(async () => {
      const path = `/v1/members?index=${index}&wait=30s`;
      const list: HttpMemberList = JSON.parse(await this.#request("GET", path));
      index = list.index;
      this.#answers.members++;
    });
    void this.#keep(async () => {
      await this.#request("GET", "/metrics");
      this.#answers.metrics++;
      await this.#pause(METRICS_EVERY_MS);
    });
  }

  /** Lets the check `app` fail if it passes, and pass if it fails. */
  async turnCheck(): Promise<void> {
    const { healthy } = this.#files;
    if (isThere(healthy)) await Deno.remove(healthy);
    else await Deno.writeTextFile(healthy, "");
  }

  /**
   * What does not work, in words.
   *
   * @param lastEvent name of a user event that was sent a moment ago
   * @param members names of all members, which are alive
   */
  async faults(
    lastEvent: string,
    members: readonly string[],
  ): Promise<string[]> {
    await this.turnCheck();
    // Members that flapped would stay out for up to ten minutes.
    await this.#request("POST", "/v1/plugins/hosts/release")
      .catch((error) => this.#complaints.push(String(error)));
    const { hosts, handled } = this.#files;
    const expectations: Record<string, () => boolean | Promise<boolean>> = {
      "the hosts file lacks members": () => {
        const lines = Deno.readTextFileSync(hosts).split("\n");
        return members.every((name) =>
          lines.some((line) => line.endsWith(` ${name}`))
        );
      },
      "the handler did not get the last event": () =>
        Deno.readTextFileSync(handled).includes(`user ${lastEvent}\n`),
      "the event log lacks the last event": () =>
        logText(this.#eventLog).includes(`"name":"${lastEvent}"`),
      "the event stream lacks the last event": () =>
        this.#lastStreamed === lastEvent,
      "the checks do not show how things are": () => this.#areChecksRight(),
      "the HTTP port did not answer": () =>
        Object.values(this.#answers).every((count) => count > 0),
    };
    const faults = await Promise.all(
      Object.entries(expectations).map(([fault, isMet]) =>
        untilTrue(fault, isMet, { withinMs: NOTICED_DEADLINE_MS }).then(
          () => [],
          () => [fault],
        )
      ),
    );
    const count = this.#complaints.length;
    return [
      ...faults.flat(),
      ...(count === 0
        ? []
        : [`${count} errors over HTTP, the first: ${this.#complaints[0]}`]),
    ];
  }

  close(): void {
    this.#closing.abort();
  }

  async #areChecksRight(): Promise<boolean> {
    const answer = await this.#request("GET", "/v1/checks");
    const { checks }: { checks: CheckReport[] } = JSON.parse(answer);
    const levels = new Map(checks.map(({ name, level }) => [name, level]));
    return levels.get("http") === "passing" &&
      this.#troubles.checks.every(({ entry, level }) =>
        levels.get(entry.name) === level
      ) &&
      levels.get("app") ===
        (isThere(this.#files.healthy) ? "passing" : "critical");
  }

  async #readEvents(): Promise<void> {
    const { signal } = this.#closing;
    const client = new HttpClient({ address: this.#url });
    for await (const { type, data } of client.events({ signal })) {
      if (type === "user") this.#lastStreamed = data.name;
      if (type === "gap") this.#complaints.push("the event stream has a gap");
    }
  }

  /** Repeats the work until `close`, also after errors. */
  async #keep(work: () => Promise<void>): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      try {
        await work();
      } catch (error) {
        if (signal.aborted) return;
        this.#complaints.push(String(error));
        await this.#pause(METRICS_EVERY_MS);
      }
    }
  }

  /** @throws {Error} if the status is not one of success */
  async #request(method: string, path: string): Promise<string> {
    const timeout = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
    const signal = AbortSignal.any([this.#closing.signal, timeout]);
    const answer = await fetch(this.#url + path, { method, signal });
    const text = await answer.text();
    if (answer.ok) return text;
    throw new Error(`${method} ${path}: ${answer.status} ${text}`);
  }

  /** Ends early when the clients are closed. */
  #pause(ms: number): Promise<void> {
    const { signal } = this.#closing;
    return new Promise((resolve) => {
      const end = () => {
        clearTimeout(timer);
        signal.removeEventListener("abort", end);
        resolve();
      };
      const timer = setTimeout(end, ms);
      signal.addEventListener("abort", end);
    });
  }
}

function isThere(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

function logText(folder: string): string {
  return [...Deno.readDirSync(folder)]
    .filter(({ name }) => name.endsWith(".jsonl"))
    .map(({ name }) => Deno.readTextFileSync(`${folder}/${name}`)).join("");
}
