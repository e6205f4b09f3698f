/**
 * `serf completion SHELL`: prints a script that completes commands, flags and
 * their values.
 *
 * The scripts are generated from the help texts, so a new command, action or
 * flag needs no change here. Completion libraries start the program on every
 * Tab, which is slow. These scripts contain all the words, and start the
 * program only to list members. Member names are filtered, so a shell never
 * evaluates them as code.
 */

import { oneLine } from "../lib/kit/visible.ts";
import { type Command, type CommandLoaders, failUsage } from "./cli/command.ts";
import { STATUSES } from "../lib/selection/selection.ts";
import { shownFlag } from "./cli/flags.ts";
import { partsOfHelp } from "./cli/help_text.ts";
import type { Environment } from "./cli/terminal.ts";

export interface KnownFlag {
  readonly name: string;
  readonly takesValue: boolean;
  /**
   * The completions of its value: words separated by spaces, `@files` or
   * `@members`.
   */
  readonly offer: string;
}

export interface KnownCommand {
  readonly name: string;
  readonly flags: readonly KnownFlag[];
  /**
   * The completions of each positional argument, in the form of
   * `KnownFlag.offer`.
   */
  readonly argumentOffers: readonly string[];
}

/** The values of flags that accept only a few. */
const CHOICES: Readonly<Record<string, string>> = {
  "format": "text json",
  "log-level": "trace debug info warn err",
  "profile": "lan wan local",
  "status": STATUSES.join(" "),
};

export const SHELLS = { bash: bashScript, zsh: zshScript, fish: fishScript };

type Shell = keyof typeof SHELLS;

export const completionOf = (commands: CommandLoaders): Command => ({
  help: () => ({
    help: `completion bash|zsh|fish
      Prints a script for Tab completion: the shell then completes commands, flags
      and names of members. To load it in every session, add a line to a file of
      the shell:

        bash:  eval "$(serf completion bash)"    in ~/.bashrc
        zsh:   eval "$(serf completion zsh)"     in ~/.zshrc, after compinit
        fish:  serf completion fish | source     in ~/.config/fish/config.fish
      $ serf completion bash`,
  }),

  async run(args, terminal) {
    const [shell = ""] = args;
    if (args.length === 1 && Object.hasOwn(SHELLS, shell)) {
      const known = await knownCommands(commands, terminal);
      terminal.out(SHELLS[shell as Shell](known));
      return 0;
    }
    const names = Object.keys(SHELLS).join(", ");
    const errorText = args.length > 1
      ? `One shell must be specified, not ${args.length}.`
      : shell === ""
      ? `A shell must be specified, one of: ${names}.`
      : `There is no script for '${oneLine(shell)}', only for: ${names}.`;
    return failUsage(this, errorText, terminal);
  },
});

/** Loads all commands and extracts their completions from their help texts. */
export async function knownCommands(
  commands: CommandLoaders,
  environment: Environment,
): Promise<KnownCommand[]> {
  const names = [...commands.keys()].join(" ");
  return await Promise.all([...commands].map(async ([name, load]) => {
    const help = (await load()).help(environment);
    const flags = Object.entries(help?.flags ?? {}).map(([name, flag]) => {
      const [, value] = shownFlag(name, flag).split(/[= ]/);
      return {
        name,
        takesValue: value !== undefined,
        offer: value === undefined ? "" : CHOICES[name] ?? offerFor(value),
      };
    });
    const argumentOffers = (help ? partsOfHelp(help).usage : "").split(" ")
      .slice(1)
      .filter((word) => !word.startsWith("[options]"))
      .map((word) => word.replace(/[[\]]/g, ""))
      .map((word) =>
        word === "command" ? `${names} connection` : offerFor(word)
      );
    // Its usage line follows HashiCorp's and says `name`, which `offerFor` does
    // not recognise.
    if (name === "force-leave") argumentOffers[0] = "@members";
    return { name, flags, argumentOffers };
  }));
}

/**
 * Returns the completions for a placeholder of a help text, such as `FILE` or
 * `list|run`.
 */
function offerFor(word: string): string {
  if (/^(file|path|dir|directory|folder|\/.*)$/i.test(word)) return "@files";
  if (/^(node\d?|<name>)$/i.test(word)) return "@members";
  return word.includes("|") ? word.replaceAll("|", " ") : "";
}

/**
 * Extracts the names from the output of `serf members`. It skips names that
 * would need quoting or look like flags.
 */
const NAMES_ONLY = String
  .raw`sed -n 's/^\([A-Za-z0-9][A-Za-z0-9._-]*\)  .*/\1/p'`;

