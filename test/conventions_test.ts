/**
 * Checks the text of the code: that a job which has one place is done nowhere else,
 * that comments name existing files, and that there are no leftovers.
 *
 * It searches with regular expressions, so it also reports a match inside a string.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { ROOT } from "./tools/run.ts";
import { sourceFiles } from "./tools/sources.ts";

const LEFTOVERS = [
  /\bTODO\b/,
  /\bFIXME\b/,
  /\bXXX\b/,
  /console\.log\(/,
  /Deno\.test\.only/,
];

/** Only a backstop: a file is split when it has two jobs, whatever its length. */
const LINES_MAX = 1_000;

/** Paths of all files below a directory that are part of the project. */
function filesBelow(folder: string): string[] {
  return [...Deno.readDirSync(join(ROOT, folder))].flatMap((entry) => {
    const path = folder === "." ? entry.name : `${folder}/${entry.name}`;
    if (/^(\.git|dist|coverage|node_modules)$/.test(entry.name)) return [];
    return entry.isDirectory ? filesBelow(path) : [path];
  });
}

const COMMENT = /\/\*[\s\S]*?\*\/|(?:^|\s)\/\/.*$/gm;

/** Files of ours that a comment names in code font. */
const NAMED_FILE = /`([\w./-]*\w\.(?:ts|md))`/g;

Deno.test("files that comments name exist", () => {
  const files = [...sourceFiles("lib", "cmd", "build", "demo", "lab", "test")];
  const paths = [
    "main.ts",
    ...files.map(({ path }) => path),
    ...filesBelow(".").filter((path) => path.endsWith(".md")),
  ];
  const problems: string[] = [];
  let count = 0;
  for (const { path, text } of files) {
    for (const [comment] of text.matchAll(COMMENT)) {
      for (const [, name = ""] of comment.matchAll(NAMED_FILE)) {
        count++;
        const isThere = paths.some((each) =>
          each === name || each.endsWith(`/${name}`)
        );
        if (!isThere) problems.push(`${path}: ${name}`);
      }
    }
  }
  assert.deepEqual(problems, []);
  assert.ok(count > 50, `only ${count} names were found`);
});

