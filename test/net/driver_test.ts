/**
 * Drivers on loopback: what connects the real network to the engine. What members see of
 * each other is tested with embedded nodes, in `test/api`.
 */

import assert from "node:assert/strict";
import { KeyError } from "../../lib/net/driver.ts";
import { freeAddress } from "../tools/e2e/ports.ts";
import { pause } from "../../lib/system/clock.ts";
import { until } from "../tools/until.ts";
import { Node } from "./driver_node.ts";
import "./timeouts.ts";
import { lacksMoreLoopbacks } from "../tools/programs.ts";

Deno.test("NodeDriver.join() lists the errors in the order of the addresses", async () => {
  await using a = new Node("a");
  // Nobody listens there.
  const [one, two] = [freeAddress().text, freeAddress().text];
  // The system refuses this name without asking a name server, which may be away.
  await assert.rejects(a.join(one, "no..host", two, "/x"), {
    message: "4 errors occurred:\n" +
      `\t* Failed to join 127.0.0.1: dial tcp ${one}: connect: connection refused\n` +
      "\t* Failed to resolve no..host: lookup no..host: no such host\n" +
      `\t* Failed to join 127.0.0.1: dial tcp ${two}: connect: connection refused\n` +
      "\t* Failed to resolve /x: empty node name provided\n\n",
  });
  assert.ok(
    a.log.some((line) =>
      line.startsWith("[WARN] memberlist: Failed to resolve no..host")
    ),
  );
});

Deno.test("NodeDriver lets a listener make requests", async () => {
  await using a = new Node("a", {
    onEvent: (event) => {
      if (event.type !== "user" || event.name !== "ping") return;
      a.userEvent("pong");
      assert.equal(a.events.at(-1), "user ping ", "no event inside an event");
    },
  });
  a.userEvent("ping");
  assert.deepEqual(a.events, ["member-join a", "user ping ", "user pong "]);
  await a.leave();
});

Deno.test("NodeDriver warns of a public address without encryption", async () => {
  for (const host of ["10.0.0.1", "9.9.9.9"]) {
    await using a = new Node("a", { advertise: { host, port: 0 } });
    const warning =
      "[WARN] memberlist: Binding to public address without encryption!";
    assert.equal(a.log.includes(warning), host === "9.9.9.9");
  }
});

Deno.test("NodeDriver rests after a leave, also without its address", {
  ignore: lacksMoreLoopbacks(),
}, async () => {
  let timers = 0;
  await using node = new Node("a", {
    host: "127.0.0.5",
    interfaceChoices: () => [],
    onTimer: () => timers++,
  });
  await node.leave();
  const before = timers;
  await pause(1_500);
  assert.ok(timers - before < 100, `${timers - before}`);
});

Deno.test("NodeDriver.query() can be given up, and then reports nothing more", async () => {
  await using a = new Node("a");
  const seen: string[] = [];
  // Our own ack comes at once, but not before there is a way to give up.
  const giveUp = a.driver.query(
    { name: "x", requestAck: true },
    { onReply: ({ from }) => seen.push(from), onDone: () => seen.push("done") },
  );
  giveUp();
  giveUp();
  const { promise, resolve } = Promise.withResolvers<void>();
  a.driver.query(
    { name: "y", timeoutMs: 1 },
    { onReply: () => {}, onDone: resolve },
  );
  await promise;
  assert.deepEqual(seen, []);
});

Deno.test("NodeDriver saves one keyring at a time, and reports failures", async () => {
  const saves: { keys: number; end: (error?: Error) => void }[] = [];
  await using a = new Node("a", {
    key: new Uint8Array(16),
    saveKeyring: (keys) =>
      new Promise((resolve, reject) => {
        const end = (error?: Error) => error ? reject(error) : resolve();
        saves.push({ keys: keys.length, end });
      }),
  });
  await using b = new Node("b", { key: new Uint8Array(16) });
  await b.join(a.address);
  await a.sees("a alive", "b alive");
  const install = (node: Node, byte: number) =>
    node.driver.changeKeys({
      kind: "install",
      key: new Uint8Array(16).fill(byte),
    });
  // Each node makes its own changes one by one, but the other does not know.
  const one = install(a, 1);
  const two = install(b, 2);
  await until(
    "both changes",
    () =>
      a.log.filter((line) => line.includes("Received install-key query"))
        .length === 2,
  );
  assert.deepEqual(saves.map(({ keys }) => keys), [2]);
  saves[0]?.end();
  assert.equal((await one).responses, 2);
  await until("the second save", () => saves.length === 2);
  assert.equal(saves[1]?.keys, 3);
  saves[1]?.end(new Error("disk full"));
  await assert.rejects(two, (error) => {
    assert.ok(error instanceof KeyError);
    assert.equal(error.message, "1/2 nodes reported failure");
    assert.deepEqual(
      error.report.messages,
      new Map([["a", "Failed to write keyring file: disk full"]]),
    );
    return true;
  });
  const last = install(a, 3);
  await until("the third save", () => saves.length === 3);
  a.driver.shutdown();
  await assert.rejects(last, { message: "Serf was shut down" });
  // Nobody is told any more.
  saves[2]?.end();
  await assert.rejects(install(a, 4), { name: "StateError" });
});
