/** Everything that the last release offers is still there, and the engine promises nothing new by chance. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { readRecorded } from "./releases.ts";
import { isRemoved } from "./removed.ts";
import { ENGINE_ENTRIES, type Surface, surfaceOf } from "./surface.ts";

const ROOT = new URL("../..", import.meta.url);
const RELEASED = readRecorded<Surface>("surface.json");

/** One line for each thing in `old` that `now` lacks, besides exports. */
function missingFrom(now: Surface, old: Surface): string[] {
  const lines: string[] = [];
  for (const [part, before] of Object.entries({ ...old, exports: {} })) {
    const after = now[part as keyof Surface];
    if (Array.isArray(before)) {
      const there = new Set(after as readonly string[]);
      lines.push(
        ...before.filter((name) => !there.has(name))
          .map((name) => `${part}: ${name}`),
      );
      continue;
    }
    for (const [name, inner] of Object.entries<readonly string[]>(before)) {
      const there = (after as Surface["flags"])[name];
      if (there === undefined) lines.push(`${part}: ${name}`);
      else {
        lines.push(
          ...inner.filter((one) => !there.includes(one))
            .map((one) => `${part}: ${name} ${one}`),
        );
      }
    }
  }
  return lines;
}

/** Whether an item of an export is its kind, such as `class 0`, and not a member. */
function isKind(item: string): boolean {
  return / \d$/.test(item);
}

/**
 * The new exports and members that only `ENGINE_ENTRIES` have, and that the manual does not name.
 */
function unneededIn(
  now: Surface["exports"],
  promised: Surface["exports"],
): string[] {
  const manual = new URL("docs/reference/library.md", ROOT);
  const code = Deno.readTextFileSync(manual).match(/```[^]*?```|`[^`]+`/g);
  const named = new Set(code?.join().split(/\W+/));
  return Object.entries(now).flatMap(([place, items]) => {
    const [entry = "", name = ""] = place.split(" ");
    if (!ENGINE_ENTRIES.includes(entry)) return [];
    if (`. ${name}` in now || `./rpc ${name}` in now) return [];
    const before = promised[place];
    if (before === undefined) return named.has(name) ? [] : [place];
    return items
      .filter((item) =>
        !isKind(item) && !before.includes(item) && !named.has(item)
      )
      .map((member) => `${place} ${member}`);
  });
}

/**
 * A program with a type for each export and each member of a release. It does not compile
 * if one of them is gone, but does if a member is now inherited.
 */
function programWith(
  old: Pick<Surface, "exports">,
  entries: Readonly<Record<string, string>>,
): string {
  const names = [
    ...new Set(Object.keys(old.exports).map((place) => place.split(" ")[0])),
  ];
  const imports = names.map((entry, at) =>
    `import type * as e${at} from "${new URL(
      entries[entry as string] ?? "",
      ROOT,
    )}";`
  );
  const types = Object.entries(old.exports).flatMap(([place, parts]) => {
    const [entry = "", name = ""] = place.split(" ");
    if (isRemoved(entry, name)) return [];
    const path = `e${names.indexOf(entry)}.${name}`;
    const [kind = "", count] = parts.find(isKind)?.split(" ") ?? [];
    if (["variable", "function"].includes(kind)) return [`typeof ${path}`];
    const any = Array.from({ length: Number(count) }, () => "any").join();
    const instance = any === "" ? path : `${path}<${any}>`;
    // Members may be static.
    const type = kind === "class" ? `(${instance} & typeof ${path})` : instance;
    return [
      type,
      ...parts.filter((part) => !isKind(part))
        .filter((member) => !isRemoved(entry, `${name}.${member}`))
        .map((member) =>
          member.startsWith("[")
            ? `${type}[typeof ${member.slice(1, -1)}]`
            : `${type}["${member}"]`
        ),
    ];
  });
  return [...imports, "export type All = [", types.join(",\n"), "];\n"]
    .join("\n");
}

Deno.test("programs can import everything that the last release exports", async () => {
  const folder = Deno.makeTempDirSync({ prefix: "serf_released_" });
  try {
    const { exports } = JSON.parse(
      Deno.readTextFileSync(new URL("deno.json", ROOT)),
    );
    const mutated = { exports: { "./rpc PlantedRemoval": ["interface 0"] } };
    const all = [["released", RELEASED], ["planted", mutated]] as const;
    for (const [release, surface] of all) {
      const program = programWith(surface, exports);
      Deno.writeTextFileSync(`${folder}/${release}.ts`, program);
    }
    const { stderr } = await new Deno.Command(Deno.execPath(), {
      args: [
        ...["check", "--quiet", "--config=deno.json"],
        ...all.map(([release]) => `${folder}/${release}.ts`),
      ],
      cwd: ROOT,
      env: { NO_COLOR: "1" },
    }).output();
    const text = new TextDecoder().decode(stderr);
    const errors = text.split(/^(?=TS\d+ )/m)
      .filter((error) => error.startsWith("TS"));
    assert.match(errors.pop() ?? "", /member 'PlantedRemoval'/, text);
    assert.deepEqual(errors, []);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
});

Deno.test("a flag, a setting, a field or a route that is gone is noticed", () => {
  const now = structuredClone(RELEASED) as Surface & {
    flags: { members: string[] };
    settings: string[];
    documents: { members: string[] };
    routes: Record<string, string[]>;
  };
  const flag = now.flags.members.shift();
  const setting = now.settings.pop();
  const field = now.documents.members.pop();
  delete now.routes["/v1/why/{name}"];
  assert.deepEqual(missingFrom(now, RELEASED), [
    `flags: members ${flag}`,
    `settings: ${setting}`,
    `documents: members ${field}`,
    "routes: /v1/why/{name}",
  ]);
});

Deno.test("everything that the last release offers is still there", async () => {
  const promised = RELEASED.exports;
  const now = await surfaceOf(fileURLToPath(ROOT));
  assert.deepEqual(missingFrom(now, RELEASED), []);
  const unneeded = unneededIn(now.exports, promised);
  assert.deepEqual(
    unneeded,
    [],
    `Mark as @internal, or describe in library.md: ${unneeded.join(", ")}`,
  );
  const planted = { "./sim Planted": [], "./sim SimNode": ["planted"] };
  assert.deepEqual(unneededIn(planted, promised), [
    "./sim Planted",
    "./sim SimNode planted",
  ]);
});