function bashScript(commands: readonly KnownCommand[]): string {
  const cases = commands.map(({ name, flags, argumentOffers }) => {
    const words = flags.map((flag) =>
      `-${flag.name}${flag.takesValue ? "=" : ""}`
    );
    const offers = argumentOffers.map((place) => `"${place}"`).join(" ");
    return `    ${name}) flags="${words.join(" ")}" offers=(${offers}) ;;`;
  });
  const patterns = new Map<string, Set<string>>();
  for (const { name, flags } of commands) {
    for (const { name: flag, offer } of flags) {
      if (offer === "") continue;
      // Members are offered per command, because `agent -node=` takes a new
      // name.
      const at = offer === "@members" ? `"${name} -${flag}"` : `*" -${flag}"`;
      patterns.getOrInsert(offer, new Set()).add(at);
    }
  }
  const choices = [...patterns].map(([offer, at]) =>
    `    ${[...at].join("|")}) offer="${offer}" ;;`
  );
  return `# Completes the commands, flags and arguments of serf in bash 3.2 and later.

_serf_reply() {
  local word
  COMPREPLY=()
  while IFS= read -r word; do COMPREPLY+=("$word"); done < <(compgen "$@")
}

_serf() {
  local line="\${COMP_LINE:0:COMP_POINT}" flags="" offer="" place=0 word typed
  local current="\${line##* }" offers=() connection=()
  read -ra typed <<< "\${line% *}"
  for word in "\${typed[@]:1}"; do
    case "$word" in
      -rpc-*=*) connection+=("$word") ;;
      -*) ;;
      *) (( ++place )) ;;
    esac
  done
  case "\${typed[1]-}" in
    "") offers=("${commands.map(({ name }) => name).join(" ")}") place=1 ;;
${cases.join("\n")}
  esac
  local last="\${typed[\${#typed[@]}-1]}"
  if [[ $current == -*=* ]]; then
    last="\${current%%=*}" current="\${current#*=}"
  elif [[ " $flags " != *" $last= "* ]]; then
    last=""
  fi
  case "\${typed[1]-} $last" in
${choices.join("\n")}
    *" ") if [[ $current == -* ]]; then offer="$flags"; else offer="\${offers[place-1]-}"; fi ;;
  esac
  case "$offer" in
    @files)
      compopt -o filenames 2> /dev/null
      _serf_reply -f -- "$current"
      return ;;
    @members)
      offer="$("\${typed[0]}" members "\${connection[@]}" 2> /dev/null | ${NAMES_ONLY})" ;;
  esac
  _serf_reply -W "$offer" -- "$current"
  if [[ \${COMPREPLY[0]-} == *= ]]; then compopt -o nospace 2> /dev/null; fi
}

complete -F _serf serf
`;
}

function zshScript(commands: readonly KnownCommand[]): string {
  const special = new Map([
    ["@files", "_files"],
    ["@members", "_serf_members"],
    ["", " "],
  ]);
  const action = (offer: string) => special.get(offer) ?? `(${offer})`;
  const cases = commands.map(({ name, flags, argumentOffers }) => {
    const specs = [
      ...flags.map(({ name, takesValue, offer }) =>
        takesValue ? `*-${name}=:value:${action(offer)}` : `*-${name}`
      ),
      ...argumentOffers.map((place, i) => `${i + 1}:argument:${action(place)}`),
      // Without it, zsh offers flags before a dash is typed.
      "*:argument: ",
    ];
    return `    ${name}) _arguments ${
      specs.map((spec) => `'${spec}'`).join(" ")
    } ;;`;
  });
  return `#compdef serf
# Completes the commands, flags and arguments of serf in zsh.

_serf_members() {
  local -a names
  names=(\${(f)"$("$program" members \${(M)words:#-rpc-*=*} 2> /dev/null | ${NAMES_ONLY})"})
  compadd "$@" -a names
}

_serf() {
  if (( CURRENT == 2 )); then
    compadd -- ${commands.map(({ name }) => name).join(" ")}
    return
  fi
  local program="\${words[1]}" command="\${words[2]}"
  shift words
  (( CURRENT-- ))
  case "$command" in
${cases.join("\n")}
  esac
}

if [[ "\${funcstack[1]}" == _serf ]]; then _serf "$@"; else compdef _serf serf; fi
`;
}

function fishScript(commands: readonly KnownCommand[]): string {
  const special = new Map([
    ["@files", " -F"],
    ["@members", ' -a "(__serf_members)"'],
    ["", ""],
  ]);
  const shown = (offer: string) => special.get(offer) ?? ` -a "${offer}"`;
  const lines = commands.flatMap(({ name, flags, argumentOffers }) => [
    `complete -c serf -n "__serf_at 1" -a ${name}`,
    ...argumentOffers.flatMap((place, i) =>
      place === ""
        ? []
        : [`complete -c serf -n "__serf_at ${i + 2} ${name}"${shown(place)}`]
    ),
    ...flags.map(({ name: flag, takesValue, offer }) =>
      `complete -c serf -n "__fish_seen_subcommand_from ${name}" -o ${flag}` +
      (takesValue ? ` ${offer === "@files" ? "-r" : "-x"}${shown(offer)}` : "")
    ),
  ]);
  return `# Completes the commands, flags and arguments of serf in fish.

# Whether so many words precede the cursor, without flags, and the command is this one.
function __serf_at
  set -l typed (string match -v -- '-*' (commandline -opc))
  test (count $typed) -eq $argv[1]; and test "$typed[2]" = "$argv[2]"
end

function __serf_members
  set -l typed (commandline -opc)
  $typed[1] members (string match -- '-rpc-*=*' $typed) 2> /dev/null | ${NAMES_ONLY}
end

complete -c serf -f
${lines.join("\n")}
`;
}
