/**
 * Runs before the program that `unpacked.ts` has made. `deno run` has raised the limit of open
 * files by then, which the small runtime does not do. So the program begins with the lowest
 * usual limit, that of macOS.
 */

import { lowerOpenFilesLimit } from "../lib/platform/open_files.ts";

lowerOpenFilesLimit(256);
