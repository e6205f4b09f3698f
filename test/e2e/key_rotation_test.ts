/**
 * `serf keys -rotate` in a mixed cluster, 3 agents of each kind, while everything goes
 * wrong: the command is killed at its first step and at its last one, and resumed at another
 * agent, and one agent of each kind is down until the new key is in use.
 *
 * Goal: at the end all six have the new key and no other, none was lost on the way, and no
 * key was ever printed.
 */

import assert from "node:assert/strict";
import { SerfProcess } from "../tools/process.ts";
import { Agreement } from "./agreement.ts";
import {
  type Agent,
  type Cluster,
  type Kind,
  randomKey,
  testCluster,
} from "../tools/e2e/harness.ts";

const NAMES = ["o1", "h1", "o2", "h2", "o3", "h3"];
/** What the command says when it begins a step, in their order. */
const STEPS = [
  "Installing the new key",
  "Using it on",
  "Waiting 10s",
  "Keeping the old key",
];
/** Down during the change. */
const SLEEPERS = ["o3", "h3"];

testCluster(
  "a change of the key survives its operator, and members that are down",
  async (cluster, step) => {
    const scenario = new Scenario(cluster);
    await step("six agents have one key", () => scenario.assemble());
    await step("a dry run changes nothing", () => scenario.preview());
    await step("two agents go down", () => scenario.sleep());
    for (const [i, name] of [[0, "o1"], [STEPS.length - 1, "o2"]] as const) {
      await step(
        `the command is killed when it says "${STEPS[i]}"`,
        () => scenario.killAt(name, i),
      );
    }
    await step("they come back with the old key", () => scenario.wake());
    await step("the change is completed", () => scenario.complete());
    await step("the files hold the new key only", () => scenario.checkFiles());
    await step("no key was printed", () => scenario.checkSecrets());
  },
  { needs: ["serf"] },
);

class Scenario {
  readonly #cluster: Cluster;
  readonly #agreement: Agreement;
  readonly #agents = new Map<string, Agent>();
  readonly #files = new Map<string, string>();
  readonly #oldKey = randomKey(32);
  #printed = "";

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#agreement = new Agreement(cluster);
  }

  async assemble(): Promise<void> {
    for (const name of NAMES) {
      const kind: Kind = name.startsWith("o") ? "ours" : "hashicorp";
      const file = this.#cluster.writeFile(
        `${name}.keys.json`,
        JSON.stringify([this.#oldKey]),
      );
      const [first] = this.#agents.values();
      const agent = await this.#cluster.start({
        kind,
        name,
        join: first === undefined ? [] : [first.gossip.text],
        extraArgs: [`-keyring-file=${file}`],
      });
      this.#agents.set(name, agent);
      this.#files.set(name, file);
      this.#agreement.expect(agent, { status: "alive" });
    }
    await this.#agreement.reach();
  }

  async preview(): Promise<void> {
    const { code, stdout } = await this.#rotate("o1", ["-dry-run"]);
    assert.equal(code, 0, stdout);
    assert.match(
      stdout,
      /^==> Nothing was changed\..* next step:\n {4}Installing the new key on h1, h2, h3, o1, o2, o3/,
    );
    for (const file of this.#files.values()) {
      assert.deepEqual(keysIn(file), [this.#oldKey]);
    }
    const resumed = await this.#rotate("o1", ["-resume"]);
    assert.equal(resumed.code, 1);
    assert.match(resumed.stdout, /no key rotation is in progress/);
  }

  async sleep(): Promise<void> {
    for (const name of SLEEPERS) {
      const agent = this.#agent(name);
      await agent.process.kill();
      this.#agreement.expect(agent, { status: "failed" });
    }
    await this.#agreement.reach({ gossipDeadlineMs: 60_000 });
  }

  /**
   * Runs the command until it begins a step, and kills it there. The first step must have
   * reached a member: until then there is nothing to resume, as the new key is only in the
   * memory of the command. On a busy machine it comes further before it is killed, and the
   * next command begins with a later step.
   */
  async killAt(name: string, step: number): Promise<void> {
    const agent = this.#agent(name);
    const command = new SerfProcess([
      "keys",
      ...agent.rpcFlags,
      "-rotate",
      ...(step === 0 ? [] : ["-resume"]),
    ]);
    const lines = STEPS.slice(step);
    try {
      await this.#cluster.eventually(
        `the command says "${lines[0]}"`,
        () =>
          lines.some((line) => command.stdout.includes(line)) ||
          command.stdout + command.stderr,
      );
      await this.#cluster.eventually(
        "a member has the new key",
        () =>
          NAMES.some((member) => keysIn(this.#file(member)).length > 1) ||
          "no keyring file has two keys",
      );
    } finally {
      await command.kill();
      this.#printed += command.stdout + command.stderr;
    }
  }

  async wake(): Promise<void> {
    assert.match(this.#printed, /until these members are back: h3, o3\n/);
    for (const name of SLEEPERS) {
      assert.deepEqual(keysIn(this.#file(name)), [this.#oldKey]);
      const agent = await this.#cluster.restart(this.#agent(name), {
        join: [this.#agent("o1").gossip.text],
      });
      this.#agents.set(name, agent);
      this.#agreement.expect(agent, { status: "alive" });
    }
    await this.#agreement.reach();
  }

  async complete(): Promise<void> {
    const { code, stdout } = await this.#rotate("o1", ["-resume"]);
    assert.equal(code, 0, stdout);
    assert.match(stdout, /^==> Successfully changed the key!$/m);
    const [, table = "", note = ""] = stdout.split("\n\n").slice(-3);
    assert.match(note, /^HashiCorp's agents .* saved it:\nh1, h2, h3\n$/);
    const rows = table.trimEnd().split("\n").slice(1).map((row) =>
      row.split(/ {2,}/)
    );
    assert.deepEqual(rows.map(([name]) => name), NAMES.toSorted());
    assert.equal(new Set(rows.map(([, , after]) => after)).size, 1);
    const status = await this.#agent("o2").command("ours", "keys", ["-status"]);
    assert.equal(status.code, 0, status.stdout);
    assert.match(status.stdout, /All members encrypt, and refuse plaintext\./);
  }

  async checkFiles(): Promise<void> {
    const [expected] = keysIn(this.#file("o1"));
    assert.notEqual(expected, this.#oldKey);
    for (const name of NAMES) {
      assert.deepEqual(keysIn(this.#file(name)), [expected], name);
    }
    await this.#agreement.reach();
  }

  checkSecrets(): void {
    const [key] = keysIn(this.#file("o1"));
    for (const secret of [this.#oldKey, key as string]) {
      assert.ok(!this.#printed.includes(secret), "a key was printed");
      for (const { output, kind, name } of this.#cluster.agents) {
        if (kind === "ours") assert.ok(!output.includes(secret), name);
      }
    }
    assert.ok(this.#printed.length > 0);
  }

  async #rotate(name: string, flags: readonly string[]) {
    const result = await this.#agent(name).command(
      "ours",
      "keys",
      ["-rotate", ...flags],
    );
    this.#printed += result.stdout + result.stderr;
    return result;
  }

  #agent(name: string): Agent {
    const agent = this.#agents.get(name);
    assert.ok(agent, `no agent ${name}`);
    return agent;
  }

  #file(name: string): string {
    return this.#files.get(name) ?? "";
  }
}

function keysIn(file: string): string[] {
  return JSON.parse(Deno.readTextFileSync(file)) as string[];
}
