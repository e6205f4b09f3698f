/** A kept rendering must equal a fresh one, whatever has changed since. */

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { readBlock } from "../../../../../lib/parts/plugins/files/block.ts";
import { KIND } from "../../../../../lib/parts/plugins/kinds/haproxy.ts";
import {
  type Backend,
  readBackend,
} from "../../../../../lib/parts/plugins/kinds/haproxy/config.ts";
import { serverIds } from "../../../../../lib/parts/plugins/kinds/haproxy/ids.ts";
import {
  render,
  RenderingCache,
  type RenderingInputs,
} from "../../../../../lib/parts/plugins/kinds/haproxy/rendering.ts";
import type { LivePlugin } from "../../../../../lib/parts/plugins/plugin.ts";
import type { ViewMember } from "../../../../../lib/views/member.ts";
import { fc } from "../../../../properties.ts";
import { viewMember } from "../../../../tools/fake_agent.ts";
import { tempFolder } from "../../../../tools/folder.ts";

const NAMES = ["web1", "web2", "web3"];
const IDS = [...serverIds(NAMES, []).values()];

const MEMBERS: fc.Arbitrary<ViewMember[]> = fc.subarray(NAMES).chain((names) =>
  fc.tuple(...names.map((name) =>
    fc.constantFrom<Record<string, string>>(
      {},
      { drain: "yes" },
      { backup: "yes" },
      { weight: "3" },
      { port: "81" },
    ).map((tags) => viewMember(name, { port: "80", ...tags }))
  ))
);

/** The lines of a backend: its settings, hand-written servers, and our block. */
const FILE: fc.Arbitrary<string> = fc.subarray([
  "balance random",
  "cookie SRV insert",
  "stick on src",
  "use-server s1 if TRUE",
  "default-server tcp-ut 5s",
  "server s1 10.0.0.1:80 check",
  "server s2 10.0.0.2:80 backup ssl cookie b",
  "server web3 10.0.0.3:80 weight 3",
  "# BEGIN serf web\nserver web1:1 10.0.0.1:80 id 9 weight 1 check\n# END serf web",
]).map((lines) => ["backend web", ...lines, ""].join("\n"));

function mapOf<Value>(
  values: fc.Arbitrary<Value>,
): fc.Arbitrary<Map<string, Value>> {
  return fc.array(fc.tuple(fc.constantFrom(...NAMES), values))
    .map((entries) => new Map(entries));
}

/** The compiler demands random values for each input. */
const INPUTS: {
  readonly [Key in keyof RenderingInputs]: fc.Arbitrary<RenderingInputs[Key]>;
} = {
  options: fc.record({
    file: fc.constant("haproxy.cfg"),
    backend: fc.constant("web"),
    port: fc.constantFrom("", "90"),
    slots: fc.constantFrom(0, 0, 2),
    server_args: fc.constantFrom("check", "check ssl"),
  }),
  members: MEMBERS,
  block: FILE.map((text) => readBlock(text, "web")),
  backend: FILE.map((text) =>
    readBackend("haproxy.cfg", readBlock(text, "web")) as Backend
  ),
  lastLines: fc.option(
    fc.shuffledSubarray(NAMES).map((names) =>
      names.map((name, i) => `server slot${i + 1} 10.0.0.1:80 # ${name}`)
    ),
    { nil: undefined },
  ),
  reminderLines: fc.subarray(["# server_args have changed"]),
  processId: fc.constantFrom("", "7"),
  hasExternalCheck: fc.boolean(),
  isSticky: fc.boolean(),
  refusedArgs: fc.subarray(["tcp-ut"])
    .map((names) => new Map(names.map((name) => [name, 1]))),
  running: mapOf(fc.record({ id: fc.constantFrom(...IDS) })),
  fixedArgs: mapOf(fc.constantFrom("check", "check ssl", "backup check")),
};
const KEYS = Object.keys(INPUTS) as (keyof RenderingInputs)[];

Deno.test("RenderingCache follows a change of each input", async () => {
  const change = fc.constantFrom(...KEYS).chain((key) =>
    (INPUTS[key] as fc.Arbitrary<unknown>).map((value) => ({ key, value }))
  );
  const changes = fc.array(change, { minLength: 40, maxLength: 40 });
  const effective = new Set<string>();
  await fc.assert(fc.property(fc.record(INPUTS), changes, (first, steps) => {
    const cache = new RenderingCache();
    let inputs: RenderingInputs = first;
    let last = cache.render(inputs);
    for (const { key, value } of steps) {
      inputs = { ...inputs, [key]: value };
      const kept = cache.render(inputs);
      assert.deepEqual(kept, render(inputs), `after a change of ${key}`);
      if (!isDeepStrictEqual(kept, last)) effective.add(key);
      last = kept;
    }
  }));
  // Otherwise this test could not notice that the cache ignores an input.
  assert.deepEqual([...effective].sort(), KEYS.toSorted());
});

Deno.test("RenderingCache renders nothing for a poll that finds the same servers", async () => {
  await fc.assert(fc.property(fc.record(INPUTS), (inputs) => {
    const cache = new RenderingCache();
    const { running, fixedArgs, lastLines, reminderLines } = inputs;
    const copies = { running, fixedArgs, lastLines, reminderLines };
    assert.equal(
      cache.render(inputs),
      cache.render({ ...inputs, ...structuredClone(copies) }),
    );
  }));
});

Deno.test("a running plug-in says what a new one says, after any change of members and files", async () => {
  using folder = tempFolder({});
  const [file, base] = [folder.at("web.cfg"), folder.at("base.cfg")];
  const open = (): LivePlugin =>
    KIND.open(
      {
        backend: "web",
        file,
        socket: folder.at("none.sock"),
        port: "",
        server_args: "check",
        slots: 0,
        haproxy: ["haproxy", "-f", base, "-f", file],
      },
      { log() {}, wake() {} },
    ) as LivePlugin;
  const change = fc.oneof(
    fc.record({ members: MEMBERS }),
    fc.record({ text: FILE }),
    fc.record({
      defaults: fc.constantFrom(
        "",
        "default-server ssl",
        "default-server disabled",
      ),
    }),
  );
  const running = open();
  let site = {
    members: [] as ViewMember[],
    text: "backend web\n",
    defaults: "",
  };
  const cycle = async (plugin: LivePlugin): Promise<unknown[]> => {
    await plugin.prepare?.(site.text);
    const text = plugin.render(site.members, site.text);
    return [text, plugin.warnings, plugin.lineWarnings?.(true)];
  };
  for (const step of await fc.sample(change, { numRuns: 150 })) {
    site = { ...site, ...step };
    folder.write("base.cfg", `defaults\n${site.defaults}\n`);
    const fresh = await cycle(open());
    // The second cycle leaves a rendering that a poll could keep.
    assert.deepEqual(await cycle(running), fresh);
    assert.deepEqual(await cycle(running), fresh);
  }
});
