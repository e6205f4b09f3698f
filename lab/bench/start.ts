/**
 * Where does the time of a start go?
 *
 *     deno run -A lab/bench/start.ts [ROUNDS]
 *
 * Builds the self-extracting file, starts it many times, and each time lets it go one step further: only the
 * head of the file, then the run-time with an empty program, then the program's files
 * without running a command, and at last everything. The difference to the step before is
 * what a step costs. All steps take turns, so that a noisy machine affects them alike.
 * Prints the processor time, including that of the programs that the head calls.
 */

import { Builder } from "../../build/executables.ts";
import { freePort, print, waitForOutput } from "./footprint.ts";

const ROUNDS_DEFAULT = 20;
const READY = "Log data will now stream in";
/** The end of the head, which starts the run-time. */
const EXEC = /^exec \$block[\s\S]*$/m;

interface Step {
  readonly title: string;
  readonly program: string;
  readonly args: readonly string[];
  /** Runs until it prints this; to its end if absent. */
  readonly until?: string;
}

/** Processor time of all ended child processes and of theirs, ms. */
function childrenMs(): number {
  const stat = Deno.readTextFileSync("/proc/self/stat");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  // Counted in hundredths of a second; the errors cancel out over the rounds.
  return 10 * (Number(fields[13]) + Number(fields[14]));
}

/**
 * Runs a program.
 *
 * @returns its processor time, ms
 */
export async function processorMs(
  { program, args, until }: Omit<Step, "title">,
): Promise<number> {
  const beforeMs = childrenMs();
  const child = new Deno.Command(program, {
    args: [...args],
    stdout: "piped",
    stderr: "null",
  }).spawn();
  if (until === undefined) await child.stdout.cancel();
  else {
    await waitForOutput(child, until);
    child.kill("SIGKILL");
  }
  await child.status;
  return childrenMs() - beforeMs;
}

/** The head of the executable as a script of its own, which ends differently. */
function headWith(
  executable: string,
  end: (exec: string) => string,
  path: string,
): string {
  const text = new TextDecoder("latin1").decode(
    Deno.readFileSync(executable).subarray(0, 20_000),
  );
  const exec = EXEC.exec(text.slice(0, text.indexOf('"$@"\n') + 5))?.[0];
  if (exec === undefined) throw new Error("The head of the file has changed");
  const head = text.slice(0, text.indexOf(exec));
  Deno.writeTextFileSync(path, head + end(exec), { mode: 0o755 });
  return path;
}

/** Steps of a command, and one that loads the files of these names. */
function stepsOf(
  args: readonly string[],
  files: readonly string[],
  { scratch, folder, until }: {
    readonly scratch: string;
    readonly folder: string;
    readonly until?: string;
  },
): Step[] {
  const [command] = args;
  const executable = `${scratch}/serf`;
  const scriptStep = (title: string, name: string, script: string): Step => {
    const path = `${scratch}/${command}-${name}.js`;
    Deno.writeTextFileSync(path, `${script}\nDeno.exit();`);
    return {
      title,
      args,
      program: headWith(
        executable,
        (exec) => exec.replace("$directory/start.js", path),
        `${scratch}/${command}-${name}.sh`,
      ),
    };
  };
  const names = [...Deno.readDirSync(folder)].map(({ name }) => name);
  const imports = files.map((file) => {
    const name = names.find((each) => each.startsWith(`${file}-`));
    return `await import(String("file://${folder}/${name}"));`;
  });
  return [
    {
      title: "head of the file",
      args,
      program: headWith(executable, () => "exit\n", `${scratch}/${command}.sh`),
    },
    scriptStep("the run-time", "empty", ""),
    scriptStep("our code, loaded", "loaded", imports.join("\n")),
    {
      title: "our code, run",
      program: executable,
      args,
      ...(until !== undefined && { until }),
    },
  ];
}

if (import.meta.main) {
  const rounds = Number(Deno.args[0] ?? ROUNDS_DEFAULT);
  const scratch = Deno.makeTempDirSync();
  Deno.env.set("SERF_CACHE_DIR", `${scratch}/cache`);
  using builder = new Builder(console.error);
  await builder.build(`${scratch}/serf`, "self-extracting");
  const rpc = `127.0.0.1:${freePort()}`;
  const agent = new Deno.Command(`${scratch}/serf`, {
    args: ["agent", `-bind=127.0.0.1:${freePort()}`, `-rpc-addr=${rpc}`],
    stdout: "piped",
    stderr: "null",
  }).spawn();
  try {
    await waitForOutput(agent, READY);
    const [unpacked] = [...Deno.readDirSync(`${scratch}/cache`)]
      .filter(({ name }) => !name.startsWith("."));
    const options = { scratch, folder: `${scratch}/cache/${unpacked?.name}` };
    const other = [
      "agent",
      "-bind=127.0.0.1:0",
      "-rpc-addr=127.0.0.1:0",
    ];
    const columns = [
      stepsOf(["members", `-rpc-addr=${rpc}`], ["program", "client"], options),
      stepsOf(other, ["program", "agent"], { ...options, until: READY }),
    ];
    const times = new Map<Step, number[]>();
    for (let round = 0; round <= rounds; round++) {
      for (const step of columns.flat()) {
        const ms = await processorMs(step);
        // The first round fills caches.
        if (round > 0) times.set(step, [...times.get(step) ?? [], ms]);
      }
    }
    const mean = (step: Step | undefined): number => {
      const all = (step && times.get(step)) ?? [];
      return all.reduce((sum, ms) => sum + ms, 0) / all.length;
    };
    const titles = columns[0]?.map(({ title }) => title) ?? [];
    print([
      ["processor time, ms", "serf members", "serf agent"],
      ...titles.map((title, i) => [
        title,
        ...columns.map((steps) =>
          (mean(steps[i]) - (i === 0 ? 0 : mean(steps[i - 1]))).toFixed(1)
        ),
      ]),
      ["together", ...columns.map((steps) => mean(steps.at(-1)).toFixed(1))],
    ]);
  } finally {
    agent.kill("SIGKILL");
    await agent.status;
    Deno.removeSync(scratch, { recursive: true });
  }
}
