/** What the audit log says of `serf reload`. */

import assert from "node:assert/strict";
import { testVirtual } from "../tools/virtual/cluster.ts";

for (const setting of ["http_addr", "dns_addr"]) {
  testVirtual(
    `a reload that cannot open ${setting} is not ok`,
    async (cluster) => {
      const [a] = await cluster.start(["a"]);
      const result = () =>
        a.log.match(/(?<=change="reload" result=).*/g)?.at(-1);
      // The RPC port has this address.
      a.configure({ [setting]: "127.0.0.1:7373", tags: { role: "web" } });
      const { code, stdout } = await a.serf("reload", "-format=json");
      assert.equal(code, 1);
      assert.deepEqual(JSON.parse(stdout).changed, ["tags"]);
      assert.match(result() ?? "", /^".*in use/);
      await a.reload({ [setting]: undefined });
      assert.equal(result(), "ok");
    },
  );
}
