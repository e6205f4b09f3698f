/** Members that send bodies to each other, and what can go wrong, with real sockets. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { FILE_METRICS } from "../../../lib/parts/pushed_files/metrics.ts";
import { PEERS_PER_SOURCE_MAX } from "../../../lib/parts/pushed_files/limits.ts";
import type { HostPort } from "../../../lib/kit/address.ts";
import { Metrics } from "../../../lib/kit/metrics.ts";
import { Random } from "../../../lib/kit/random.ts";
import { FileFetcher } from "../../../lib/parts/pushed_files/fetcher.ts";
import { FilePort } from "../../../lib/parts/pushed_files/port.ts";
import { FileStore } from "../../../lib/parts/pushed_files/store.ts";
import { nonceSource } from "../../../lib/system/entropy.ts";
import { RateLimitedLog } from "../../../lib/system/rate_limited_log.ts";
import { Keyring } from "../../../lib/wire/keyring.ts";
import { until } from "../../tools/until.ts";
import { tempFolder } from "../../tools/folder.ts";
import { lacksMoreLoopbacks } from "../../tools/programs.ts";

const BODY = new Random(1).fill(new Uint8Array(1_000_000));
const SHA256 = createHash("sha256").update(BODY).digest("hex");

const LOCAL = { host: "127.0.0.1", port: 0 };

/** A member without gossip: the test says whom it knows. */
class Node implements Disposable {
  readonly peers = new Map<string, HostPort>();
  readonly warnings: string[] = [];
  readonly #metrics = new Metrics();
  readonly #temporary = tempFolder();
  readonly folder = this.#temporary.path;
  store!: FileStore;
  port!: FilePort;
  fetcher!: FileFetcher;

  static async start(key?: number, searchMsMax?: number): Promise<Node> {
    const node = new Node();
    const keys = key === undefined ? [] : [new Uint8Array(32).fill(key)];
    const metrics = node.counts;
    node.store = await FileStore.open(node.folder, () => false, metrics);
    const tools = {
      store: node.store,
      metrics,
      sealer: { keyring: new Keyring(keys), nextNonce: nonceSource() },
      random: new Random(1),
      peers: () => node.peers,
      warnings: new RateLimitedLog((text) => node.warnings.push(text)),
    };
    node.fetcher = new FileFetcher(tools, searchMsMax);
    node.port = new FilePort(LOCAL, {
      ...tools,
      // In a large cluster, a member may send more copies.
      peers: () =>
        new Map(Array.from({ length: 99 }, (_, i) => [`${i}`, LOCAL])),
      configs: () => ({ kind: "configs", text: "[]" }),
      take: () => Promise.resolve(false),
    });
    return node;
  }

  get counts() {
    return this.#metrics.of(FILE_METRICS);
  }

  get at(): HostPort {
    return { host: "127.0.0.1", port: this.port.port };
  }

  async put(bytes: Uint8Array): Promise<void> {
    using partial = await this.store.continue(SHA256, BODY.length);
    await partial.append(bytes);
    assert.ok(await partial.finish());
  }

  async fetch(): Promise<boolean> {
    const holders = [...this.peers.keys()].slice(0, 1);
    const { isStored } = await this.fetcher.fetch({
      sha256: SHA256,
      size: BODY.length,
      holders,
      isInvited: true,
    });
    return isStored;
  }

  [Symbol.dispose](): void {
    this.fetcher.close();
    this.port.close();
    this.#temporary[Symbol.dispose]();
  }
}

/** Passes connections on, and changes or cuts what the other side answers. */
function startProxy(
  to: HostPort,
  change: (bytes: Uint8Array, at: number) => Uint8Array | undefined,
): { readonly at: HostPort } & Disposable {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  (async () => {
    for await (const client of listener) {
      const holder = await Deno.connect({ hostname: to.host, port: to.port });
      client.readable.pipeTo(holder.writable).catch(() => {});
      let at = 0;
      holder.readable.pipeThrough(
        new TransformStream<Uint8Array, Uint8Array>({
          transform(bytes, controller) {
            const changed = change(bytes, at);
            at += bytes.length;
            if (changed === undefined) controller.terminate();
            else controller.enqueue(changed);
          },
        }),
      ).pipeTo(client.writable).catch(() => {});
    }
  })().catch(() => {});
  const { port } = listener.addr;
  return {
    at: { host: "127.0.0.1", port },
    [Symbol.dispose]: () => listener.close(),
  };
}

for (const key of [undefined, 7]) {
  const what = key === undefined ? "plain" : "sealed";
  Deno.test(`a flipped bit is refused, and the body comes from another member, ${what}`, async () => {
    using holder = await Node.start(key);
    using client = await Node.start(key);
    await holder.put(BODY);
    let flips = 0;
    using proxy = startProxy(holder.at, (bytes, at) => {
      if (at > 500_000 || at + bytes.length <= 500_000) return bytes;
      flips++;
      const flipped = bytes.slice();
      const place = 500_000 - at;
      flipped[place] = (flipped[place] ?? 0) ^ 1;
      return flipped;
    });
    // Somebody on the way to the first member changes what it sends.
    client.peers.set("bad", proxy.at);
    const fetching = client.fetch();
    await until("a flipped bit", () => flips > 0);
    await until("the good member to be needed", () => {
      // With keys, the frame is refused; without, the digest of the whole.
      return key !== undefined || client.counts.wrong.value > 0;
    });
    assert.ok(!client.store.has(SHA256));
    client.peers.delete("bad");
    client.peers.set("good", holder.at);
    assert.ok(await fetching);
    assert.deepEqual(await client.store.read(SHA256), BODY);
    if (key === undefined) assert.match(client.warnings[0] ?? "", /from bad$/);
  });
}

