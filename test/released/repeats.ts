/**
 * Deletes the recordings of a release that only repeat those of the release before.
 * `record.ts` and `make_stored.sh` end with it: `deno run -A repeats.ts RELEASE`.
 */

import { existsSync, readdirSync } from "node:fs";
import { decodeMulti } from "@msgpack/msgpack";
import type { Conversation } from "./conversations.ts";
import { recordedPath, releaseBefore } from "./releases.ts";

/** What differs between two runs of `make_stored.sh`. */
const VARYING = [
  /\d{4}-\d\d-\d\dT[\d:.]+Z/g,
  // Times in ms, ids and hashes.
  /\b(\d{13}|[\da-f]{8}|[\da-f]{16}|[\da-f]{64})\b/g,
  // Keys.
  /[\w+/]{43}=/g,
  /(?<=serf\W+)\d+\.\d+\.\d+/g,
  /(?<=process |clock: |from=[\d.]+:)\d+/g,
  // The numbers of the event log's records, whose order depends on the speed of the disk.
  /^\d+(?= \* \{)|(?<="id":"\*-)\d+/gm,
];

/** Reduces each kind of recording to the facts that are the same in every run. */
const FACTS = {
  "errors.json": (path: string) => [Deno.readTextFileSync(path)],
  "conversations.json": conversationFields,
  // The stored files refer to each other, so they stay or go together.
  "stored": storedLines,
};
type Recording = keyof typeof FACTS;

/** Whether the recordings at two paths differ only as two runs of one release do. */
export function isRepeat(kind: Recording, a: string, b: string): boolean {
  const factsAt = (path: string) => new Set(FACTS[kind](path));
  return factsAt(a).symmetricDifference(factsAt(b)).size === 0;
}

export function deleteRepeats(release: string): void {
  const before = releaseBefore(release);
  if (before === undefined) return;
  for (const kind of Object.keys(FACTS) as Recording[]) {
    const own = `${import.meta.dirname}/${release}/${kind}`;
    const earlier = recordedPath(before, kind);
    if ([own, earlier].every(existsSync) && isRepeat(kind, own, earlier)) {
      Deno.removeSync(own, { recursive: true });
      console.info(`Deleted ${own}, which repeats ${earlier}`);
    }
  }
}

function storedLines(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => Deno.statSync(`${folder}/${name}`).isFile)
    .flatMap((name) =>
      VARYING.reduce(
        (text, pattern) => text.replaceAll(pattern, "*"),
        Deno.readTextFileSync(`${folder}/${name}`),
      ).split("\n").map((line) => `${name}: ${line}`)
    );
}

function conversationFields(path: string): string[] {
  const all: Conversation[] = JSON.parse(Deno.readTextFileSync(path));
  const decode = (
    text: string,
  ) => [...decodeMulti(Uint8Array.fromBase64(text))];
  return all.flatMap(({ args, sent, received, printed }) =>
    fieldsOf({
      sent: decode(sent),
      received: decode(received),
      printed: parseDocument(printed) ?? printed.split("\n"),
    }, args.join(" "))
  );
}

/** Lists each field with its type, also within embedded JSON. Commands and errors keep their text. */
function fieldsOf(value: unknown, path: string): string[] {
  if (value instanceof Uint8Array) {
    return fieldsOf(new TextDecoder().decode(value), `${path} bytes`);
  }
  if (typeof value === "string") {
    if (/\.(Command|Error)$/.test(path)) return [`${path} ${value}`];
    const document = parseDocument(value);
    if (document !== undefined) return fieldsOf(document, `${path} JSON`);
  }
  if (typeof value !== "object" || value === null) {
    return [`${path} ${typeof value}`];
  }
  const inner = Object.entries(value).flatMap(([key, item]) =>
    fieldsOf(item, Array.isArray(value) ? `${path}[]` : `${path}.${key}`)
  );
  return [path, ...inner];
}

/** Returns `undefined` unless the text is a JSON object or array. */
function parseDocument(text: string): unknown {
  try {
    return /^[[{]/.test(text) ? JSON.parse(text) : undefined;
  } catch {
    return undefined;
  }
}

if (import.meta.main) Deno.args.forEach(deleteRepeats);
