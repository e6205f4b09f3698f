// worker.mjs NAME BIND FILE [SEED ...]
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { SerfNode } from "@serf/serf";

const [name, bind, file, ...seeds] = process.argv.slice(2);
const tags = { role: "worker" };
const node = await SerfNode.start({ name, bind, seeds, tags });
const end = () => node.close().then(() => process.exit());
process.once("SIGINT", end).once("SIGTERM", end);
// If this fails, the worker does not answer.
node.respondTo("count", async ({ text }) => {
  const lines = (await readFile(file, "utf8")).split("\n");
  return `${lines.filter((line) => line.includes(text)).length}`;
});

async function count(text) {
  const workers = node.members({ status: "alive", tags });
  const query = node.query("count", { payload: text, tags });
  const { responses } = await query.collect();
  for (const { from, text } of responses) console.info(`${from}: ${text}`);
  console.info(`${responses.length} of ${workers.length} have answered`);
}

for await (const line of createInterface({ input: process.stdin })) {
  await count(line).catch(({ message }) => console.error(message));
}
