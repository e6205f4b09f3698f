/**
 * Remembers that the running HAProxy may have servers with old `server_args`. HAProxy does not
 * report most arguments, so a remark in our block keeps this fact while the agent restarts:
 *
 *     # server_args have changed                                  written with the new lines
 *     # server_args have changed in process 812 at 1798873740000  once HAProxy has answered
 *
 * This takes two writes, because a reload just before the first write still reads the old lines.
 */

const REMARK = "# server_args have changed";

export type Reminder =
  /** The plug-in has not read its block yet. */
  | { readonly kind: "unread" }
  | { readonly kind: "none" }
  /** The file still has the old arguments, so a reload would not help. */
  | { readonly kind: "unwritten" }
  | {
    readonly kind: "due";
    /** When we first saw the new arguments in the file, on the wall clock. */
    readonly sinceMs: number;
    /** The first process that has answered since. */
    readonly processId: string | undefined;
  };

/** Takes in the present content of our block. */
export function reminderAfterRead(
  last: Reminder,
  { lines, inFile, fixedArgs }: {
    readonly lines: readonly string[];
    /** The fixed arguments of each server in these lines. */
    readonly inFile: ReadonlyMap<string, string>;
    /** The fixed arguments that `server_args` asks for. */
    readonly fixedArgs: string;
  },
  nowMs: number,
): Reminder {
  const found = [...new Set(inFile.values())].map(commonArgs);
  const wanted = commonArgs(fixedArgs);
  if (found.some((args) => args !== wanted)) return { kind: "unwritten" };
  if (last.kind === "none" || last.kind === "due") return last;
  const remark = lines.find((line) => line.startsWith(REMARK));
  if (remark === undefined) return { kind: "none" };
  const [processId, sinceMs = nowMs] = remark.match(/\d+/g) ?? [];
  return { kind: "due", sinceMs: Number(sinceMs), processId };
}

/** Takes in an answer of HAProxy. The reminder ends if the process is new, or all servers are. */
export function reminderAfterAnswer(
  last: Reminder,
  answer: {
    readonly processId: string;
    readonly startedMs?: number | undefined;
    /** An estimate from the uptime. In a container, a restarted HAProxy has the same process id. */
    readonly earliestStartMs: number;
    /** False if we have added all of our servers with the present arguments. */
    readonly hasOldServers: boolean;
  },
): Reminder {
  if (last.kind !== "due") return last;
  const { processId = answer.processId, sinceMs } = last;
  // The exact time is better, because a slow reload may have read the file before our write.
  // The uptime, which is exact within 2 s, limits it in case the clock has been set back since.
  const isNew = answer.startedMs === undefined
    ? answer.processId !== processId || answer.earliestStartMs > sinceMs
    : Math.min(answer.startedMs, answer.earliestStartMs + 2_000) > sinceMs;
  const isOver = isNew || !answer.hasOldServers;
  return isOver ? { kind: "none" } : { ...last, processId };
}

/** The lines that keep the reminder in our block. */
export function reminderRemarks(reminder: Reminder): string[] {
  if (reminder.kind === "unwritten") return [REMARK];
  if (reminder.kind !== "due") return [];
  const { processId, sinceMs } = reminder;
  return [
    processId ? `${REMARK} in process ${processId} at ${sinceMs}` : REMARK,
  ];
}

/** The arguments that all of our lines have in common, with single spaces. */
function commonArgs(args: string): string {
  return args.split(/\s+/).filter((word) => word !== "backup").join(" ");
}
