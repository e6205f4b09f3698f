// cache.mjs NAME BIND PORT FOLDER [SEED ...]
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { basename, join } from "node:path";
import { SerfNode } from "@serf/serf";

const AGE_MAX_MS = 60_000;
const [name, bind, port, folder, ...seeds] = process.argv.slice(2);
const node = await SerfNode.start({ name, bind, seeds });
const end = () => node.close().then(() => process.exit());
process.once("SIGINT", end).once("SIGTERM", end);

/** Holds promises, so a key that is invalidated during a read stays invalid. */
const cache = new Map();
function read(key) {
  if (cache.has(key)) return cache.get(key);
  const value = readFile(join(folder, key), "utf8");
  const forget = () => cache.get(key) === value && cache.delete(key);
  value.catch(forget);
  setTimeout(forget, AGE_MAX_MS);
  cache.set(key, value);
  return value;
}

createServer(async ({ method, url = "/" }, response) => {
  const key = basename(url);
  try {
    // All members receive it, this one included.
    if (method === "DELETE") node.userEvent("invalidate", key);
    response.end(method === "GET" ? await read(key) : "");
  } catch {
    response.writeHead(404).end();
  }
}).listen(Number(port), node.self.ip);

for await (const event of node.events({ types: ["user"] })) {
  // This node knows that it has missed events, as after a large burst.
  if (event.type === "lost") cache.clear();
  else if (event.name === "invalidate") cache.delete(event.text);
}
