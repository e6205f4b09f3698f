/**
 * Unpacking a self-extracting executable. Whatever happens, and whoever else can write to
 * the directory, a start runs either the complete program or nothing.
 */

import assert from "node:assert/strict";
import { basename, join } from "node:path";
import { until } from "../tools/until.ts";
import { lacks, lacksAbility } from "../tools/programs.ts";
import {
  namesIn,
  NEEDS_ROOT,
  NOBODY,
  unpackedIn,
  Workshop,
} from "./workshop.ts";
import { endProcess } from "../tools/process_tree.ts";

/** Above what Linux and macOS number processes with by default. */
const DEAD = 99_999_999;

let opened: Workshop;
Deno.test.beforeAll(async () => {
  opened = await Workshop.open();
});
Deno.test.afterAll(() => opened[Symbol.dispose]());

/** Root in a container may often not mount. */
function lacksOwnMounts(): boolean {
  if (NEEDS_ROOT !== undefined) return lacksAbility("root on Linux", false);
  if (lacks("unshare")) return true;
  const { success } = new Deno.Command("unshare", {
    args: ["-m", "mount", "-t", "tmpfs", "tmpfs", "/mnt"],
    stdout: "null",
    stderr: "null",
  }).outputSync();
  return lacksAbility("the right to mount a disk", success);
}

/** Registers a test with its own cache directory, which does not exist yet. */
function testUnpacking(
  name: string,
  body: (shop: Workshop, cache: string) => void | Promise<void>,
  obstacle?: string,
  ignore = lacksAbility("root on Linux", obstacle === undefined),
): void {
  Deno.test({
    name: obstacle === undefined ? name : `${name} (${obstacle})`,
    ignore,
    fn: async () => {
      await body(opened, opened.place());
      opened.tidy();
    },
  });
}

function startsWell(shop: Workshop, cache: string): Promise<void> {
  return startsWith(shop, { SERF_CACHE_DIR: cache });
}

async function startsWith(
  shop: Workshop,
  env: Record<string, string>,
): Promise<void> {
  const { code, stdout, stderr } = await shop.run(["version"], { env });
  assert.equal(stderr, "");
  assert.match(stdout, /^\d+\.\d+\.\d+.*\nAgent Protocol: 5 /);
  assert.equal(code, 0);
}

/** It says one line that has `reason` in it, fails, and does nothing else. */
async function refuses(
  shop: Workshop,
  cache: string,
  reason: RegExp,
  executable?: string,
): Promise<void> {
  const { code, stdout, stderr } = await shop.run(
    ["version"],
    { env: { SERF_CACHE_DIR: cache } },
    executable,
  );
  assert.match(stderr, reason);
  assert.match(stderr, /^serf: [^\n]+\n$/);
  assert.equal(stdout, "");
  assert.equal(code, 1);
}

testUnpacking(
  "the first start unpacks, later ones change nothing",
  async (shop, cache) => {
    await startsWell(shop, cache);
    const unpacked = unpackedIn(cache);
    const before = namesIn(unpacked);
    const { ino } = Deno.statSync(unpacked);
    await startsWell(shop, cache);
    assert.equal(unpackedIn(cache), unpacked);
    assert.equal(Deno.statSync(unpacked).ino, ino);
    assert.deepEqual(namesIn(unpacked), before);
    assert.ok(before.includes("serf") && before.includes("start.js"));
  },
);

testUnpacking(
  "simultaneous first starts leave one complete directory",
  async (shop, cache) => {
    await Promise.all(
      Array.from({ length: 3 }, () => startsWell(shop, cache)),
    );
    unpackedIn(cache);
  },
);

testUnpacking("a damaged directory is unpacked again", async (shop, cache) => {
  const unpacked = await shop.unpackInto(cache);
  const { size } = Deno.statSync(join(unpacked, "serf"));
  const damages = [
    () => Deno.truncateSync(join(unpacked, "serf"), size >> 1),
    () => Deno.writeTextFileSync(join(unpacked, "more.js"), "more"),
  ];
  for (const damage of damages) {
    damage();
    await startsWell(shop, cache);
    assert.equal(unpackedIn(cache), unpacked);
    assert.equal(Deno.statSync(join(unpacked, "serf")).size, size);
    assert.ok(!namesIn(unpacked).includes("more.js"));
  }
});

