import assert from "node:assert/strict";
import { knownCommands } from "../../cmd/completion.ts";
import { COMMANDS } from "../../cmd/mod.ts";
import { lacks } from "../tools/programs.ts";
import { serf } from "../tools/command.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { run } from "../tools/run.ts";

async function scriptFor(shell: string): Promise<string> {
  return (await serf(["completion", shell])).stdout;
}

/** The list of members for the scripts, which call `serf`. A name may be hostile. */
const MEMBERS =
  "web1    10.0.0.1:7946  alive\nweb2    10.0.0.2:7946  failed\n" +
  "$(exit)  10.0.0.3:7946  alive\n-undo   10.0.0.4:7946  alive\n";

/** How each shell is asked what it offers for the line in LINE. */
const PROBES = {
  bash: [
    "--norc",
    "-c",
    `serf() { echo -n "$MEMBERS"; [[ "$*" == "members -rpc-auth=x" ]] && echo "other  "; }
eval "$SCRIPT"
COMP_LINE="$LINE" COMP_POINT=\${#LINE}
_serf
printf '%s\\n' "\${COMPREPLY[@]}"`,
  ],
  fish: [
    "--no-config",
    "-c",
    `function serf; echo -n "$MEMBERS"; test "$argv" = "members -rpc-auth=x"; and echo "other  "; end
echo "$SCRIPT" | source
complete -C "$LINE"`,
  ],
};

/** What a shell offers when the completion key is pressed at the end of a line. */
async function offered(
  line: string,
  shell: keyof typeof PROBES = "bash",
): Promise<string[]> {
  // It would complain about a locale that is not installed.
  const env = {
    LC_ALL: "C",
    LINE: line,
    MEMBERS,
    SCRIPT: await scriptFor(shell),
  };
  const { code, stdout, stderr } = await run([shell, ...PROBES[shell]], {
    env,
  });
  assert.deepEqual([code, stderr], [0, ""]);
  return stdout.split("\n").filter((line) => line);
}

Deno.test("every flag of every command is completed, those of files with paths", async () => {
  const commands = await knownCommands(COMMANDS, new FakeTerminal());
  const flagsOf = (wanted: string) =>
    commands.find(({ name }) => name === wanted)?.flags ?? [];
  assert.deepEqual(flagsOf("tags").map(({ name }) => name), [
    ...["delete", "set", "format", "rpc-addr", "rpc-auth", "rpc-ca"],
  ]);
  const takesPath = flagsOf("agent").filter(({ offer }) => offer === "@files")
    .map(({ name }) => name);
  for (const name of ["config-dir", "config-file", "event-log", "snapshot"]) {
    assert.ok(takesPath.includes(name), name);
  }
  for (const name of ["check", "node", "rpc-addr"]) {
    assert.ok(!takesPath.includes(name), name);
  }
  for (const shell of ["bash", "zsh", "fish"]) {
    const script = await scriptFor(shell);
    for (const { name, flags } of commands) {
      for (const word of [name, ...flags.map((flag) => flag.name)]) {
        assert.ok(script.includes(word), `${shell}: ${name} ${word}`);
      }
    }
  }
});

Deno.test("the script for bash avoids what bash 3.2 of macOS lacks", async () => {
  assert.doesNotMatch(
    await scriptFor("bash"),
    /\b(mapfile|readarray)\b|\[-\d|(local|declare) -A|compopt(?!.*2> \/dev\/null)/,
  );
});

Deno.test("the script for zsh works when .zshrc loads it (wants zsh)", {
  ignore: lacks("zsh"),
}, async () => {
  const load =
    'autoload -U compinit; compinit -D -u; eval "$1"; print $_comps[serf]';
  const script = await scriptFor("zsh");
  const { stdout } = await run(["zsh", "-fc", load, "zsh", script]);
  assert.equal(stdout, "_serf\n");
});

/** What follows at the end of each line, in the order of the alphabet. */
const OFFERS: Readonly<Record<string, string>> = {
  "serf me": "members metrics",
  "serf completion z": "zsh",
  "serf help con": "config connection",
  "serf nonsense ": "",
  "serf members ": "",
  "serf members -de": "-detailed",
  "serf members -format=j": "json",
  "serf members -format=": "json text",
  "serf members -status=": "alive failed leaving left",
  "serf members -status ": "alive failed leaving left",
  "serf keys -status ": "",
  "serf agent -join=": "",
  "serf agent -node=": "",
  "serf check ": "add fail list pass remove run warn",
  "serf check -format=json ": "add fail list pass remove run warn",
  "serf check add ": "",
  "serf plugin in": "install",
  "serf token ": "create list revoke",
  "serf config push app deno.j": "deno.json",
  "serf why ": "web1 web2",
  "serf why web1 ": "",
  "serf why -rpc-auth=x ": "other web1 web2",
  "serf drain -undo ": "web1 web2",
  "serf force-leave ": "web1 web2",
  "serf rtt web1 ": "web1 web2",
  "serf query -node=": "web1 web2",
};

for (const shell of ["bash", "fish"] as const) {
  Deno.test(
    `the script for ${shell} offers what can follow, and nothing else`,
    {
      ignore: lacks(shell),
    },
    async () => {
      for (const [line, words] of Object.entries(OFFERS)) {
        // Fish repeats the flag: `-format=json`.
        const seen = (await offered(line, shell))
          .map((word) => word.replace(/^-[a-z-]+=/, "")).sort();
        assert.equal(seen.join(" "), words, line);
      }
    },
  );
}

Deno.test("serf completion needs exactly one known shell", async () => {
  const cases: readonly (readonly [readonly string[], string])[] = [
    [[], "A shell must be specified, one of: bash, zsh, fish."],
    [["tcsh"], "There is no script for 'tcsh', only for: bash, zsh, fish."],
    [["bash", "zsh"], "One shell must be specified, not 2."],
  ];
  for (const [args, complaint] of cases) {
    const { code, stderr } = await serf(["completion", ...args]);
    assert.equal(code, 1);
    assert.ok(stderr.startsWith(`${complaint}\n\nUsage: serf `));
  }
});
