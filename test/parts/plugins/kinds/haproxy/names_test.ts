import assert from "node:assert/strict";
import {
  type NamesInUse,
  withFreeNames,
} from "../../../../../lib/parts/plugins/kinds/haproxy/names.ts";
import { NOT_OBSERVED } from "../../../../../lib/parts/plugins/kinds/haproxy/observed.ts";
import { processWith, wantedServer } from "./values.ts";

interface Case extends Partial<Omit<NamesInUse, "inFile">> {
  /** The wanted arguments of the member a. */
  readonly args?: string;
  readonly file?: Readonly<Record<string, string>>;
}

const SECOND = { id: 70_000 + 2 ** 20 };
const SAME = processWith({ a: {} }, { a: "check" });
const OTHER_ID = processWith({ a: { id: 1 } }, { a: "check" });

/** Each situation, with the suffix that the member gets. */
const CASES: readonly (readonly [string, number, Case])[] = [
  ["a new member", 0, { observed: processWith({}) }],
  ["an unchanged server", 0, { observed: SAME, file: { a: "check" } }],
  ["a server without a line", 0, { observed: processWith({ a: {} }) }],
  ["a new backup", 1, { args: "backup check", observed: SAME }],
  ["a backup in the file", 1, { file: { a: "backup check" } }],
  ["other arguments in the file", 0, { file: { a: "check inter 1s" } }],
  ["a replacement in the file, after a restart", 1, {
    file: { "a:1": "check" },
  }],
  ["a replacement whose predecessor is deleted", 0, {
    file: { "a:1": "check" },
    observed: processWith({ "a:1": SECOND }, { "a:1": "check" }),
  }],
  ["two outdated servers", 2, {
    observed: processWith({ a: {}, "a:1": SECOND }, { a: "?", "a:1": "?" }),
  }],
  ["an id that another server has", 1, { observed: processWith({ b: {} }) }],
  ["another id", 0, { observed: OTHER_ID }],
  ["another id on a ring", 1, { observed: OTHER_ID, balancing: "ring" }],
  ["another id, and a check that needs TLS", 0, {
    args: "check ssl",
    observed: processWith({ a: { id: 1 } }, { a: "check ssl" }),
  }],
  ["a new backup that cannot be added", 0, {
    args: "backup check",
    observed: { ...SAME, hasExternalCheck: true },
  }],
];

for (const [situation, suffix, { args, file = {}, ...more }] of CASES) {
  const name = suffix === 0 ? "a" : `a:${suffix}`;
  Deno.test(`withFreeNames() chooses ${name} for ${situation}`, () => {
    const server = wantedServer("a", args);
    const chosen = withFreeNames([server], {
      inFile: new Map(Object.entries(file)),
      observed: NOT_OBSERVED,
      balancing: "other",
      ...more,
    });
    assert.deepEqual(chosen, [{
      ...server,
      name,
      id: 70_000 + suffix * 2 ** 20,
    }]);
  });
}
