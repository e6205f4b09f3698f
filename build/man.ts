/**
 * Makes the manual pages: one for each command from its help, with what the pages in
 * `docs/` say about environment, exit codes, files, signals and settings.
 */

import { shownFlag } from "../cmd/cli/flags.ts";
import { settingGroups } from "../cmd/agent/setting_groups.ts";
import { flagGroups, flagText, partsOfHelp } from "../cmd/cli/help_text.ts";
import { COMMANDS } from "../cmd/mod.ts";
import { synopses } from "../cmd/cli/overview.ts";
import {
  CONTENTS,
  parseMarkdown,
  type Section,
  sectionOf,
} from "./markdown.ts";
import { bold, codeLines, literal, page, plain, renderBlocks } from "./roff.ts";

const DOCS = new URL("../docs/reference/", import.meta.url);

/** The sections of `handlers.md` that serf-config(5) repeats. */
const HANDLER_SECTIONS = [
  "Event handlers",
  "What a script receives",
  "Responding to a query",
  "Background jobs",
  "Options",
  "When the agent exits",
];

/** Gives flags the defaults that they have when no variable is set. */
export const NO_ENVIRONMENT = { env: () => undefined };

export interface CommandHelp extends ReturnType<typeof partsOfHelp> {
  readonly name: string;
  readonly synopsis: string;
  readonly flags: readonly {
    /** As the help shows it, without the dash. */
    readonly shown: string;
    readonly text: string;
  }[];
}

export async function allHelp(): Promise<CommandHelp[]> {
  const known = synopses();
  return await Promise.all(
    [...COMMANDS].map(async ([name, load]) => {
      const help = (await load()).help(NO_ENVIRONMENT);
      return {
        name,
        usage: name,
        description: [],
        examples: [],
        ...help && partsOfHelp(help),
        synopsis: known[name] ?? "",
        flags: [...help ? flagGroups(help).values() : []].flat().map((
          [name, flag],
        ) => ({
          shown: shownFlag(name, flag),
          text: flagText(flag).join(" "),
        })),
      };
    }),
  );
}

/** The pages, by file name: `serf.1`, `serf-agent.1`, ..., `serf-config.5`. */
export async function manPages(): Promise<Map<string, string>> {
  const commands = await allHelp();
  const configuration = read("configuration.md");
  const pages = new Map([["serf.1", overviewPage(commands)]]);
  for (const command of commands) {
    // A command without a description appears only in the overview.
    if (command.description.length === 0) continue;
    const more = command.name === "agent"
      ? ["Joining", "Signals", "Reload", "Logs"].map((title) =>
        asPart(sectionOf(configuration, title))
      )
      : [];
    pages.set(`serf-${command.name}.1`, commandPage(command, more));
  }
  return pages.set("serf-config.5", configPage(configuration));
}

function read(name: string): Section[] {
  const text = Deno.readTextFileSync(new URL(name, DOCS));
  return parseMarkdown(text.replace(CONTENTS, ""));
}

interface Part {
  readonly title: string;
  readonly lines: string[];
}

function asPart({ title, blocks }: Section): Part {
  return { title, lines: renderBlocks(blocks) };
}

function subheading(title: string): string[] {
  return [".SS", plain(title.replaceAll("`", ""))];
}

function seeAlso(...pages: readonly string[]): Part {
  const lines = pages.map((reference, i) => {
    const [, name = "", section] = /^(.*)(\(\d\))$/.exec(reference) ?? [];
    const comma = i < pages.length - 1 ? "," : "";
    return `.BR ${literal(name)} ${section}${comma}`;
  });
  return { title: "See also", lines };
}

function overviewPage(commands: readonly CommandHelp[]): string {
  const docs = read("commands.md");
  const about = "cluster membership, failure detection and custom events";
  return page("serf", 1, about, [
    {
      title: "Synopsis",
      lines: [
        `${bold("serf")} ${plain("[--version] [--help] command [args]")}`,
      ],
    },
    {
      title: "Commands",
      lines: commands.flatMap(({ usage, synopsis }) => [
        ".TP",
        bold(usage),
        `${plain(synopsis)}.`,
      ]),
    },
    asPart(sectionOf(docs, "Environment")),
    asPart(sectionOf(docs, "In scripts")),
    asPart(sectionOf(docs, "Exit codes")),
    asPart(sectionOf(docs, "Timeouts and keep-alives")),
    asPart(sectionOf(read("install.md"), "Files")),
    {
      title: "Output in JSON",
      lines: read("json.md").flatMap(({ title, blocks }, i) => [
        ...i === 0 ? [] : subheading(title),
        ...renderBlocks(blocks),
      ]),
    },
    seeAlso("serf-agent(1)", "serf-members(1)", "serf-config(5)"),
  ]);
}

function commandPage(
  { name, synopsis, usage, description, examples, flags }: CommandHelp,
  more: readonly Part[],
): string {
  const about = `${synopsis.slice(0, 1).toLowerCase()}${synopsis.slice(1)}`;
  return page(`serf-${name}`, 1, about, [
    { title: "Synopsis", lines: [bold(`serf ${usage}`)] },
    { title: "Description", lines: descriptionLines(description) },
    ...(examples.length === 0
      ? []
      : [{ title: "Examples", lines: codeLines(examples) }]),
    ...(flags.length === 0 ? [] : [{
      title: "Options",
      lines: flags.flatMap(({ shown, text }) => [
        ".TP",
        bold(`-${shown}`),
        plain(text),
      ]),
    }]),
    ...more,
    seeAlso("serf(1)", "serf-config(5)"),
  ]);
}

/** Reflows paragraphs, but keeps indented lines as they are. */
function descriptionLines(description: readonly string[]): string[] {
  return description.join("\n").split("\n\n").flatMap((paragraph) =>
    paragraph.startsWith(" ")
      ? codeLines(paragraph.split("\n").map((line) => line.trimStart()))
      : [".PP", ...paragraph.split("\n").map(plain)]
  );
}

function configPage(configuration: readonly Section[]): string {
  const intro = configuration[0] as Section;
  return page("serf-config", 5, "configuration files of the Serf agent", [
    { title: "Description", lines: renderBlocks(intro.blocks) },
    ...[
      "Validate a configuration",
      "From the environment",
      ...settingGroups().keys(),
      "Values",
    ]
      .map((title) => asPart(sectionOf(configuration, title))),
    ...HANDLER_SECTIONS
      .map((title) => asPart(sectionOf(read("handlers.md"), title))),
    seeAlso("serf-agent(1)"),
  ]);
}
