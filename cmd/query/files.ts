/** The flags of `serf query` that name files: `-file`, `-nodes-from` and `-output-dir`. */

import { QUERY_FILE_BYTES_MAX } from "../../lib/rpc/member_results.ts";
import { refuseEmpty } from "../cli/empty_flags.ts";
import { FlagError } from "../cli/flags.ts";
import { readNameLines } from "../cli/name_lists.ts";
import { isStandardInput, readSource } from "../cli/source.ts";
import type { Terminal } from "../cli/terminal.ts";

const NOT_SENT = "No query was sent.";

interface FileCall {
  readonly given: readonly string[];
  readonly positionals: readonly string[];
  readonly terminal: Pick<Terminal, "err">;
  readonly values: {
    readonly "file": string;
    readonly "nodes-from": readonly string[];
    readonly "output-dir": string;
    readonly "results": boolean;
  };
}

/** Each field is absent without its flag. */
export interface QueryFiles {
  readonly payload?: Uint8Array | undefined;
  /** The lines of `-nodes-from`. */
  readonly lines?: readonly string[] | undefined;
}

/**
 * Reads the files, and creates the directory for the outputs.
 *
 * @throws {FlagError} if that fails, or the flags do not go together
 */
export async function openFiles(call: FileCall): Promise<QueryFiles> {
  const { file, "nodes-from": lists, "output-dir": dir, results } = call.values;
  refuseEmpty(call, ["file", "output-dir"]);
  if (!results && (file || dir)) {
    throw new FlagError(
      `-${file ? "file" : "output-dir"} needs -results`,
      NOT_SENT,
    );
  }
  if (file && call.positionals.length > 1) {
    throw new FlagError("Give either a payload or -file", NOT_SENT);
  }
  if (isStandardInput(file) && lists.some(isStandardInput)) {
    throw new FlagError(
      "-file and -nodes-from cannot both read standard input",
      NOT_SENT,
    );
  }
  const payload = file === ""
    ? undefined
    : await readSource(file, QUERY_FILE_BYTES_MAX).catch((cause) => {
      throw new FlagError(cause.message, NOT_SENT, { cause });
    });
  if (payload?.length === 0) {
    call.terminal.err("Warning: the payload is empty.\n");
  }
  const lines = await readNameLines(lists);
  if (dir) (await import("./output_dir.ts")).prepareOutputDir(dir);
  return { payload, lines };
}
