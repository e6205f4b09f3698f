import assert from "node:assert/strict";
import { readConfigPaths } from "../../../lib/agent/config/files.ts";
import { lostGuards } from "../../../lib/agent/config/lost_guards.ts";
import { run } from "../../tools/run.ts";
import { tempFolder } from "../../tools/folder.ts";

/** A file with its own name as the node name. */
const named = (name: string) => JSON.stringify({ start_join: [name] });

async function order(paths: readonly string[]): Promise<string[]> {
  const layers = await readConfigPaths(paths);
  const [lost] = lostGuards(layers);
  if (lost !== undefined) throw lost;
  return layers.flatMap(({ startJoin }) => startJoin ?? []);
}

Deno.test("readConfigPaths() orders the files of a directory by the bytes of their names", async () => {
  using directory = tempFolder({
    "b.json": named("b"),
    "B.json": named("B"),
    "10.json": named("10"),
    "9.json": named("9"),
    "\u{ff5e}.json": named("full width"),
    "\u{1f600}.json": named("beyond 16 bits"),
    ".json": named("no name"),
    "c.JSON": "not read",
    "json": "not read",
    "d.json.bak": "not read",
    "x.json/y.json": "not read",
  });
  assert.deepEqual(await order([directory.path]), [
    ...["no name", "10", "9", "B", "b", "full width", "beyond 16 bits"],
  ]);
});

Deno.test("readConfigPaths() follows links to files, but not what editors and systems leave", async () => {
  using elsewhere = tempFolder({ "real": named("linked") });
  using directory = tempFolder({ "._a.json": "\0\x05\x16\x07" });
  await Deno.symlink("me@host.123", directory.at(".#a.json"));
  await Deno.symlink(elsewhere.at("real"), directory.at("a.json"));
  await Deno.symlink(elsewhere.path, directory.at("b.json"));
  assert.deepEqual(await order([directory.path]), ["linked"]);
});

Deno.test("a guard that is only in a file that is not read is refused", async () => {
  const settings = '{"node_name": "a", "rpc_auth": "secret"}';
  for (
    const [name, better] of [
      ["serf.json.txt", "serf.json"],
      ["SERF.JSON", "SERF.json"],
      ["serf.conf", "serf.json"],
      ["serf", "serf.json"],
    ] as const
  ) {
    using directory = tempFolder({ [name]: settings });
    await assert.rejects(order([directory.path]), {
      message:
        `Error reading '${directory.path}': only files ending in .json ` +
        `are read\n    ${name} has settings; rename it to ${better}`,
    });
  }
  // Beside a file that is read, only a name that was meant so, or a lost guard.
  const beside = async (name: string, text: string) => {
    using both = tempFolder({
      "a.json": named("a"),
      [name]: text,
    });
    return await order([both.path]).catch((error) =>
      error.message.split("\n").slice(1).join("\n")
    );
  };
  const harmless = '{"node_name": "a"}';
  const handlers = '{"event_handlers": ["a.sh"]}';
  assert.match(await beside("c.json.txt", handlers), /c\.json\.txt has/);
  assert.match(await beside("a.tmpl", settings), /move them into a\.json$/);
  for (
    const [name, text] of [
      ["serf.yaml", "---\nnode_name: a\nencrypt_key: AAEC\n"],
      ["serf.toml", '[serf]\nrpc_auth = "x"\n'],
      ["serf.hcl", 'datacenter = "a"\nkeyring_file = "/k"\n'],
    ] as const
  ) assert.match(await beside(name, text), /has settings; write them in JSON$/);
  for (
    const [name, better] of [
      ["auth.conf", "auth.json"],
      ["auth.txt", "auth.json"],
      ["auth.json ", "auth.json"],
      ["key.conf", "key.json"],
    ] as const
  ) {
    const message = `    ${name} has settings; rename it to ${better}`;
    assert.equal(await beside(name, settings), message);
  }
  const commented = `// Our key\n${settings}`;
  assert.match(
    await beside("auth.jsonc", commented),
    /rename it to auth\.json/,
  );
  for (const name of ["#auth.json#", "auth.json,v", "sedAb12Cd"]) {
    assert.match(await beside(name, settings), /an editor has left it.*delete/);
  }
  for (
    const [name, text] of [
      ["b.conf", harmless],
      ["c.json.txt", harmless],
      ["other.yaml", 'bind: 10.0.0.1\nencrypt_key: ""\nrpc_auth:\n'],
      ["auth.json.bak", settings],
      ["auth.json.removed", settings],
      ["tags", '{"bind": "a"}'],
      ["write.sh", `#!/bin/sh\necho '${settings}' > /etc/serf/auth.json\n`],
      ["other.conf", '{"rpc_auth": "x", "colour": "red"}'],
    ] as const
  ) assert.deepEqual(await beside(name, text), ["a"], name);
});

