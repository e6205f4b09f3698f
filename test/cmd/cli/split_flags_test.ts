/** Flags that PowerShell has split. The halves are those that version 7.6 passes on. */

import assert from "node:assert/strict";
import { command } from "../../../cmd/agent.ts";
import { ignoredPart } from "../../../cmd/cli/advice.ts";
import { readFlags } from "../../../cmd/cli/command.ts";
import {
  booleanFlag,
  durationFlag,
  listFlag,
  parseFlags,
  textFlag,
} from "../../../cmd/cli/flags.ts";
import { renderHelp } from "../../../cmd/cli/help_text.ts";
import { splitFlagRemedy } from "../../../cmd/cli/pasted.ts";

const TABLE = {
  a: textFlag("a=127.0.0.1\nAn address."),
  set: listFlag(""),
  on: booleanFlag(""),
  wait: durationFlag(""),
};

Deno.test("a split flag is an error on Windows, and gains advice elsewhere", () => {
  for (
    const line of [
      "-a=10 .0.0.1",
      "-a=keyring .json",
      "-a=web- .*",
      "-a=web .",
      "-a=web [12]",
      "-a= [::1]:7946",
      "-a= .",
      "-a= ..",
      "-a= .\\conf",
      "-a=conf\\ ..\\b",
      "-set=version=1 .2.3",
      "-set=file= ./b",
    ]
  ) {
    const args = line.split(" ");
    assert.throws(() => parseFlags(TABLE, args, "none", "windows"), {
      message: /^the value of -\w+ seems to continue in the next argument/,
      remedy: /write --\w+=VALUE, with two dashes$/,
    }, line);
    const parsed = parseFlags(TABLE, args, "none", "linux");
    assert.deepEqual(parsed.positionals, args.slice(1));
    assert.match(ignoredPart(TABLE, args, parsed)?.remedy ?? "", /PowerShell/);
  }
  const late = ["deploy", "-a=1", ".2"];
  assert.throws(() => parseFlags(TABLE, late, "all", "windows"), /continue/);
  assert.throws(() => parseFlags(TABLE, ["-wait=1", ".5s"], "all", "linux"), {
    message: /^invalid value "1"/,
    remedy: /^-wait takes a time with its unit, such as 1s.*\. PowerShell/,
  });
});

Deno.test("a flag that serf.ps1 has split at its colon is an error only on Windows", () => {
  for (
    const line of [
      "-set=url=http: //a/b",
      "-set=query: deploy=deploy.cmd",
      "-a=C: \\serf",
      "-a=C: .\\serf",
      "-a=localhost: 7946",
      "-a=: :1",
    ]
  ) {
    const args = line.split(" ");
    assert.throws(() => parseFlags(TABLE, args, "none", "windows"), {
      message: /^the value of -\w+ seems to continue in the next argument/,
      remedy:
        /serf\.ps1 splits (-\w+=VALUE) at a colon; write -\1, with two dashes$/,
    }, line);
    const { positionals } = parseFlags(TABLE, args, "none", "linux");
    assert.deepEqual(positionals, args.slice(1));
    assert.equal(splitFlagRemedy(args[0] ?? "", args[1], "linux"), undefined);
  }
  for (const args of [["-a=C:"], ["-a=C:", "-on"]]) {
    assert.equal(parseFlags(TABLE, args, "none", "windows").values.a, "C:");
  }
});

Deno.test("an argument that is meant alone stays valid on Windows", () => {
  for (
    const line of [
      "-a=b .\\file",
      "-a=b ./file",
      "-a=b ..",
      "-a=b ..\\file",
      "-a=b [::1]:7946",
      "-a=c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2U= .\\file",
      "-on=false .env",
      "-on .env",
      "-a b .env",
      "--a=b .env",
      "-a=b.c .env",
      "-a=host:1 .env",
      "-a=b name .env",
      "-a=b -- .env",
      "-- -a=b .env",
      "--a=C: df",
      "-a C: df",
      "-a=C: -- df",
      "-a=b:c: df",
      "-a=b.c: df",
    ]
  ) {
    const args = line.split(" ");
    const { positionals } = parseFlags(TABLE, args, "all", "windows");
    assert.equal(positionals.at(-1), args.at(-1), line);
  }
});

/** Returns what `readFlags` writes to standard error for arguments that it must accept. */
function warningsFor(
  args: readonly string[],
  os: typeof Deno.build.os,
): string {
  let stderr = "";
  const flags = readFlags(
    command,
    TABLE,
    args,
    {
      env: () => undefined,
      outError: (text) => assert.fail(text),
      err: (text) => void (stderr += text),
    },
    "after-payload",
    os,
  );
  assert.deepEqual(flags, parseFlags(TABLE, args, "after-payload", "linux"));
  return stderr;
}

Deno.test("a variable in a flag with one dash gets a warning only on Windows", () => {
  for (
    const args of [
      ["-set=version=$secret"],
      ["-set=$env:SECRET"],
      ["-set=a=b$_/c"],
      ["-set=a=$b", "-set=c=$d"],
      ["name", "payload", "-set=a=$b"],
    ]
  ) {
    assert.equal(
      warningsFor(args, "windows"),
      "Warning: PowerShell does not expand a $variable in -set=VALUE; " +
        "write --set=VALUE, with two dashes. PowerShell keeps a $ in single quotes.\n",
    );
    assert.equal(warningsFor(args, "linux"), "");
  }
});

Deno.test("a dollar sign that the user has meant gets no warning", () => {
  for (
    const args of [
      // PowerShell expands these, unless the user prevents it.
      ["--set=a=$v"],
      ["-set", "a=$v"],
      ["-set=a=b:$v"],
      ["-set=a=$v b"],
      // These have no variable.
      ["-set=a=^web$"],
      ["-set=a=web$|db$"],
      ["-set=a=$-"],
      // These are not flags.
      ["--", "-set=a=$v"],
      ["name", "-set=a=$v"],
    ]
  ) {
    assert.equal(warningsFor(args, "windows"), "", args.join(" "));
  }
});

Deno.test("the help on Windows can be pasted into PowerShell", () => {
  const text = { help: "x\n  Does it.\n  $ serf x -a=10.0.0.1", flags: TABLE };
  const help = renderHelp(text, "windows");
  assert.match(help, /^ {2}serf x --a=10\.0\.0\.1$/m);
  assert.match(help, /^ {2}--a=127\.0\.0\.1 {13}An address/m);
  assert.doesNotMatch(renderHelp(text, "linux"), /--/);
});
