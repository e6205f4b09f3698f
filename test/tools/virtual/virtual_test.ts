/** The virtual system behaves as Linux does, where the tests that use it rely on that. */

import assert from "node:assert/strict";
import { utf8Bytes, utf8Text } from "../../../lib/kit/bytes.ts";
import { VirtualDisk } from "./disk.ts";
import { randomUptimes, VirtualMachine, VirtualSystem } from "./machine.ts";
import { globalsOf } from "./runtime.ts";
import { Scheduler } from "./scheduler.ts";

const MINUTE_MS = 60_000;

Deno.test("Scheduler runs tasks by time, each after the promise callbacks of the last", async () => {
  const scheduler = new Scheduler();
  const log: string[] = [];
  const note = async (name: string, ms: number) => {
    await scheduler.pause(ms);
    for (let step = 0; step < 100; step++) await undefined;
    log.push(`${name} ${scheduler.nowMs}`);
  };
  scheduler.after(5, () => log.push("cancelled")).call = undefined;
  const work = Promise.all([note("a", 30), note("b", 10), note("c", 10)]);
  await scheduler.run(work, MINUTE_MS);
  assert.deepEqual(log, ["b 10", "c 10", "a 30"]);
  await assert.rejects(scheduler.run(scheduler.pause(9), 8), /Still waiting/);
});

Deno.test("a suspended process stands still, and a killed one never runs again", async () => {
  const system = new VirtualSystem(1);
  const { scheduler } = system;
  const [suspended, killed] = [system.newProcess(), system.newProcess()];
  const log: number[] = [];
  for (const process of [suspended, killed]) {
    process.after(10, () => log.push(scheduler.nowMs));
  }
  suspended.signal("SIGSTOP");
  killed.signal("SIGTERM");
  scheduler.after(50, () => suspended.signal("SIGCONT"));
  await scheduler.run(scheduler.pause(100), MINUTE_MS);
  assert.deepEqual(log, [50]);
  assert.deepEqual(killed.status, { code: 143, signal: "SIGTERM" });
});

Deno.test("with random uptimes, the clocks of processes begin at 0, or cross 2^31 or 2^32 ms", async () => {
  const system = new VirtualSystem(1);
  system.nextUptimeMs = randomUptimes(1);
  const machine = new VirtualMachine(system, "a", "10.0.0.1");
  const clocks = Array.from({ length: 20 }, () => {
    const invocation = { args: [], env: {} };
    const globals = globalsOf(machine, machine.newProcess(), invocation);
    return globals.performance as Performance;
  });
  const bits = () =>
    new Set(clocks.map((clock) => Math.floor(clock.now()).toString(2).length));
  assert.deepEqual(bits(), new Set([1, 31, 32]));
  await system.scheduler.run(system.scheduler.pause(90_000), 2 * MINUTE_MS);
  assert.deepEqual(bits(), new Set([17, 32, 33]));
});

Deno.test("TCP delivers after a cut has healed, and ends with its process", async () => {
  const system = new VirtualSystem(1);
  const { network, scheduler } = system;
  const ownerAt = (ip: string) => ({
    ip,
    process: new VirtualMachine(system, ip, ip).newProcess(),
  });
  const [client, server] = [ownerAt("10.0.0.1"), ownerAt("10.0.0.2")];
  const to = { hostname: server.ip, port: 80 };
  const talk = async () => {
    const listener = network.listen(server, to);
    const ours = await network.connect(client, to);
    const theirs = await listener.accept();
    scheduler.after(5_000, network.cut([server.ip]));
    await ours.write(utf8Bytes("hello"));
    const buffer = new Uint8Array(5);
    await theirs.read(buffer);
    assert.equal(utf8Text(buffer), "hello");
    assert.ok(scheduler.nowMs >= 5_000);
    server.process.signal("SIGKILL");
    assert.equal(await ours.read(buffer), null);
    await assert.rejects(network.connect(client, to), { code: "ECONNREFUSED" });
    network.cut([server.ip]);
    await assert.rejects(network.connect(client, to), { code: "ETIMEDOUT" });
  };
  await scheduler.run(talk(), 3 * MINUTE_MS);
});

Deno.test("VirtualDisk has locks, keeps a replaced file open, and can be full", () => {
  const disk = new VirtualDisk();
  disk.writeText("/d/file", "old");
  const [first, second] = [disk.open("/d/file"), disk.open("/d/file")];
  assert.deepEqual([first.tryLock(false), second.tryLock(true)], [true, false]);
  first.close();
  assert.equal(second.tryLock(true), true);
  disk.writeText("/d/next", "newer");
  disk.rename("/d/next", "/d/file");
  assert.deepEqual(
    [second.stat().size, disk.readText("/d/file")],
    [3, "newer"],
  );
  disk.fullDirectory = "/d";
  assert.throws(() => disk.writeText("/d/more", "x"), { code: "ENOSPC" });
  disk.writeText("/elsewhere", "x");
});