testUnpacking("a directory stays if `ls` fails", async (shop, cache) => {
  const unpacked = await shop.unpackInto(cache);
  // Unpacking again would remove it.
  const mark = join(unpacked, "cache", "mark");
  Deno.writeTextFileSync(mark, "");
  const programs = shop.folder();
  Deno.writeTextFileSync(join(programs, "ls"), "#!/bin/sh\nexit 2\n", {
    mode: 0o755,
  });
  const { code, stderr } = await shop.run(["version"], {
    env: { SERF_CACHE_DIR: cache, PATH: `${programs}:/usr/bin:/bin` },
  });
  assert.ok(exists(mark));
  assert.equal(stderr, `serf: cannot check ${unpacked}: ls has failed\n`);
  assert.equal(code, 1);
});

testUnpacking(
  "leftovers of a start that died do no harm",
  async (shop, cache) => {
    const name = basename(await shop.unpackInto(cache));
    Deno.removeSync(join(cache, name), { recursive: true });
    Deno.symlinkSync(String(DEAD), join(cache, `.lock-${name}`));
    const ofThis = join(cache, `.new-${DEAD}.${name}.AbCdEf`);
    const ofAnother = join(cache, `.new-${DEAD}.AbCdEf`);
    for (const folder of [ofThis, ofAnother]) {
      Deno.mkdirSync(folder);
      Deno.writeTextFileSync(join(folder, "serf"), "half");
    }
    Deno.utimeSync(ofAnother, 0, 0);
    await startsWell(shop, cache);
    unpackedIn(cache);
  },
);

testUnpacking(
  "a start does not take the leftovers with its own process number for a running start",
  async (shop, cache) => {
    // As after a container was killed: each of its starts has the same number.
    const name = basename(await shop.unpackInto(cache));
    Deno.removeSync(join(cache, name), { recursive: true });
    const programs = shop.folder();
    Deno.writeTextFileSync(
      join(programs, "sleep"),
      "#!/bin/sh\necho waiting; kill $PPID\n",
      { mode: 0o755 },
    );
    const script = `ln -s $$ "$0/.lock-${name}"
      mkdir "$0/.new-$$.${name}.AbCdEf"; exec "$@"`;
    const { code, stdout } = await shop.run(["version"], {
      env: { SERF_CACHE_DIR: cache, PATH: `${programs}:/usr/bin:/bin` },
      before: ["sh", "-c", script, cache],
    });
    assert.doesNotMatch(stdout, /waiting/);
    assert.equal(code, 0);
    assert.deepEqual(namesIn(cache), [name]);
  },
);

testUnpacking(
  "a start waits for another one that is unpacking, and takes over if that dies",
  async (shop, cache) => {
    const other = shop.place();
    const waiting = await Promise.all([cache, other].map(async (place) => {
      const unpacked = await shop.unpackInto(place);
      const lock = join(place, `.lock-${basename(unpacked)}`);
      Deno.renameSync(unpacked, `${unpacked}.away`);
      Deno.symlinkSync(String(Deno.pid), lock);
      const env = { SERF_CACHE_DIR: place };
      const output = shop.start(["version"], { env }).output();
      return { place, unpacked, lock, output };
    }));
    // Were they not waiting, they would have begun to unpack by the time that another one
    // with a lock of its own is through.
    await startsWell(shop, shop.place());
    for (const { place, unpacked } of waiting) {
      const name = basename(unpacked);
      assert.deepEqual(namesIn(place), [`.lock-${name}`, `${name}.away`]);
    }
    const [first, second] = waiting as [typeof waiting[0], typeof waiting[0]];
    Deno.renameSync(`${first.unpacked}.away`, first.unpacked);
    assert.equal((await first.output).code, 0);
    Deno.symlinkSync(String(DEAD), `${second.lock}.next`);
    Deno.renameSync(`${second.lock}.next`, second.lock);
    assert.equal((await second.output).code, 0);
    assert.ok(namesIn(other).includes(basename(second.unpacked)));
  },
);

testUnpacking(
  "a start that is stopped while unpacking leaves nothing behind",
  async (shop, cache) => {
    // Unpacks only when it may, so the signal never comes too late.
    const programs = shop.folder();
    const permit = join(programs, "permit");
    Deno.writeTextFileSync(
      join(programs, "tar"),
      `#!/bin/sh\nuntil [ -e "${permit}" ]; do sleep 0.05; done\n` +
        `PATH=/usr/bin:/bin exec tar "$@"\n`,
      { mode: 0o755 },
    );
    const env = { SERF_CACHE_DIR: cache, PATH: `${programs}:/usr/bin:/bin` };
    for (const signal of ["SIGTERM", "SIGINT"] as const) {
      const child = shop.start(["version"], { env });
      await until(
        "unpacking",
        () =>
          exists(cache) && namesIn(cache).some((x) => x.startsWith(".new-")),
      );
      const ended = endProcess(child, signal);
      Deno.writeTextFileSync(permit, "");
      const [{ signal: seen }] = await Promise.all([ended, child.output()]);
      assert.equal(seen, signal);
      assert.deepEqual(namesIn(cache), []);
      Deno.removeSync(permit);
    }
  },
);

