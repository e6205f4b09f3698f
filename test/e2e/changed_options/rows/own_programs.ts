/** The rows for the kinds that serve a user's own program. The effect is what that has loaded. */

import { untilTrue } from "../../../tools/until.ts";
import {
  commandRow,
  intervalRow,
  PORT,
  type Row,
  type Target,
  WHERE,
} from "../row.ts";
import type { Site } from "../site.ts";

/** Loads the file `b` once that exists, and `a` until then. */
const LOAD = [
  "sh",
  "-c",
  'cd "$DIR"; f=a; [ -e b ] && f=b; grep -H . $f > new && mv new loaded',
];
const FILE_OPTIONS = { file: "$DIR/a", reload: LOAD };
const FILE_ROWS: readonly Row[] = [
  { option: "file", a: "$DIR/a", b: "$DIR/b" },
  commandRow("reload", LOAD),
];
const CHECK: Row = {
  ...commandRow("check", ["test", "-s", "{file}"]),
  showsAtNextWrite: true,
};

/** Loads the file at a signal, and notes its own name and the signal. */
const DAEMON_SCRIPT = `cd "$DIR"
for signal in HUP USR1; do
  trap "{ echo $1 $signal; cat a; } > new; mv new loaded" $signal
done
sleep 3600 &
echo $$ > $1.pid
while kill -0 $!; do wait; done
`;

/** Notes each list, and whether its input ends after the list. */
const EXEC_SCRIPT = `cd "$DIR"
while read -r list; do
  printf '%s\\n' $$ "$list" > new; mv new loaded
  [ "$1" = hang ] && exec sleep 3600
  echo '{"ok":true}'
done
echo $$ >> ended
`;
const EXEC_COMMAND = ["sh", "$DIR/program"];

const MODE: Row = {
  option: "mode",
  a: "0644",
  b: "0600",
  advice: [{
    from: /"mode" applies only to a new file.* chmod/,
    async follow(site) {
      await site.run(["chmod", "600", "$DIR/a"]);
      // This saves the wait for the next cycle, which ends the warning.
      await site.reload();
    },
  }],
};

export const TEMPLATE: Target = {
  programs: [],
  entry: { use: "template", template: "$DIR/a.liquid", ...FILE_OPTIONS },
  start: writeTemplates,
  look: loadedLinesAndMode,
  rows: [
    WHERE,
    PORT,
    ...FILE_ROWS,
    CHECK,
    { option: "template", a: "$DIR/a.liquid", b: "$DIR/b.liquid" },
    { option: "format", a: undefined, b: "yaml" },
    intervalRow("reload_every"),
    MODE,
  ],
};

export const SERVERS_FILE: Target = {
  programs: [],
  entry: { use: "servers-file", ...FILE_OPTIONS },
  async start(site) {
    writeTemplates(site);
    if (site.options.pid_file === undefined) return;
    site.write("$DIR/daemon", DAEMON_SCRIPT);
    for (const name of ["one", "two"]) {
      await site.run([
        "sh",
        "-c",
        `sh "$DIR/daemon" ${name} > /dev/null 2>&1 &`,
      ]);
      await untilTrue(
        "the daemon runs",
        () => site.read(`$DIR/${name}.pid`) !== "",
      );
    }
  },
  look: loadedLines,
  rows: [
    WHERE,
    PORT,
    ...FILE_ROWS,
    { option: "format", a: undefined, b: "lines" },
    {
      option: "use",
      a: "servers-file",
      b: "template",
      requiredByB: { template: "$DIR/a.liquid" },
    },
    {
      option: "pid_file",
      a: "$DIR/one.pid",
      b: "$DIR/two.pid",
      others: { reload: undefined },
      showsAtNextWrite: true,
    },
    {
      option: "signal",
      a: undefined,
      b: "SIGUSR1",
      others: { reload: undefined, pid_file: "$DIR/one.pid" },
      showsAtNextWrite: true,
    },
  ],
};

export const CONFIG_SYNC: Target = {
  programs: [],
  entry: {
    use: "config-sync",
    where: undefined,
    config: "one",
    ...FILE_OPTIONS,
  },
  async publish({ client }, address) {
    for (const name of ["one", "two"]) {
      await client.pushConfig(
        name,
        new TextEncoder().encode(`${name} ${address}\n`),
      );
    }
  },
  look: loadedLinesAndMode,
  rows: [
    ...FILE_ROWS,
    CHECK,
    { option: "config", a: "one", b: "two" },
    { ...commandRow("verify", ["true"]), showsAtNextWrite: true },
    MODE,
  ],
};

export const EXEC: Target = {
  programs: [],
  entry: { use: "exec", command: EXEC_COMMAND },
  start(site) {
    site.write("$DIR/program", EXEC_SCRIPT);
    site.write("$DIR/ended", "");
  },
  look(site) {
    const [pid = "", list = ""] = loadedLines(site);
    const members: { name: string; tags: { addr: string } }[] =
      JSON.parse(list).members;
    return [
      ...members.map(({ name, tags }) => `${name} ${tags.addr}`),
      site.lines("$DIR/ended").includes(pid) ? "input ended" : "input open",
    ];
  },
  rows: [
    WHERE,
    commandRow("command", EXEC_COMMAND),
    { ...commandRow("command", EXEC_COMMAND), others: { stays: true } },
    { option: "stays", a: false, b: true },
    { option: "stays", a: true, b: false },
    {
      option: "timeout",
      a: "1s",
      b: "2s",
      others: { command: [...EXEC_COMMAND, "hang"] },
      errors: { a: /killed after 1s/, b: /killed after 2s/ },
    },
  ],
};

function writeTemplates(site: Site): void {
  for (const name of ["a", "b"]) {
    site.write(
      `$DIR/${name}.liquid`,
      `{% for s in servers %}${name} {{ s.addr }} {{ s.port }}\n{% endfor %}`,
    );
  }
}

function loadedLines(site: Site): string[] {
  return site.lines("$DIR/loaded");
}

function loadedLinesAndMode(site: Site): string[] {
  const { mode } = Deno.statSync(site.fill(`${site.options.file}`));
  return [...loadedLines(site), `mode ${mode?.toString(8)}`];
}
