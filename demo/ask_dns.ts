/** Queries a name server with `dig`, as a user would. */

import { pathOf } from "./sandbox.ts";

/**
 * Runs `dig`, and returns the answers sorted and separated by spaces.
 *
 * @param words its arguments, such as `web1.serf.example SRV`
 */
export async function askDns(port: number, words: string): Promise<string> {
  const { stdout } = await new Deno.Command(pathOf("dig"), {
    args: [
      ...["@127.0.0.1", `-p${port}`, "+short", "+time=15", "+tries=3"],
      ...words.split(" "),
    ],
    stderr: "null",
  }).output();
  // Comments tell why there is no answer.
  return new TextDecoder().decode(stdout).split("\n")
    .filter((line) => line !== "" && !line.startsWith(";")).sort().join(" ");
}