testUnpacking(
  "a start that is stopped while it takes the lock leaves nothing behind",
  async (shop, cache) => {
    const programs = shop.folder();
    Deno.writeTextFileSync(
      join(programs, "ln"),
      '#!/bin/sh\nPATH=/usr/bin:/bin ln "$@" && kill $PPID\n',
      { mode: 0o755 },
    );
    const env = { SERF_CACHE_DIR: cache, PATH: `${programs}:/usr/bin:/bin` };
    const { signal } = await shop.start(["version"], { env }).output();
    assert.equal(signal, "SIGTERM");
    assert.deepEqual(namesIn(cache), []);
  },
);

testUnpacking(
  "first starts succeed that cannot see each other's processes",
  async (shop, cache) => {
    // As in another container, the number of the first start means nothing to the second.
    const programs = shop.folder();
    const permit = join(programs, "permit");
    const tools = {
      tar:
        `until [ -e "${permit}" ]; do sleep 0.05; done; PATH=/usr/bin:/bin exec tar "$@"`,
      mktemp:
        `PATH=/usr/bin:/bin exec mktemp -d "$(echo "$2" | sed 's/new-[0-9]*/new-${DEAD}/')"`,
      ln: `PATH=/usr/bin:/bin exec ln -s ${DEAD} "$3"`,
    };
    for (const [name, script] of Object.entries(tools)) {
      const path = join(programs, name);
      Deno.writeTextFileSync(path, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    }
    const first = startsWith(shop, {
      SERF_CACHE_DIR: cache,
      PATH: `${programs}:/usr/bin:/bin`,
    });
    await until(
      "unpacking",
      () => exists(cache) && namesIn(cache).some((x) => x.startsWith(".new-")),
    );
    await startsWell(shop, cache);
    Deno.writeTextFileSync(permit, "");
    await first;
    unpackedIn(cache);
  },
);

testUnpacking("a damaged file is not unpacked", async (shop, cache) => {
  const bytes = Deno.readFileSync(shop.executable);
  const write = (content: Uint8Array) => {
    const path = shop.place();
    Deno.writeFileSync(path, content, { mode: 0o755 });
    return path;
  };
  const cut = write(bytes.subarray(0, bytes.length >> 1));
  await refuses(shop, cache, /cannot unpack into .*end of file/, cut);
  assert.deepEqual(namesIn(cache), []);
  // In the middle of the runtime, where the decompressor reads on.
  bytes[bytes.length >> 1]! ^= 1;
  await refuses(shop, cache, /cannot unpack into /, write(bytes));
  assert.deepEqual(namesIn(cache), []);
});

testUnpacking(
  "a directory that other users can change is refused",
  async (shop, cache) => {
    const unpacked = await shop.unpackInto(cache);
    const file = join(unpacked, "start.js");
    const modes = { [cache]: 0o755, [unpacked]: 0o755, [file]: 0o644 };
    for (const [path, good] of Object.entries(modes)) {
      for (const bad of [0o020, 0o002]) {
        Deno.chmodSync(path, good | bad);
        await refuses(shop, cache, /will not use .* can write there/);
        Deno.chmodSync(path, good);
      }
    }
    await startsWell(shop, cache);
  },
);

testUnpacking(
  "nothing is written where other users could interfere",
  async (shop, cache) => {
    Deno.mkdirSync(cache);
    Deno.chmodSync(cache, 0o1777);
    await refuses(shop, cache, /will not use .* can write there/);
    assert.deepEqual(namesIn(cache), []);
    const link = shop.place();
    Deno.symlinkSync(shop.folder(), link);
    await refuses(shop, link, /it is a symbolic link/);
  },
);

testUnpacking(
  "symbolic links in place of our directories are not followed",
  async (shop, cache) => {
    const unpacked = await shop.unpackInto(cache);
    const file = join(unpacked, "start.js");
    Deno.renameSync(file, `${cache}.js`);
    Deno.symlinkSync(`${cache}.js`, file);
    await refuses(shop, cache, /something in it that is not ours/);
    Deno.renameSync(`${cache}.js`, file);
    Deno.renameSync(unpacked, `${cache}.away`);
    Deno.symlinkSync(`${cache}.away`, unpacked);
    await refuses(shop, cache, /it is a symbolic link/);
  },
);

testUnpacking(
  "files of another user are refused",
  async (shop, cache) => {
    const unpacked = await shop.unpackInto(cache);
    for (const path of [cache, unpacked, join(unpacked, "start.js")]) {
      Deno.chownSync(path, NOBODY, NOBODY);
      await refuses(shop, cache, /belongs to user 65534/);
      Deno.chownSync(path, 0, 0);
    }
    // Nor is anything unpacked there.
    Deno.removeSync(unpacked, { recursive: true });
    Deno.chownSync(cache, NOBODY, NOBODY);
    await refuses(shop, cache, /belongs to user 65534/);
    assert.deepEqual(namesIn(cache), []);
  },
  NEEDS_ROOT,
);

testUnpacking(
  "all users can use what root has unpacked",
  async (shop, cache) => {
    const env = { SERF_CACHE_DIR: cache, TMPDIR: shop.folder(0o1777) };
    const options = { env, asNobody: true };
    const early = await shop.run(["version"], options);
    assert.match(early.stderr, /cannot make the directory/);
    await shop.unpackInto(cache);
    const { code, stderr } = await shop.run(["version"], options);
    assert.equal(stderr, "");
    assert.equal(code, 0);
  },
  NEEDS_ROOT,
);

testUnpacking(
  "a full disk is reported in one line, and nothing is left behind",
  async (shop, cache) => {
    Deno.mkdirSync(cache);
    // The directory is seen by this one process tree alone, so it looks itself.
    const script = `mount -t tmpfs -o size=20m,mode=755 tmpfs "$0" || exit 99
      "$@"; echo "code $?"; ls -A "$0"`;
    const before = ["unshare", "-m", "sh", "-c", script, cache];
    const { stdout, stderr, code } = await shop.run(["version"], {
      env: { SERF_CACHE_DIR: cache },
      before,
    });
    assert.notEqual(code, 99, stderr);
    assert.equal(
      stderr,
      `serf: cannot unpack into ${cache}: no space left on the device\n`,
    );
    assert.equal(stdout, "code 1\n");
  },
  NEEDS_ROOT,
  lacksOwnMounts(),
);

testUnpacking(
  "a file system with noexec is named as the cause",
  async (shop, cache) => {
    await shop.unpackInto(cache);
    const script = 'mount --bind -o noexec "$0" "$0" && exec "$@"';
    const { stderr, code } = await shop.run(["version"], {
      env: { SERF_CACHE_DIR: cache },
      before: ["unshare", "-m", "sh", "-c", script, cache],
    });
    assert.match(stderr, /^serf: cannot execute .*noexec.*SERF_CACHE_DIR/);
    assert.equal(code, 1);
  },
  NEEDS_ROOT,
  lacksOwnMounts(),
);

testUnpacking(
  "without SERF_CACHE_DIR it is unpacked for the current user",
  async (shop, home) => {
    Deno.mkdirSync(home);
    const uid = Deno.uid();
    const tmp = shop.folder();
    await startsWith(shop, { HOME: home, TMPDIR: tmp });
    unpackedIn(join(home, ".cache/serf"));
    await shop.unpackInto(join(home, "xdg/serf"));
    await startsWith(shop, { HOME: home, XDG_CACHE_HOME: `${home}/xdg` });
    assert.deepEqual(namesIn(home), [".cache", "xdg"]);
    assert.deepEqual(namesIn(tmp), []);
    for (const env of [{}, { HOME: "/proc/none" }]) {
      await startsWith(shop, { ...env, TMPDIR: tmp });
      unpackedIn(join(tmp, `serf-${uid}`));
    }
    assert.deepEqual(namesIn(tmp), [`serf-${uid}`]);
    const { mode } = Deno.statSync(join(tmp, `serf-${uid}`));
    assert.equal((mode ?? 0) & 0o77, 0);
  },
);

testUnpacking(
  "a project in a parent directory is ignored",
  async (shop, cache) => {
    const around = shop.folder();
    Deno.writeTextFileSync(join(around, "deno.json"), "{ broken");
    Deno.writeTextFileSync(join(around, "package.json"), '{"type":"commonjs"}');
    await shop.unpackInto(join(around, "cache"));
    const env = { SERF_CACHE_DIR: join(around, "cache") };
    const { code, stderr } = await shop.run(["version"], { env, cwd: around });
    assert.equal(stderr, "");
    assert.equal(code, 0);
    assert.ok(!exists(cache));
  },
);

function exists(path: string): boolean {
  try {
    Deno.lstatSync(path);
    return true;
  } catch {
    return false;
  }
}
