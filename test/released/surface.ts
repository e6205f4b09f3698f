/**
 * What a release offers to scripts and other programs, as it can be seen from outside:
 * flags with their defaults, settings, JSON documents, routes, metrics and exports.
 *
 * `record.ts` writes it down for a release; `surface_test.ts` looks whether all of it is
 * still there.
 */

import { type Agent, Cluster, runCli } from "../tools/e2e/harness.ts";

/** Names of things, each with the names of what belongs to it. */
type Names = Readonly<Record<string, readonly string[]>>;

export interface Surface {
  /** The flags of each command, as the help shows them: `-format=text`. */
  readonly flags: Names;
  /** The keys of a configuration file. */
  readonly settings: readonly string[];
  /** The paths in the JSON documents of commands: `members[].name`. */
  readonly documents: Names;
  /** Methods, parameters and answers of each route. */
  readonly routes: Names;
  readonly metrics: readonly string[];
  /**
   * The exports of the library by entry and name: `class`, `interface` and so on, with the
   * number of type parameters, and their own members.
   */
  readonly exports: Names;
}

/** Commands, some with an action, and their arguments. */
const DOCUMENTS: Readonly<Record<string, readonly string[]>> = {
  "version": [],
  "keygen": [],
  "info": [],
  "members": [],
  "query": ["load"],
  "event": ["deploy"],
  "tags": ["-set=zone=eu"],
  "rtt": ["a", "b"],
  "reachability": [],
  "keys": ["-list"],
  "keys -status": [],
  "force-leave": ["nobody"],
  "simulate": ["-nodes=3"],
  "doctor": [],
  "why": ["b"],
  "seeds": [],
  "top": [],
  "ui": [],
  "events": ["-since=1h"],
  "timeline": [],
  "rollout": ["-settle=0s", "load"],
  "drain": ["a"],
  "check list": [],
  "config push": ["-wait=false", "app", "LICENSE"],
  "config status": [],
  "plugin status": [],
  "metrics": [],
  "reload": [],
  "leave": [],
};
/** The command lines of `DOCUMENTS`, by their names there. Each prints one or more documents. */
export const CALLS:
  readonly (readonly [call: string, args: readonly string[]])[] = Object
    .entries(DOCUMENTS).map(([call, args]) => [
      call,
      [...call.split(" "), "-format=json", ...args],
    ]);
/** Objects of these paths have names of members, tags and so on as their keys. */
const MAPS = /(^|\.)(tags|set|responses|errors|messages|keys)$/i;

/** The entries whose new names are internal, unless a user needs them. */
export const ENGINE_ENTRIES: readonly string[] = ["./engine", "./sim"];

/**
 * Asks the program under test (see `test/tools/serf.ts`), whose files are in `root`. Names of
 * `ENGINE_ENTRIES` that are marked `@internal` are left out.
 */
export async function surfaceOf(root: string): Promise<Surface> {
  const commands = await commandsOfProgram();
  const flags = await Promise.all(commands.map(async (name) => {
    const { stdout, stderr } = await runCli("ours", [name, "-h"]);
    const shown = (stdout + stderr).matchAll(
      /^ {2}(-[\w-]+(?:=\S+)?(?: [A-Z<]\S*)?)(?= {2}|$)/gm,
    );
    return [name, [...shown].map(([, flag = ""]) => flag)] as const;
  }));
  return {
    flags: Object.fromEntries(flags),
    settings: namesInTables(root, [
      "reference/configuration.md",
      "reference/handlers.md",
    ]),
    ...await seenAtAgents(),
    metrics: namesInTables(root, ["internals/metrics.md"]),
    exports: await exportsOf(root),
  };
}

async function commandsOfProgram(): Promise<string[]> {
  const overview = (await runCli("ours", ["help"])).stdout;
  return [...overview.matchAll(/^ {4}([\w-]+) {2,}/gm)]
    .map(([, name = ""]) => name);
}

/**
 * What the tables of pages explain: their first columns.
 *
 * @param pages paths in `docs/`
 */
function namesInTables(root: string, pages: readonly string[]): string[] {
  return pages.map((page) => `${root}/docs/${page}`)
    .flatMap((path) => [
      ...Deno.readTextFileSync(path).matchAll(/^\| `([a-z_.]+)` /gm),
    ])
    .map(([, name = ""]) => name);
}

async function seenAtAgents(): Promise<Pick<Surface, "documents" | "routes">> {
  await using cluster = new Cluster();
  const { a, http } = await startAgents(cluster);
  const routes = await routesAt(http);
  const documents = await Array.fromAsync(
    CALLS,
    async ([call, args]) => {
      const { stdout } = await runCli("ours", args, {
        env: { SERF_RPC_ADDR: a.rpc.text },
      });
      return [call, pathsIn(stdout)] as const;
    },
  );
  return { documents: Object.fromEntries(documents), routes };
}

/**
 * Starts two members that answer all the calls, and waits until they can.
 *
 * @returns the first member, and the address of its HTTP port
 */
