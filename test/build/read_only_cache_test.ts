/**
 * Compiled code is used even if its cache is read-only, but never from a directory that another
 * user can change. Deno's debug log says whether V8 got the code from a cache.
 */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { lacks, lacksAbility, lacksOwnMounts } from "../tools/programs.ts";
import {
  namesIn,
  NEEDS_ROOT,
  NOBODY,
  unpackedIn,
  Workshop,
} from "./workshop.ts";

const AGENT = ["agent", "-check"];
const PRIVATE = `serf-${NOBODY}`;
/** Mounts `$0` read-only and `$1` as /dev/shm, then runs the other arguments. */
const IN_CONTAINER = `
mount --bind "$0" "$0"
mount -o remount,ro,bind "$0"
mount --bind "$1" /dev/shm
shift
exec "$@"`;

const ignore = lacksAbility("root on Linux", NEEDS_ROOT === undefined) ||
  lacks("unshare") || lacksOwnMounts();

let shop: Workshop;
/** Unpacked and filled by the user who runs it. */
let image: string;
let copyName: string;

Deno.test.beforeAll(async () => {
  if (ignore) return;
  shop = await Workshop.open();
  allowDenoLog(shop.executable);
  image = shop.folder(0o750);
  Deno.chownSync(image, NOBODY, NOBODY);
  for (const args of [AGENT, ["version"]]) {
    await shop.run(args, { env: { SERF_CACHE_DIR: image }, asNobody: true });
  }
  copyName = `code-${basename(unpackedIn(image))}`;
});
Deno.test.afterAll(() => shop?.[Symbol.dispose]());

/** Makes the script hide another variable instead of DENO_LOG. Its length must not change. */
function allowDenoLog(executable: string): void {
  const text = readFileSync(executable, "latin1");
  writeFileSync(
    executable,
    text.replaceAll(" DENO_LOG ", " NOT_USED "),
    "latin1",
  );
}

interface Places {
  /** By default, the user cannot write to either. */
  readonly tmp?: string;
  readonly shm?: string;
  readonly cache?: string;
}

/** Runs a command with a read-only cache. It must succeed, with or without compiled code. */
async function usesCompiledCode(
  args: readonly string[],
  { tmp = shop.folder(), shm = shop.folder(), cache = image }: Places,
): Promise<boolean> {
  const { code, stderr } = await shop.run(args, {
    env: { SERF_CACHE_DIR: cache, TMPDIR: tmp, DENO_LOG: "debug" },
    before: ["unshare", "-m", "sh", "-ec", IN_CONTAINER, cache, shm],
    asNobody: true,
  });
  assert.equal(code, 0, stderr);
  return /V8 code cache hit for ES module: \S+\/start\.js/.test(stderr);
}

function test(name: string, fn: () => Promise<void>): void {
  Deno.test({ name, ignore, fn });
}

/** Makes the user's directory in `tmp`, with empty directories in it. */
function makePrivate(tmp: string, ...names: string[]): string {
  const path = join(tmp, PRIVATE);
  for (const each of [path, ...names.map((name) => join(path, name))]) {
    Deno.mkdirSync(each, { mode: 0o700 });
    Deno.chownSync(each, NOBODY, NOBODY);
  }
  return path;
}

test("the first start in a read-only container uses the image's compiled code", async () => {
  for (const args of [AGENT, ["version"]]) {
    const shm = shop.folder(0o1777);
    assert.ok(await usesCompiledCode(args, { shm }), args[0]);
    assert.deepEqual(namesIn(join(shm, PRIVATE)), [copyName]);
    // The start did not spend time on moving the code from the log into the database.
    const log = join(shm, PRIVATE, copyName, "agent/v8_code_cache_v2-wal");
    assert.ok(Deno.statSync(log).size > 1e6);
  }
});

test("one copy remains after other builds and simultaneous starts", async () => {
  const places = { tmp: shop.folder(0o1777), shm: shop.folder(0o1777) };
  const own = makePrivate(places.tmp, "0.1.0", "code-0.1.0", `${copyName}.old`);
  const copy = join(own, copyName);
  await Promise.all([1, 2, 3, 4].map(() => usesCompiledCode(AGENT, places)));
  // An unpacked program in the same directory stays.
  assert.deepEqual(namesIn(own), ["0.1.0", copyName]);
  assert.ok(!namesIn(copy).some((name) => name.startsWith("code-")));
  assert.deepEqual(namesIn(places.shm), []);

  const { ino } = Deno.statSync(copy);
  assert.ok(await usesCompiledCode(AGENT, places));
  assert.equal(Deno.statSync(copy).ino, ino);
});

test("a copy that another user could change is not used", async () => {
  const changes: Record<string, (tmp: string, own: string) => void> = {
    "no sticky bit": (tmp) => Deno.chmodSync(tmp, 0o2777),
    "another owner above": (tmp) => Deno.chownSync(tmp, 1, 1),
    "writable for the group": (_, own) => Deno.chmodSync(own, 0o770),
    "a copy that all can write": (_, own) =>
      Deno.chmodSync(join(own, copyName), 0o777),
    "another owner": (_, own) => {
      Deno.chmodSync(own, 0o755);
      Deno.chownSync(own, 1, 1);
    },
    "a link": (_, own) => {
      Deno.renameSync(own, `${own}.real`);
      Deno.symlinkSync(`${own}.real`, own);
    },
  };
  for (const [name, change] of Object.entries(changes)) {
    const tmp = shop.folder(0o1777);
    assert.ok(await usesCompiledCode(["version"], { tmp }), name);
    change(tmp, join(tmp, PRIVATE));
    assert.ok(!await usesCompiledCode(["version"], { tmp }), name);
  }
});

test("an agent starts without compiled code where nothing is writable", async () => {
  assert.ok(!await usesCompiledCode(AGENT, {}));
});

test("a full temporary directory causes no message and keeps no partial copy", async () => {
  const tmp = shop.folder();
  const script = `mount -t tmpfs -o size=1m,mode=1777 tmpfs "$TMPDIR"
    "$@" > /dev/null; ls -A "$TMPDIR/${PRIVATE}"`;
  const outcome = await shop.run(AGENT, {
    env: { SERF_CACHE_DIR: image, TMPDIR: tmp },
    before: [
      ...["unshare", "-m", "sh", "-ec", IN_CONTAINER, image, shop.folder()],
      ...["sh", "-ec", script, "sh"],
    ],
    asNobody: true,
  });
  assert.deepEqual(outcome, { code: 0, stdout: "", stderr: "" });
});

test("a user who cannot read root's cache gets a cache of their own", async () => {
  const places = { cache: shop.place(), tmp: shop.folder(0o1777) };
  await shop.unpackInto(places.cache);
  assert.ok(!await usesCompiledCode(AGENT, places));
  assert.ok(await usesCompiledCode(AGENT, places));
});
