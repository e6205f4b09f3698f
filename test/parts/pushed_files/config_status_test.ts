/** `serf config status` with more files than the rate limit of a member's answers allows at once. */

import assert from "node:assert/strict";
import { testVirtual } from "../../tools/virtual/cluster.ts";

const FILES = 64;

testVirtual(
  "config status calls only silent members silent",
  async (cluster) => {
    const [a, b] = await cluster.start(["a", "b"], {
      bodies_dir: "/var/lib/serf/bodies",
    });
    for (let i = 0; i < FILES; i++) {
      a.disk.writeText("/run/file", `${i}\n`);
      const push = await a.serf(
        "config",
        "push",
        "-wait=false",
        `f${i}`,
        "/run/file",
      );
      assert.equal(push.code, 0, push.stdout + push.stderr);
    }
    await cluster.pause(60_000);
    const status = async () => {
      const { code, stdout } = await a.serf("config", "status");
      return { code, silent: stdout.match(/did not answer/g)?.length ?? 0 };
    };
    assert.deepEqual(await status(), { code: 0, silent: 0 });
    assert.deepEqual(await status(), { code: 0, silent: 0 }, "again at once");
    await b.stop("SIGKILL");
    assert.deepEqual(await status(), { code: 1, silent: FILES });
  },
);
