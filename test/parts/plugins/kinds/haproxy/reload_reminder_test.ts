import assert from "node:assert/strict";
import { fixedWordsIn } from "../../../../../lib/parts/plugins/kinds/haproxy/config.ts";
import {
  type Reminder,
  reminderAfterAnswer,
  reminderAfterRead,
  reminderRemarks,
} from "../../../../../lib/parts/plugins/kinds/haproxy/reload_reminder.ts";

const UNREAD: Reminder = { kind: "unread" };
const NONE: Reminder = { kind: "none" };
const UNWRITTEN: Reminder = { kind: "unwritten" };
const WRITTEN: Reminder = { kind: "due", sinceMs: 200, processId: undefined };
const DUE: Reminder = { kind: "due", sinceMs: 100, processId: "7" };

const line = (args: string) => `server a 10.0.0.1:80 weight 1 ${args}`;

Deno.test("reminderAfterRead() follows the arguments and the remark in the file", () => {
  const cases: [string, Reminder, string[], Reminder][] = [
    ["a first start", UNREAD, [], NONE],
    [
      "states, backups and slots",
      UNREAD,
      ["disabled check", "backup  check", "check # web1"].map(line),
      NONE,
    ],
    ["new server_args", UNREAD, [line("tfo")], UNWRITTEN],
    [
      "a second change",
      UNREAD,
      [line("tfo"), ...reminderRemarks(DUE)],
      UNWRITTEN,
    ],
    ["the first write", UNWRITTEN, [
      line("check"),
      ...reminderRemarks(UNWRITTEN),
    ], WRITTEN],
    ["an early restart", UNREAD, reminderRemarks(WRITTEN), WRITTEN],
    ["a restart", UNREAD, reminderRemarks(DUE), DUE],
    ["a lost block", DUE, [], DUE],
    ["an outdated remark", NONE, reminderRemarks(DUE), NONE],
    ["a restored old file", NONE, [line("tfo")], UNWRITTEN],
  ];
  for (const [what, last, lines, next] of cases) {
    const block = { lines, inFile: fixedWordsIn(lines), fixedArgs: "check" };
    assert.deepEqual(reminderAfterRead(last, block, 200), next, what);
  }
});

Deno.test("reminderAfterAnswer() ends when the process is new, or all servers are", () => {
  const cases: [string, Reminder, object, Reminder][] = [
    ["a reload before the write", UNWRITTEN, { processId: "8" }, UNWRITTEN],
    ["the first answer", WRITTEN, {}, { ...WRITTEN, processId: "7" }],
    ["the same process", DUE, {}, DUE],
    ["a reload", DUE, { processId: "8" }, NONE],
    ["a restart in a container", DUE, { earliestStartMs: 101 }, NONE],
    ["a start after the write", WRITTEN, { startedMs: 201 }, NONE],
    ["a slow reload from before the write", DUE, {
      processId: "8",
      startedMs: 99,
    }, DUE],
    ["a clock that was ahead at the start", DUE, {
      startedMs: 9_000,
      earliestStartMs: -9_000,
    }, DUE],
    ["replaced servers", DUE, { hasOldServers: false }, NONE],
  ];
  for (const [what, last, more, next] of cases) {
    const answer = { processId: "7", earliestStartMs: 50, hasOldServers: true };
    assert.deepEqual(
      reminderAfterAnswer(last, { ...answer, ...more }),
      next,
      what,
    );
  }
});
