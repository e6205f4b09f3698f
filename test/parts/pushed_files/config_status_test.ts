/** `serf config status` with more files than the rate limit of a member's answers allows at once. */

import assert from "node:assert/strict";
import { testVirtual } from "../../tools/virtual/cluster.ts";
import { BODIES, CARRIER, Fleet, USER } from "./fleet.ts";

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

testVirtual(
  "a plug-in whose file is on its way has no error",
  async (cluster) => {
    const fleet = await Fleet.start(cluster);
    const [{ disk }] = await cluster.start(["a"], CARRIER);
    await fleet.push("one\n");
    // The member goes on offering a file that it can no longer send.
    for (const { name } of disk.list(BODIES)) disk.remove(`${BODIES}/${name}`);
    const [b] = await cluster.start(["b"], USER);
    await cluster.pause(60_000);
    const { code, stdout } = await b.serf("plugin", "status");
    assert.match(stdout, /Waits for another member to send/);
    assert.equal(code, 0);
  },
);
