/** The host of the container tests must not change this machine, or leave anything on it. */

import assert from "node:assert/strict";
import { ownGroups } from "../../tools/containers/control_groups.ts";
import {
  EngineHost,
  fetched,
  lacksEngines,
} from "../../tools/containers/engine_host.ts";
import { Process } from "../../tools/process.ts";
import { findProcesses, killProcesses } from "../../tools/process_tree.ts";
import { until } from "../../tools/until.ts";

/** A test that never ends, with a daemon in a control group of its own. */
const ENDLESS_TEST = `
  import { EngineHost } from "${
    import.meta.resolve("../../tools/containers/engine_host.ts")
  }";
  const host = await EngineHost.start();
  await host.startDaemon("test", \`
    for root in $(findmnt -nlo TARGET -t cgroup,cgroup2); do
      mkdir $root/container && echo 0 > $root/container/cgroup.procs
    done
    touch ~/started; sleep infinity\`);
  await host.until("test -e started");
  console.log("started");
  await host.run("sleep infinity");`;

function groupsOf(pid: number): string[] {
  return ownGroups().flatMap((parent) =>
    [...Deno.readDirSync(parent)].map(({ name }) => name)
      .filter((name) => name.startsWith(`serf_engines_${pid}_`))
  );
}

Deno.test({
  name: "an engine host has no route out, and cannot write to the machine",
  ignore: lacksEngines(),
  fn: async () => {
    await using host = await EngineHost.start();
    assert.equal(await host.call("ip route; ip -6 route show default"), "");
    const writable = await host.call(`
      for path in /root /usr/bin /sys/module /proc/sys/{vm/overcommit_memory,kernel/panic} \
        /proc/sys/net/ipv4/ip_forward; do [ ! -w $path ] || echo $path; done`);
    assert.equal(writable, "/proc/sys/net/ipv4/ip_forward");
    assert.equal(await host.call("find /run/ -xdev -type s; ls -A ~"), "");
  },
});

Deno.test({
  name:
    "an engine host leaves no process or control group if its test is killed",
  ignore: lacksEngines(),
  fn: async () => {
    // The first download may take longer than the wait below.
    await fetched("docker");
    for (const withDescendants of [false, true]) {
      await using test = new Process([Deno.execPath(), "eval", ENDLESS_TEST]);
      await test.says("started");
      const pids = findProcesses({ pids: [test.pid] });
      assert.notDeepEqual(groupsOf(test.pid), []);
      if (withDescendants) killProcesses({ pids });
      await test.kill();
      await until(
        "its processes end",
        () => findProcesses({ pids }).length === 0,
      );
      await until("its groups are gone", () => groupsOf(test.pid).length === 0);
    }
  },
});