Deno.test("only one file starts processes", () => {
  const starts =
    /new Deno\.Command\b|Deno\.(spawn|run)\w*\(|node:child_process/;
  assert.deepEqual(
    [...sourceFiles("lib", "cmd")].filter(({ code }) => starts.test(code))
      .map(({ path }) => path),
    ["lib/platform/children.ts"],
  );
});

/** Code that opens TLS or asks a web server, and the files that may have it. */
const CLIENT_CODE: readonly (readonly [RegExp, readonly string[]])[] = [
  // The runtimes' own calls.
  [/\bDeno\.(connectTls|startTls|createHttpClient)\b|"node:http[s2]?"/, [
    "lib/platform/deno.ts",
    "lib/platform/node/machine.ts",
  ]],
  [/\b(startTls|fetchWith)\(|\/unverified_tls\.ts"/, [
    "lib/net/tls_client.ts",
    "lib/platform/",
  ]],
  // Pushed files have a function of the same name, which takes an object.
  [/(?<![.#\w])fetch\((?!\{|wanted\b)|globalThis\b.*\.fetch\b/, [
    "lib/net/tls_client.ts",
    "lib/platform/",
  ]],
  [/\b(fetchUnpooled|requestDirectly)\(/, [
    "lib/net/direct_http.ts",
    "lib/net/http_request.ts",
    "lib/net/tls_client.ts",
  ]],
];

Deno.test("one place opens TLS as a client, and one asks web servers", () => {
  const files = [...sourceFiles("lib", "cmd")];
  for (const [pattern, places] of CLIENT_CODE) {
    const users = files.filter(({ code }) => pattern.test(code))
      .map(({ path }) => path);
    assert.ok(users.length > 0, `nothing matches ${pattern}`);
    const others = users.filter((path) =>
      !places.some((place) => path.startsWith(place))
    );
    assert.deepEqual(others, [], String(pattern));
  }
});

/** Code that can look up a host name, and the only files that have it. */
const LOOKUP_CODE: readonly (readonly [RegExp, readonly string[]])[] = [
  [/"node:dns\b/, ["lib/net/lookup.ts"]],
  [/\bDeno\.resolveDns\b/, ["lib/net/dns_records.ts"]],
  // All others are given IP addresses or paths. For a name, use `connectHost`.
  [/\bDeno\.connect\((?!\{ transport: "unix")/, [
    "lib/parts/plugins/programs/query_socket.ts",
    "lib/platform/deno.ts",
  ]],
  [/import \{[^}]*\bconnectTcp\b[^}]*\} from "[./]*platform\//, [
    "lib/net/connect.ts",
    "lib/net/connect_host.ts",
    "lib/net/name_server_client.ts",
    "lib/net/relay.ts",
    "lib/net/tcp.ts",
    "lib/views/tcp_probe.ts",
  ]],
];

Deno.test("one place looks up host names", () => {
  const files = [...sourceFiles("lib", "cmd")];
  for (const [pattern, places] of LOOKUP_CODE) {
    const users = files.filter(({ code }) => pattern.test(code));
    assert.deepEqual(users.map(({ path }) => path).sort(), places);
  }
});

/** Code that takes a slash for the only separator of paths. */
const SLASH_IN_PATH =
  /(path|file|folder)\.((lastIndexOf|indexOf|includes|startsWith|split)\("\/"|replace\(\/.*\\\/)|(folder|directory|dir)\}\//i;

Deno.test("one file takes paths apart and joins them", () => {
  assert.deepEqual(
    [...sourceFiles("lib", "cmd")]
      .filter(({ code }) => SLASH_IN_PATH.test(code))
      .map(({ path }) => path).sort(),
    [
      // All but `paths.ts` have paths of URLs, or code that only Unix reaches.
      "lib/agent/providers/kubernetes.ts",
      "lib/disk/paths.ts",
      "lib/parts/http/head.ts",
      "lib/platform/children.ts",
    ],
  );
});

Deno.test("there are no leftovers and no files that are too long", () => {
  const problems: string[] = [];
  for (const file of sourceFiles("lib", "cmd", "build")) {
    for (const leftover of LEFTOVERS) {
      const match = leftover.exec(file.text);
      if (match !== null) problems.push(`${file.path}: ${match[0]}`);
    }
    const lines = file.text.split("\n").length;
    if (lines > LINES_MAX) problems.push(`${file.path}: ${lines} lines`);
  }
  assert.deepEqual(problems, []);
});

Deno.test("no command of a page has a comment, which a plain zsh takes for arguments", () => {
  const pages = filesBelow(".").filter((path) => path.endsWith(".md"));
  assert.ok(pages.includes("README.md"));
  const commented = pages.flatMap((path) =>
    pastedLines(Deno.readTextFileSync(join(ROOT, path)))
      .filter((line) => /(^|\s)#/.test(line.replaceAll(/'.*?'|".*?"/g, "_")))
      .map((line) => `${path}: ${line}`)
  );
  assert.deepEqual(commented, []);
});

/** The lines of a page that a shell reads as commands: no output, script or here-document. */
function pastedLines(page: string): string[] {
  const blocks = page.matchAll(/^( *)```(\S*)[^\n]*\n(.*?)^\1```$/gms);
  return [...blocks].flatMap(([, , language = "", text = ""]) => {
    if (text.trimStart().startsWith("#!")) return [];
    const lines = text.replaceAll(/(<< ?'?(\w+)[^\n]*).*?^ *\2$/gms, "$1")
      .replaceAll("\\\n", "").split("\n");
    return ["sh", "bash"].includes(language)
      ? lines
      : lines.filter((line) => /^ *(\$|serf) /.test(line));
  });
}

Deno.test("no call into the C library needs a thread, without which Deno aborts", () => {
  const users = [...sourceFiles("lib", "cmd")]
    .filter(({ code }) => /\bnonblocking:/.test(code));
  assert.deepEqual(users.map(({ path }) => path), []);
});
