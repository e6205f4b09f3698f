import assert from "node:assert/strict";
import { relative } from "node:path";
import process from "node:process";
import { rememberWorkingDirectory } from "../../../lib/process/working_directory.ts";
import {
  handlerWarnings,
  scriptProblem,
} from "../../../lib/parts/handlers/script_problems.ts";
import { tempFolder } from "../../tools/folder.ts";

const ignore = Deno.build.os === "windows";

/** Files by name, each with its mode. */
const FILES: Readonly<Record<string, readonly [mode: number, text: string]>> = {
  "good.sh": [0o755, "#!/bin/sh\ntrue\n"],
  "env.sh": [0o755, "#!/usr/bin/env sh\ntrue\n"],
  "plain.sh": [0o755, "true\r\n"],
  "two words.sh": [0o644, "true\n"],
  "still.sh": [0o644, "#!/bin/sh\ntrue\n"],
  "windows.sh": [0o755, "#!/bin/sh\r\ntrue\r\n"],
  "env-windows.sh": [0o755, "#!/usr/bin/env bash\r\ntrue\r\n"],
  "mark.sh": [0o755, "\ufeff#!/bin/sh\ntrue\n"],
  "lost.py": [0o755, "#!/opt/none/python3 -u\n"],
  "binary": [0o711, ""],
  "mine.sh": [0o700, "#!/bin/sh\ntrue\n"],
};

Deno.test({
  name: "scriptProblem() says why a shell cannot run a script",
  ignore,
  async fn() {
    using around = tempFolder({ "a b/file": "" });
    const folder = around.at("a b");
    await Deno.chmod(around.path, 0o755);
    for (const [name, [mode, text]] of Object.entries(FILES)) {
      await Deno.writeTextFile(`${folder}/${name}`, text);
      await Deno.chmod(`${folder}/${name}`, mode);
    }
    const problemOf = async (name: string) =>
      (await scriptProblem(`"${folder}/${name}" --flag; true`))
        ?.replaceAll(`${folder}/`, "");
    const windows = "has Windows line endings; save it with Unix line endings";
    const still = "is not executable; chmod +x makes it so";
    const cases: Readonly<Record<string, string>> = {
      "missing.sh": "does not exist",
      "": "is a directory",
      "two words.sh": still,
      "still.sh": still,
      "windows.sh": windows,
      "env-windows.sh": windows,
      "mark.sh": "begins with a byte-order mark; save it as UTF-8 without one",
      "lost.py": "needs /opt/none/python3, which does not exist",
    };
    for (const [name, problem] of Object.entries(cases)) {
      assert.equal(await problemOf(name), `${name} ${problem}`);
    }
    const near = relative(Deno.cwd(), folder);
    // Only an agent knows where its scripts run.
    assert.equal(await scriptProblem(`'${near}/still.sh'`), undefined);
    rememberWorkingDirectory();
    for (const [name, problem] of Object.entries(cases)) {
      assert.equal(
        await scriptProblem(`'${near}/${name}' --flag`),
        `${near}/${name} ${problem}`,
      );
    }
    assert.equal(await scriptProblem(`'${near}/good.sh'`), undefined);
    assert.equal(await scriptProblem(`cd /; '${near}/still.sh'`), undefined);
    assert.equal(await scriptProblem(`sh '${near}/still.sh'`), undefined);
    assert.equal(await scriptProblem("./ x"), "./ is a directory");
    for (const name of ["good.sh", "env.sh", "plain.sh"]) {
      assert.equal(await problemOf(name), undefined, name);
    }
    // Reading a device or a pipe could hang, so only regular files are judged.
    assert.equal(await scriptProblem("/dev/null"), undefined);
    if (Deno.uid() === 0) {
      process.seteuid?.(65_534);
      try {
        assert.equal(
          await problemOf("mine.sh"),
          "this user may not run mine.sh",
        );
        assert.equal(await problemOf("good.sh"), undefined);
        assert.equal(await problemOf("binary"), undefined);
      } finally {
        process.seteuid?.(0);
      }
    }
  },
});

Deno.test("scriptProblem() judges no command line that only a shell understands", async () => {
  const scripts = [
    "deploy.sh",
    "README.md",
    "A=./ true",
    "~/",
    "$HOME/none.sh",
    "/none/$NAME",
    "/none/*.sh",
    "/none\\ /x",
    "A=/none /bin/true",
    "cd /none && true",
    "",
  ];
  for (const script of scripts) {
    assert.equal(await scriptProblem(script), undefined, script);
  }
});

Deno.test("handlerWarnings() finds a filter without its equals sign", async () => {
  const wrong = [
    "user:deploy:/bin/true",
    "member-join /bin/true",
    "member-join,/bin/true",
    "query:load",
  ];
  const right = [
    "user=true",
    "user",
    "member",
    "*=x",
    "echo a=b",
    "member-list",
    "user=query:x",
  ];
  assert.deepEqual(
    await handlerWarnings([...wrong, ...right, { script: "true" }, ...wrong]),
    wrong.map((script) =>
      `The event handler '${script}' has no '=' between the events and the ` +
      "script, so it is a command that runs on every event"
    ),
  );
});

Deno.test("handlerWarnings() finds a missing script, and a wildcard in a name", async () => {
  const entries = ["user= ", "user:deploy-*=true", "user:deploy=true"];
  const [empty = "", wildcard = "", ...others] = await handlerWarnings(entries);
  assert.match(empty, /no script/);
  assert.match(wildcard, /'user:deploy-\*'/);
  assert.deepEqual(others, []);
});

Deno.test("handlerWarnings() finds a space at the end of a name", async () => {
  const entries = ["query:a = true", "user:a b=true", "user:a= true"];
  assert.deepEqual(await handlerWarnings(entries), [
    "The event handler 'query:a ' matches only a name with this space; remove the space",
  ]);
});

Deno.test("scriptProblem() gives up on a file system that hangs", async () => {
  const { stat } = Deno;
  Deno.stat = () => new Promise(() => {});
  try {
    assert.equal(await scriptProblem("/share/a.sh", 1), undefined);
  } finally {
    Deno.stat = stat;
  }
});

Deno.test("handlerWarnings() hides a password in a handler without its equals sign", async () => {
  const [warning = ""] = await handlerWarnings(["user:a run --password k3y"]);
  assert.match(warning, /'user:a run --password \*\*\*' has no '='/);
});