export async function startAgents(
  cluster: Cluster,
): Promise<{ a: Agent; http: string }> {
  const http = cluster.takeAddress().text;
  const handler = "-event-handler=query:load=echo 1";
  const folder = cluster.writeFile("x", "").slice(0, -2);
  const checks = `{"checks": [{"name": "web", "ttl": "1h"}]}`;
  const a = await cluster.start({
    kind: "ours",
    name: "a",
    tags: { role: "web" },
    extraArgs: [
      handler,
      `-http-addr=${http}`,
      `-event-log=${folder}/log`,
      `-config-file=${cluster.writeFile("checks.json", checks)}`,
      `-bodies-dir=${folder}/bodies`,
      `-bodies-port=${cluster.takeAddress().port}`,
    ],
  });
  await cluster.start({
    kind: "ours",
    name: "b",
    join: [a.gossip.text],
    extraArgs: [handler],
  });
  await cluster.eventually(
    "they know where they are",
    async () => (await a.command("ours", "rtt", ["a", "b"])).code === 0,
  );
  await cluster.eventually("an interval of metrics is over", async () => {
    const text = await a.succeed("ours", "metrics", ["-format=json"]);
    return JSON.parse(text).intervals.length > 0;
  });
  return { a, http };
}

/** The paths in what a command has printed: one document, or one on each line. */
export function pathsIn(text: string): string[] {
  try {
    return [...pathsOf(JSON.parse(text))].sort();
  } catch {
    const lines = text.trim().split("\n").map((line) => JSON.parse(line));
    return [...new Set(lines.flatMap((line) => [...pathsOf(line)]))].sort();
  }
}

/** The paths in a document: `members[].name`; `*` for a key that is a user's word. */
export function pathsOf(document: unknown): Set<string> {
  const paths = new Set<string>();
  const walk = (value: unknown, path: string): void => {
    if (Array.isArray(value)) {
      paths.add(`${path}[]`);
      for (const item of value) walk(item, `${path}[]`);
    } else if (
      typeof value === "object" && value !== null &&
      !(value instanceof Uint8Array)
    ) {
      for (const [key, item] of Object.entries(value)) {
        const name = MAPS.test(path) ? "*" : key;
        walk(item, path === "" ? name : `${path}.${name}`);
      }
    } else if (path !== "") paths.add(path);
  };
  walk(document, "");
  return paths;
}

interface Schema {
  readonly $ref?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

interface Operation {
  readonly parameters?: readonly { readonly name: string }[];
  readonly responses: Readonly<
    Record<string, {
      readonly content?: Readonly<Record<string, { readonly schema?: Schema }>>;
    }>
  >;
}

/** What `/openapi.json` says of each route: `get`, `get ?tag`, `get 200 members[].name`. */
async function routesAt(address: string): Promise<Names> {
  const answer = await fetch(`http://${address}/openapi.json`);
  const { paths, components } = await answer.json() as {
    paths: Record<string, Record<string, Operation>>;
    components: { schemas?: Record<string, Schema> };
  };
  const fieldsOf = (schema: Schema | undefined, path: string): string[] => {
    const name = schema?.$ref?.replace(/.*\//, "");
    const { properties = {}, items } =
      (name === undefined ? schema : components.schemas?.[name]) ?? {};
    return [
      ...(items === undefined ? [] : fieldsOf(items, `${path}[]`)),
      ...Object.entries(properties).flatMap(([key, value]) => {
        const inner = path === "" ? key : `${path}.${key}`;
        return [inner, ...fieldsOf(value, inner)];
      }),
    ];
  };
  return Object.fromEntries(
    Object.entries(paths).map(([path, operations]) => [
      path,
      Object.entries(operations).flatMap(([method, operation]) => [
        method,
        ...(operation.parameters ?? []).map(({ name }) => `${method} ?${name}`),
        ...Object.entries(operation.responses).flatMap((
          [status, { content }],
        ) =>
          Object.values(content ?? {}).flatMap(({ schema }) =>
            fieldsOf(schema, "").map((field) => `${method} ${status} ${field}`)
          )
        ),
      ]),
    ]),
  );
}

interface Documented {
  readonly jsDoc?: { readonly tags?: readonly { readonly kind: string }[] };
}

interface Member extends Documented {
  readonly name: string;
}

interface Declaration extends Documented {
  readonly kind: string;
  readonly declarationKind?: string;
  readonly def?: {
    readonly typeParams?: readonly unknown[];
    readonly methods?: readonly Member[];
    readonly properties?: readonly Member[];
  };
}

function isInternal({ jsDoc }: Documented): boolean {
  return jsDoc?.tags?.some(({ kind }) => kind === "internal") ?? false;
}

/** Asks Deno for the exports of all entries in `deno.json`. */
async function exportsOf(root: string): Promise<Names> {
  const { exports } = JSON.parse(Deno.readTextFileSync(`${root}/deno.json`));
  const names: Record<string, string[]> = {};
  for (const [entry, file] of Object.entries<string>(exports)) {
    const { stdout } = await new Deno.Command(Deno.execPath(), {
      args: ["doc", "--json", file],
      cwd: root,
      stderr: "inherit",
    }).output();
    const { nodes } = JSON.parse(new TextDecoder().decode(stdout)) as {
      nodes: Record<
        string,
        { symbols: { name: string; declarations: Declaration[] }[] }
      >;
    };
    for (
      const { name, declarations } of Object.values(nodes)[0]?.symbols ?? []
    ) {
      const isExported = declarations.some(({ declarationKind }) =>
        declarationKind === "export"
      );
      const place = `${entry} ${name}`;
      const isHidden = (each: Documented): boolean =>
        ENGINE_ENTRIES.includes(entry) && isInternal(each);
      if (!isExported || declarations.every(isHidden)) continue;
      names[place] = declarations.flatMap(({ kind, def }) => [
        `${kind} ${def?.typeParams?.length ?? 0}`,
        ...[...def?.methods ?? [], ...def?.properties ?? []]
          .filter((member) => !isHidden(member))
          .map((member) => member.name),
      ]);
    }
  }
  return names;
}
