// peers.mjs NAME BIND PORT [SEED ...]
import { createServer } from "node:http";
import { formatEndpoint, SerfNode } from "@serf/serf";

const [name, bind, port, ...seeds] = process.argv.slice(2);
const node = await SerfNode.start({ name, bind, seeds, tags: { port } });
const end = () => node.close().then(() => process.exit());
process.once("SIGINT", end).once("SIGTERM", end);
let visits = 0;

async function visitsOf({ name, ip, tags }) {
  const address = formatEndpoint(ip, Number(tags.get("port")));
  const answer = fetch(`http://${address}/own`).then((own) => own.text());
  return `${name}: ${await answer.catch(() => "no answer")}`;
}

createServer(async ({ url }, response) => {
  if (url === "/own") return response.end(`${visits}`);
  visits++;
  const peers = node.members({ status: "alive", tags: { port: /./ } });
  const lines = await Promise.all(peers.map(visitsOf));
  response.end(`${lines.join("\n")}\n`);
}).listen(Number(port), node.self.ip);
