import type { Mutation } from "./mutation.ts";

export const CMD_MUTATIONS: readonly Mutation[] = [
  {
    effect: "serf tags -format=json lists a tag as deleted that was set again",
    file: "cmd/tags.ts",
    right: "deleted: [...new Set(deleted)].filter((key) => !set.has(key)),",
    wrong: "deleted: [...new Set(deleted)],",
    tests: ["test/cmd/tags_test.ts"],
  },
  {
    effect: "serf reload succeeds although the agent could not apply a setting",
    file: "cmd/reload.ts",
    right: "return report.problems.length === 0 ? 0 : 1;",
    wrong: "return 0;",
    tests: ["test/cmd/reload_test.ts"],
  },
  {
    effect: "an order to an agent that is just starting fails",
    file: "cmd/cli/connection.ts",
    right: "if (!mayBeStarting || !LOCAL_ADDRESS.test(address))",
    wrong: "if (!mayBeStarting || LOCAL_ADDRESS.test(address))",
    tests: ["test/cmd/cli/command_test.ts"],
  },
  {
    effect: "programs get advice for people that HashiCorp's commands lack",
    file: "cmd/cli/connection.ts",
    right: "if (text !== undefined && terminal.isTerminal)",
    wrong: "if (text !== undefined)",
    tests: ["test/cmd/cli/command_test.ts"],
  },
  {
    effect: "with -format=json, the error is missing on standard error",
    file: "cmd/cli/format.ts",
    right: '  if (format === "json") terminal.err(line);\n',
    wrong: "",
    tests: ["test/cmd/cli/format_test.ts"],
  },
  {
    effect: "serf members lists the members in any order",
    file: "cmd/members.ts",
    right: "compareText(a.name, b.name)",
    wrong: "compareText(b.name, a.name)",
    tests: ["test/cmd/captures_test.ts"],
  },
  {
    effect: "serf query ends an answer with an empty line",
    file: "cmd/query.ts",
    right: "isLine ? payload.subarray(0, -1) : payload",
    wrong: "payload",
    tests: ["test/cmd/query_test.ts"],
  },
  {
    effect: "a name with blanks looks like several columns",
    file: "cmd/cli/format.ts",
    right: "const table = rows.map((row) => row.map(cellText));",
    wrong: "const table = rows;",
    tests: ["test/cmd/cli/format_columns_test.ts"],
  },
  {
    effect: "-check shows the token of the control port",
    file: "lib/agent/config/effective.ts",
    right: 'if (setting.isSecret) return ["(set)"];',
    wrong: "",
    tests: ["test/cmd/agent/check_test.ts"],
  },
  {
    effect: "a client that reads slowly fills the log with complaints",
    file: "lib/control/record_streams.ts",
    right: "    this.#isDropping = true;\n",
    wrong: "",
    tests: ["test/control"],
  },
  {
    effect: "a client never hears that its query has ended",
    file: "lib/control/record_streams.ts",
    right: "if (!stream.isOver) this.#rotation.push(stream);",
    wrong:
      "if (!stream.isOver && write !== undefined) this.#rotation.push(stream);",
    tests: ["test/control"],
  },
  {
    effect: "a client that stops a stream also stops its query",
    file: "lib/control/record_streams.ts",
    right: "stream.seq !== seq || isOfQuery(stream)",
    wrong: "stream.seq !== seq",
    tests: ["test/control"],
  },
];