/** As public roles, images and scripts write them. */
const PUBLIC_FORMS = {
  "serf.conf": '{"role":"web","node_name":"web-1.example.com","advertise":' +
    '"10.0.0.1","encrypt_key":"cg8StVXbQJ0gPvMd9o7yrg==","log_level":"info",' +
    '"protocol":4,"rpc_addr":"10.0.0.1:7373","event_handlers":' +
    '["/opt/serf/handler.sh"],"start_join":["127.0.0.1"]}\n',
  "d/car.json":
    '{\n  "tags": {\n    "make": "ford",\n    "role": "car"\n  }\n}',
  "d/s3_query.json": '{\n    "event_handlers" : [\n       ' +
    '"query:s3_conf=/usr/lib/serf-response-file.sh /etc/s3_init_conf.yml"\n    ]\n}\n',
  "d/agent.json":
    '\n{\r\n\t"enable_syslog": true,\r\n\t"rejoin_after_leave": true,' +
    '\r\n\t"retry_interval": "10s",\r\n\t"start_join": []\r\n}\r\n\r\n',
  "d/serf.conf":
    'description "Serf agent"\nexec serf agent -config-dir=/etc/serf\n',
  "d/event-handler": "#!/bin/sh\n",
  "d/handlers/x": "",
};

Deno.test("readConfigPaths() reads what public roles and images write", async () => {
  using directory = tempFolder(PUBLIC_FORMS);
  const { path } = directory;
  const layers = await readConfigPaths([`${path}/serf.conf`, `${path}/d`]);
  assert.deepEqual(layers.flatMap(({ warnings = [] }) => warnings), []);
  assert.deepEqual(
    layers.map(({ lines }) => [...lines?.keys() ?? []].length),
    [9, 4, 1, 1],
  );
  // A file may be named, and stand in a directory that is named, too.
  await Deno.remove(`${path}/d`, { recursive: true });
  const [, { warnings = [] } = {}] = await readConfigPaths([
    `${path}/serf.conf`,
    path,
  ]);
  assert.equal(warnings.length, 1);
});

Deno.test("readConfigPaths() warns of a directory in place of a .json file", async () => {
  using directory = tempFolder();
  const { path } = directory;
  await Deno.writeTextFile(`${path}/serf.json`, "{}");
  await Deno.mkdir(`${path}/key.json`);
  await Deno.mkdir(`${path}/handlers`);
  const warningsOf = async (...paths: string[]) =>
    (await readConfigPaths(paths)).flatMap(({ warnings = [] }) => warnings);
  assert.deepEqual(await warningsOf(path), [
    `${path}/key.json is a directory, so no settings are read from it. ` +
    "Docker creates one if the file to mount is missing",
  ]);
  await Deno.writeTextFile(`${path}/key.json/a.json`, "{}");
  assert.deepEqual(await warningsOf(path, `${path}/key.json`), []);
});

Deno.test("readConfigPaths() warns of a directory that gives no settings", async () => {
  using directory = tempFolder();
  const { path } = directory;
  const expected = [{
    origin: path,
    warnings: [
      `No file in ${path} ends in .json, so no settings are read from it`,
    ],
  }];
  assert.deepEqual(await readConfigPaths([path]), expected);
  const others = {
    "serf.json.bak": '{"node_name": "a"}',
    "serf.json.disabled": '{"node_name": "a"}',
    "keyring": '["cg8StVXbQJ0gPvMd9o7yrg=="]',
    "tags": '{"role": "web"}',
    "tokens": '[{"name": "ci"}]',
    "README": "Put your settings here",
    "other.conf": '{"name": "x"}',
  };
  for (const [name, text] of Object.entries(others)) {
    await Deno.writeTextFile(`${path}/${name}`, text);
  }
  assert.deepEqual(await readConfigPaths([path]), expected);
});

