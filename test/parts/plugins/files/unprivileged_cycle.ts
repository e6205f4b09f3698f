/**
 * Runs cycles for a pushed file as the user 901, and prints the error of the last. Root starts it
 * with the path of the file, and with the content for each cycle. These words are special:
 *
 *     staged      is a staged version
 *     withdraw    there is no version
 *     bad         the program refuses it
 *     kill        this process is killed during the reload
 */

import process from "node:process";
import { utf8Bytes } from "../../../../lib/kit/bytes.ts";
import { Cycle } from "../../../../lib/parts/plugins/cycle/cycle.ts";
import { PluginError } from "../../../../lib/parts/plugins/plugin.ts";

process.setgroups?.([]);
process.setgid?.(901);
process.setuid?.(901);

const [file = "", ...steps] = Deno.args;
let step = "";
const cycle = new Cycle({
  mode: "pushedFile",
  file,
  fileMode: 0o644,
  content: () =>
    step === "withdraw"
      ? Promise.reject(new PluginError("no version"))
      : Promise.resolve(utf8Bytes(step)),
  isPrivate: () => false,
  isStaged: () => step === "staged",
  pushId: () => step,
  async apply() {
    const text = await Deno.readTextFile(file);
    if (text === "kill") Deno.kill(Deno.pid, "SIGKILL");
    if (text === "bad") {
      throw new PluginError("refused", { failure: "refused" });
    }
  },
  onCycleEnd() {},
});
let error: unknown;
for (step of steps) ({ error } = await cycle.run([]));
console.log((error as Error | undefined)?.message ?? "");
