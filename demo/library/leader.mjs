// leader.mjs NAME BIND FOLDER [SEED ...]
import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { SerfNode } from "@serf/serf";

const HOUR_MS = 3_600_000;
const [name, bind, folder, ...seeds] = process.argv.slice(2);
const tags = { since: `${Date.now()}` };
const node = await SerfNode.start({ name, bind, seeds, tags });
const end = () => node.close().then(() => process.exit());
process.once("SIGINT", end).once("SIGTERM", end);
// Join first, or each instance would lead. The first one finds no seed.
await node.join(seeds).catch(({ message }) => console.warn(message));

/** The member that has been here longest: all compute the same result. */
function leader() {
  const candidates = node.members({ status: "alive", tags: { since: /./ } });
  const sinceOf = ({ tags }) => Number(tags.get("since"));
  // Members come sorted by name, which decides between equals.
  return candidates.sort((a, b) => sinceOf(a) - sinceOf(b))[0]?.name;
}

async function removeOldFiles() {
  for (const file of await readdir(folder)) {
    const path = join(folder, file);
    const info = await stat(path).catch(() => undefined);
    if (!info?.isFile() || Date.now() - info.mtimeMs < HOUR_MS) continue;
    await rm(path, { force: true });
    console.info(`${name} has removed ${file}`);
  }
}

setInterval(() => leader() === name && removeOldFiles(), 1_000);
