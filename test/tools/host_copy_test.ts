import assert from "node:assert/strict";
import { tempFolder } from "./folder.ts";
import { copyScript } from "./host_copy.ts";
import { lacks, lacksOwnMounts } from "./programs.ts";
import { run } from "./run.ts";

const OF_PACKAGES = [
  "etc/init.d/serf",
  "etc/rc2.d/K01nginx",
  "usr/bin/serf",
  "usr/share/doc/serf/copyright",
  "var/lib/dpkg/status",
];
const ADDED = [
  "etc/apt/apt.conf.d/docker-clean",
  "etc/hosts",
  "etc/rc2.d/S01serf",
  "etc/serf/own.json",
  "etc/systemd/system/multi-user.target.wants/serf.service",
  "root/.cache/deno/npm/registry.json",
  "root/.cache/serf/npm/code",
  "usr/local/bin/deno",
  "usr/sbin/policy-rc.d",
  "usr/share/serf/image.json",
  "var/lib/apt/lists/Packages",
  "var/lib/serf/snapshot",
];

Deno.test({
  name:
    "a copy has the host's packages and none of its additions, and leaves the host unchanged",
  ignore: lacks("unshare", "ip") || lacksOwnMounts(),
  async fn() {
    const paths = [...OF_PACKAGES, ...ADDED];
    using host = tempFolder(
      Object.fromEntries(paths.map((path) => [path, "inherited"])),
    );
    Deno.symlinkSync("../lib/node_modules/deno/deno", host.at("usr/bin/deno"));
    using folder = tempFolder();
    const script = `${copyScript(host.path)}
      cd root
      find . -type l
      grep -rl inherited`;
    const { code, stdout, stderr } = await run([
      ...["unshare", "-m", "-n", "-u", "sh", "-ec", script],
      ...["sh", folder.path],
    ]);
    assert.equal(code, 0, stderr);
    const disabled = "etc/rc2.d/K01serf";
    assert.deepEqual(
      stdout.trimEnd().split("\n").sort(),
      [...OF_PACKAGES, disabled].sort(),
    );
    for (const path of paths) assert.equal(host.read(path), "inherited");
  },
});
