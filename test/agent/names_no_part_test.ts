/**
 * Keeps the knowledge of each part in its directory. The code of `lib/agent` may name a part, its
 * service or one of its settings only where `EXCEPTIONS` allows it. Comments may name anything.
 */

import assert from "node:assert/strict";
import { PART_SETTINGS, PARTS } from "../../lib/parts/list.ts";
import { filesBelow, read } from "../packaging/tools.ts";

/** What each file of `lib/agent` names, and why. */
const EXCEPTIONS: Readonly<Record<string, readonly string[]>> = {
  // The order of rows, and the names of sections, are those of HashiCorp's agent.
  "console.ts": ["discover", "encryptKey", "keyringFile", "snapshotPath"],
  "agent.ts": [
    "event_handlers",
    // Events go to handlers and to the journal, and the RPC port needs its tokens.
    "part handlers",
    "part journal",
    "part tokens",
  ],
  // The node starts from its keys, its snapshot and the tag with the file port.
  "agent_files.ts": ["keyringFile", "part pushedFiles", "part snapshot"],
  // The process prints the metrics on a signal, as HashiCorp's does.
  "lifecycle.ts": ["part telemetry"],
  "process_host.ts": ["part telemetry"],
  // The agent opens the keyring itself, before any part.
  "check.ts": ["encryptKey"],
  "config/agent_settings.ts": ["encryptKey"],
  "config/decode.ts": ["keyring_file"],
  "config/settings.ts": ["encryptKey"],
  "likely_problems.ts": ["keyringFile"],
  "reload.ts": ["encryptKey", "keyringFile"],
  // A drain is stored beside the snapshot, and so is a wait for DHCP, before any part is open.
  "tags/own_drain.ts": ["snapshotPath"],
  "wait_for_dhcp.ts": ["snapshotPath"],
};

/** This file lists the keys of HashiCorp's agent, whichever part has them here. */
const HASHICORP_KEYS = "lib/agent/config/upstream_keys.ts";

/** Matches a comment, or a string, in which `//` begins no comment. */
const COMMENT_OR_STRING =
  /\/\*[^]*?\*\/|\/\/.*|("(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*')/g;

/** Matches the ways to pick one part by its name. */
const PICKED_PART =
  /\b(?:services|PARTS)\.(\w+)|\b(?:services|PARTS|PartServices)\["(\w+)"|\b(?:declarationOf|isOn|loadPart|openPart)\("(\w+)"|\{([^{}]*)\} = (?:[\w.#]+\.)?(?:services|PARTS);/g;

/** Returns the parts, and the names and keys of their settings, that some code mentions. */
function namesIn(source: string): string[] {
  const code = source.replace(COMMENT_OR_STRING, "$1");
  const words = new Set(code.match(/\w+/g));
  const settings = Object.entries(PART_SETTINGS).flatMap(([name, { key }]) => {
    const hasKey = key.includes(".") ? code.includes(key) : words.has(key);
    return [...words.has(name) ? [name] : [], ...hasKey ? [key] : []];
  });
  const parts = [...code.matchAll(PICKED_PART)]
    .flatMap((match) => match.slice(1).join(" ").match(/\w+/g) ?? [])
    .filter((name) => Object.hasOwn(PARTS, name))
    .map((name) => `part ${name}`);
  return [...new Set([...settings, ...parts])].sort();
}

Deno.test("the agent names no part and no setting of a part, apart from the exceptions", () => {
  const found = filesBelow("lib/agent")
    .filter((path) => path !== HASHICORP_KEYS)
    .map((path) => [path.replace("lib/agent/", ""), namesIn(read(path))])
    .filter(([, names]) => names?.length !== 0);
  // If this fails, look in `lib/parts/part.ts` for a way to let the part declare what is needed.
  assert.deepEqual(Object.fromEntries(found), EXCEPTIONS);
});

Deno.test("namesIn() finds settings, keys and parts, but not in comments", () => {
  const found = (code: string) => namesIn(code).join();
  assert.equal(found("const { bodiesDir } = settings;"), "bodiesDir");
  assert.equal(found('say("http://a; see dns.ttl");'), "dns.ttl");
  assert.equal(found("say(`${a} needs 'event_log'`);"), "event_log");
  assert.equal(found("parts.services.journal.close();"), "part journal");
  assert.equal(found("const { tokens } = parts.services;"), "part tokens");
  assert.equal(found('isOn("http", settings);'), "part http");
  assert.equal(found("/** bodiesDir */ run(); // PARTS.dns"), "");
});