Deno.test("readConfigPaths() keeps the order of paths and the origin of each layer", async () => {
  using directory = tempFolder({
    "z.json": named("z"),
    "d/a.json": named("a"),
  });
  const { path } = directory;
  const layers = await readConfigPaths([`${path}/z.json`, `${path}/./d/`]);
  const lines = new Map([["startJoin", 1]]);
  assert.deepEqual(layers, [
    {
      startJoin: ["z"],
      origin: `${path}/z.json`,
      lines,
      itemLines: new Map([["z", 1]]),
    },
    {
      startJoin: ["a"],
      origin: `${path}/d/a.json`,
      lines,
      itemLines: new Map([["a", 1]]),
    },
  ]);
});

Deno.test("readConfigPaths() reports unreadable files in the words of HashiCorp's Serf", async () => {
  using directory = tempFolder({ "f": "{}", "d/x": "" });
  const { path } = directory;
  await Deno.symlink("/nowhere/at/all", `${path}/d/x.json`);
  const complaints: readonly (readonly [string, string])[] = [
    [`${path}/no`, `open ${path}/no: no such file or directory`],
    [`${path}/f/x`, `open ${path}/f/x: not a directory`],
    [`${path}/d`, `open ${path}/d/x.json: no such file or directory`],
    ["", "open : no such file or directory"],
  ];
  for (const [given, reason] of complaints) {
    const shown = reason.slice("open ".length, reason.lastIndexOf(":"));
    await assert.rejects(readConfigPaths([given]), {
      name: "ConfigError",
      message: `Error reading '${shown}': ${reason}`,
    });
  }
});

Deno.test("readConfigPaths() stops at the first invalid file", async () => {
  using directory = tempFolder({
    "a.json": named("a"),
    "b.json": "{",
    "c.json": "[",
  });
  await assert.rejects(readConfigPaths([directory.path]), {
    message: `Error decoding '${directory.path}/b.json': unexpected EOF\n` +
      `    ${directory.path}/b.json, line 1, column 2: ` +
      "the { that opens in line 1 is never closed",
  });
});

Deno.test("readConfigPaths() refuses an endless file", async () => {
  await assert.rejects(readConfigPaths(["/dev/zero"]), {
    message:
      "Error reading '/dev/zero': /dev/zero is longer than 1048576 bytes",
  });
});

Deno.test(
  "readConfigPaths() never waits for a pipe in a directory, nor at a reload",
  {
    ignore: Deno.build.os === "windows",
  },
  async () => {
    using directory = tempFolder();
    const pipe = `${directory.path}/a.json`;
    await run(["mkfifo", pipe]);
    const refused = (paths: readonly string[], isReload: boolean) =>
      assert.rejects(readConfigPaths(paths, { isReload }), {
        message: `Error reading '${pipe}': open ${pipe}: not a regular file`,
      });
    await refused([directory.path], false);
    await refused([directory.path], true);
    await refused([pipe], true);
    // At the start a pipe that is named is read, as `<(command)` of a shell.
    const [layers] = await Promise.all([
      readConfigPaths([pipe]),
      Deno.writeTextFile(pipe, named("piped")),
    ]);
    assert.deepEqual(layers.map(({ startJoin }) => startJoin), [["piped"]]);
  },
);

Deno.test("a file that is named through a link is not among the unread ones of its directory", async () => {
  const settings = '{"rpc_auth": "secret"}';
  using folder = tempFolder({ "d/a.json": "{}", "d/auth.conf": settings });
  Deno.symlinkSync("d", folder.at("link"));
  const paths = [folder.at("d"), folder.at("link/auth.conf")];
  const layers = await readConfigPaths(paths);
  assert.deepEqual(layers.flatMap(({ unread = [] }) => unread), []);
});
