/** What an operator does during the stutter. The commands are frozen, and may fail. */

import { pause } from "../../../test/tools/until.ts";
import { type Agent, END_SIGNALS } from "./agent.ts";
import { runCommand } from "./commands.ts";
import type { Dice } from "./dice.ts";
import type { Run } from "./run.ts";
import type { Settings } from "./settings.ts";

/** The commands that end by themselves. */
const FINITE_COMMANDS = [
  "query -results -timeout=1s ask",
  "query -timeout=300ms ask",
  "event -coalesce=false -file=body file",
  "config push -timeout=5s app body",
  "check run",
  "doctor",
  "why n2",
  "tags -set weight=2",
  "tags -set weight=5",
];
const ENDLESS_COMMANDS = ["monitor", "plugin status -watch"];
const BODY_BYTES = [100, 300_000, 1_500_000];
const IN_WAVES = "-batch=2 -settle=0s -timeout=5s";

export class Operator {
  readonly #run: Run;
  readonly #agents: readonly Agent[];
  readonly #settings: Settings;

  constructor(run: Run, agents: readonly Agent[], settings: Settings) {
    this.#run = run;
    this.#agents = agents;
    this.#settings = settings;
  }

  async runAnyCommand(dice: Dice): Promise<void> {
    writeRandomFile("body", dice.pick(BODY_BYTES), dice);
    const line = dice.pick([...FINITE_COMMANDS, ...ENDLESS_COMMANDS]);
    const isInterrupted = ENDLESS_COMMANDS.includes(line) || dice.chance(0.2);
    await runCommand(this.#run, dice.pick(this.#agents), line, {
      dice,
      usesTls: dice.chance(0.3),
      interruptAfterMs: isInterrupted ? dice.between(300, 3_000) : Infinity,
    });
  }

  /** Changes some settings of an agent. */
  async reload(dice: Dice): Promise<void> {
    this.#run.count("reloads");
    const agent = dice.pick(this.#agents);
    agent.configure(this.#settings.hectic(agent, dice));
    if (dice.chance(0.8)) agent.askToReload();
    else await runCommand(this.#run, agent, "reload", { dice });
  }

  /** Begins a rollout, which another command aborts. */
  async rollOut(dice: Dice): Promise<void> {
    this.#run.count("rollouts");
    const drain = dice.pick(["", " -drain -drain-wait=200ms"]);
    const flags = `-force -max-failed=3 ${IN_WAVES}${drain}`;
    const rollout = this.#interrupt(
      `rollout ${flags} deploy v${dice.uint32()}`,
      dice,
    );
    await pause(dice.between(0, 3_000));
    await Promise.all([
      rollout,
      this.#interrupt("rollout -abort deploy", dice),
    ]);
  }

  async pushInStages(dice: Dice): Promise<void> {
    this.#run.count("staged pushes");
    writeRandomFile("staged", 1_000, dice);
    await this.#interrupt(`config push ${IN_WAVES} app staged`, dice);
  }

  async restart(agent: Agent, dice: Dice): Promise<void> {
    this.#run.count("restarts");
    await agent.end(dice.pick(END_SIGNALS));
    await agent.start({ isProcess1: dice.chance(0.5) });
  }

  /** Runs a command against any agent, and interrupts it unless it ends early. */
  async #interrupt(line: string, dice: Dice): Promise<void> {
    const options = { dice, interruptAfterMs: dice.between(1_000, 15_000) };
    await runCommand(this.#run, dice.pick(this.#agents), line, options);
  }
}

function writeRandomFile(path: string, bytes: number, dice: Dice): void {
  Deno.writeFileSync(path, dice.fill(new Uint8Array(bytes)));
}