Deno.test("FilePort.rebind() moves to another address of the machine", {
  ignore: lacksMoreLoopbacks(),
}, async () => {
  using holder = await Node.start(1);
  using client = await Node.start(1);
  await holder.put(BODY);
  const { port } = holder.at;
  holder.port.rebind("127.0.0.9");
  client.peers.set("holder", { host: "127.0.0.9", port });
  assert.ok(await client.fetch());
});

Deno.test("a broken transfer continues where it ended", async () => {
  using holder = await Node.start();
  using client = await Node.start();
  await holder.put(BODY);
  let sent = 0;
  const limits = [400_000, 400_000, Infinity];
  let connections = -1;
  using proxy = startProxy(holder.at, (bytes, at) => {
    if (at === 0) connections++;
    if (at + bytes.length > (limits[connections] ?? Infinity)) return undefined;
    sent += bytes.length;
    return bytes;
  });
  client.peers.set("holder", proxy.at);
  // All callers share one search, and a stored file needs none.
  const found = await Promise.all([client.fetch(), client.fetch()]);
  assert.deepEqual(found, [true, true]);
  assert.ok(await client.fetch());
  assert.deepEqual(await client.store.read(SHA256), BODY);
  assert.deepEqual([connections, client.counts.fetched.value], [2, 1]);
  await until("the end", () => !holder.port.isSending(SHA256));
  assert.ok(holder.counts.sent.value > 0);
  // Parts that were cut are sent again, and each part has a head.
  assert.ok(sent < BODY.length + 2 * 65_536 + 1_000, `${sent} bytes`);
});

Deno.test("a body that no member can have is given up, with one warning a second", async () => {
  using client = await Node.start();
  const wanted = { size: 0, holders: [] };
  const digests = Array.from({ length: 8 }, (_, i) => `${i}`.repeat(64));
  const startMs = performance.now();
  const found = await Promise.all(
    digests.map((sha256) => client.fetcher.fetch({ ...wanted, sha256 })),
  );
  assert.ok(!found.some(({ isStored }) => isStored));
  const seconds = Math.floor((performance.now() - startMs) / 1_000);
  const { length } = client.warnings;
  assert.ok(length >= 1 && length <= 1 + seconds, `${length} warnings`);
  // Only a caller that can wait longer than an invited one searches again.
  const fetch = (isInvited: boolean) =>
    client.fetcher.fetch({ ...wanted, sha256: SHA256, isInvited });
  await Promise.all([true, true, false, false].map(fetch));
  assert.equal(client.counts.wrong.value, digests.length + 2);
});

Deno.test("the search for an event's file ends once all members lack it, and not before", async () => {
  using client = await Node.start();
  using holder = await Node.start();
  using other = await Node.start();
  client.peers.set("holder", holder.at).set("other", other.at);
  const file = { sha256: SHA256, size: BODY.length };
  const fetch = () =>
    client.fetcher.fetch({
      ...file,
      holders: ["holder"],
      checksEviction: true,
    });
  assert.deepEqual(await fetch(), { isStored: false, isEvicted: true });
  await other.put(BODY);
  assert.deepEqual(await fetch(), { isStored: true });
});

Deno.test("a member without the keys gets nothing", async () => {
  using holder = await Node.start(7);
  using unknownPeer = await Node.start(8, 500);
  await holder.put(BODY);
  unknownPeer.peers.set("holder", holder.at);
  assert.equal(await unknownPeer.fetch(), false);
  assert.deepEqual([...Deno.readDirSync(unknownPeer.folder)], []);
  assert.equal(unknownPeer.counts.fetched.value, 0);
  assert.ok(holder.counts.refused.value > 0);
  assert.equal(holder.counts.sent.value, 0);
  assert.match(
    holder.warnings[0] ?? "",
    /^Refused a request for a body from=127\.0\.0\.1:\d+: no installed keys/,
  );
});

Deno.test("a source has a number of connections, and no more", async () => {
  using holder = await Node.start();
  const { host: hostname, port } = holder.at;
  using open = new DisposableStack();
  const connect = async () => open.use(await Deno.connect({ hostname, port }));
  // A connection that has ended counts neither as open nor as refused.
  const early = await connect();
  await early.closeWrite();
  assert.equal(await early.read(new Uint8Array(1)), null);
  for (let i = 1; i < PEERS_PER_SOURCE_MAX; i++) await connect();
  const last = await connect();
  await last.write(Uint8Array.of(0, 0, 0, 53, 2, ...new Uint8Array(52)));
  assert.ok(await last.read(new Uint8Array(99)), "it gets the table");
  const refused = await connect();
  assert.equal(await refused.read(new Uint8Array(1)).catch(() => null), null);
  assert.equal(holder.counts.refused.value, 1);
});

Deno.test("the store finds its files again, and notices a changed one", async () => {
  using node = await Node.start();
  await node.put(BODY);
  const { counts, folder } = node;
  {
    using partial = await node.store.continue("ab".repeat(32), 10);
    await partial.append(new Uint8Array(4));
  }
  const again = await FileStore.open(folder, () => false, counts);
  assert.equal(again.sizeOf(SHA256), BODY.length);
  {
    using partial = await again.continue("ab".repeat(32), 10);
    assert.equal(partial.offset, 4);
    await assert.rejects(partial.append(new Uint8Array(7)), RangeError);
  }
  const changed = BODY.slice();
  changed[9] = (changed[9] ?? 0) ^ 1;
  await Deno.writeFile(`${folder}/${SHA256}`, changed);
  assert.equal(await again.read(SHA256), undefined);
  assert.equal(again.has(SHA256), false);
  assert.equal(counts.wrong.value, 1);
});
