import assert from "node:assert/strict";
import {
  NginxConfig,
  readFile,
} from "../../../../../lib/parts/plugins/kinds/nginx/config.ts";

function dumpOf(files: Readonly<Record<string, string>>): string {
  const parts = Object.entries(files)
    .map(([path, text]) => `# configuration file ${path}:\n${text}\n`);
  return `nginx: configuration file test is successful\n${parts.join("")}`;
}

Deno.test("readFile() splits words as nginx does", () => {
  const { directives, unclearAt } = readFile(
    "a",
    String.raw`a "b;\"{" 'c # }' d#e f"g h} \; \.\t "" $` + "{x}y;# z;\n" +
      'if ($a = "b"){c\r\n;}' +
      'x_by_lua_block { t = {"}", [=[ ]] } ]=]} -- it\'s }\n n = #t } last;',
  );
  assert.deepEqual(directives.map(({ words }) => words), [
    ["a", 'b;"{', "c # }", "d#e", 'f"g', "h}", "\\;", "\\.\t", "", "${x}y"],
    ["if", "($a", "=", "b", ")"],
    ["x_by_lua_block"],
    ["last"],
  ]);
  assert.equal(unclearAt, undefined);
});

Deno.test("readFile() says where it has lost its way, and keeps the rest", () => {
  for (const rest of ['b "c;', "b {", "}", "b }", "b", "c_by_lua_block {"]) {
    const { directives, unclearAt } = readFile("f", `a;\n${rest}`);
    assert.deepEqual([directives[0]?.words, unclearAt], [["a"], "f:2"], rest);
  }
});

Deno.test("NginxConfig resolves includes, and ignores pasted headings", () => {
  const config = new NginxConfig(dumpOf({
    "/etc/n+x/nginx.conf": `# configuration file /etc/n+x/nginx.conf:
include "main.d/[0-9]?.conf"; http { map $a $b { pid 1; }
# configuration file /old/sites/web:
include sites/*; }`,
    "/etc/n+x/main.d/10.conf": "pid '/run/a b.pid';",
    "/etc/n+x/sites/web": "upstream web { include /s; server b; }",
    "/s": "server a;",
  }));
  assert.deepEqual(
    config.files.map(({ unclearAt }) => unclearAt),
    Array(4).fill(undefined),
  );
  assert.deepEqual(config.main.map(({ words }) => words), [
    ["pid", "/run/a b.pid"],
    ["http"],
  ]);
  assert.deepEqual(
    config.upstreams().flatMap(({ body }) => body).map((
      { file, words },
    ) => [file.path, words[1]]),
    [["/s", "a"], ["/etc/n+x/sites/web", "b"]],
  );
});

Deno.test("NginxConfig finds the files of each kind of mask", () => {
  const paths = ["/a", "/a.conf", "/aa", "/b/a.conf", "/b/1", "/[", "/a*"];
  const cases = {
    "/a": ["/a"],
    "/a*": ["/a", "/a.conf", "/aa", "/a*"],
    "/a*a": ["/aa"],
    "*/*.conf": ["/b/a.conf"],
    "/b/[!a-z]": ["/b/1"],
    "/?": ["/a", "/["],
    "/[": ["/["],
    "/[z-a]": [],
  };
  const upstreams = Object.keys(cases)
    .map((mask) => `upstream { include ${mask}; }`);
  const config = new NginxConfig(dumpOf({
    "/nginx.conf": `http { ${upstreams.join(" ")} }`,
    ...Object.fromEntries(paths.map((path) => [path, "server a;"])),
  }));
  assert.deepEqual(
    config.upstreams().map(({ body }) => body.map(({ file }) => file.path)),
    Object.values(cases),
  );
});

Deno.test("NginxConfig does not try each file against each include", () => {
  const sites = Array.from({ length: 500 }, (_, i) => i);
  const dump = dumpOf({
    "/nginx.conf": "http { include sites/*; }",
    ...Object.fromEntries(sites.flatMap((i) => [
      [`/sites/${i}`, `upstream { include ${i}.up; include ${i}.d/*.up; }`],
      [`/${i}.up`, "server a;"],
      [`/${i}.d/more.up`, "server b;"],
    ])),
  });
  const { test } = RegExp.prototype;
  let tries = 0;
  RegExp.prototype.test = function (text) {
    tries++;
    return test.call(this, text);
  };
  try {
    const servers = new NginxConfig(dump).upstreams().flatMap(({ body }) =>
      body
    );
    assert.equal(servers.length, 2 * sites.length);
  } finally {
    RegExp.prototype.test = test;
  }
  assert.ok(tries < 50 * sites.length, `${tries}`);
});

Deno.test("NginxConfig parses a list only if it has a directive that matters", () => {
  const isParsed = (text: string) =>
    new NginxConfig(
      dumpOf({ "/nginx.conf": "http { include list; }", "/list": text }),
    )
      .files[1]?.directives.length !== 0;
  assert.ok(
    !isParsed("# for each server\ndeny 10.0.0.1; # rapid\nobserver.example 1;"),
  );
  for (
    const text of [
      "\tserver a;",
      "deny all; include b;",
      '# a\r\n"pid" c;',
      "a { }",
    ]
  ) {
    assert.ok(isParsed(text), text);
  }
});
