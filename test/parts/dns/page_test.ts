/** The commands and settings of `docs/reference/dns.md` work. */

import assert from "node:assert/strict";
import { decodeConfig } from "../../../lib/agent/config/decode.ts";
import { lacks, lacksMoreLoopbacks } from "../../tools/programs.ts";
import { answers, DnsCluster } from "./cluster.ts";

const PAGE = Deno.readTextFileSync(
  new URL("../../../docs/reference/dns.md", import.meta.url),
);

Deno.test("the commands of docs/reference/dns.md print what the page shows", {
  ignore: lacks("dig") || lacksMoreLoopbacks(),
}, async () => {
  await using cluster = await DnsCluster.start();
  await cluster.join(2, { dc: "eu" });
  await cluster.join(3, { dc: "us" });
  const [, block = ""] = /```console\n(.*?)```/s.exec(PAGE) ?? [];
  const commands = block.replaceAll("10.0.0.", "127.0.0.").split("$ dig ");
  assert.ok(commands.length > 5);
  for (const command of commands.slice(1)) {
    const [line = "", ...shown] = command.trim().split("\n");
    const question = line.replace("+short @127.0.0.1 -p 7353 ", "").split(
      " ",
    );
    await answers(cluster.dns.at, question, shown.sort());
  }
});

Deno.test("the settings of docs/reference/dns.md are valid", () => {
  const [, block = ""] = /```json\n(.*?)```/s.exec(PAGE) ?? [];
  const { layer, problem } = decodeConfig(
    new TextEncoder().encode(block),
    "dns.md",
  );
  assert.equal(problem, undefined);
  assert.equal(layer.dnsAddr, "127.0.0.1:7353");
});
