/**
 * The error messages for invalid input, all in one file: `messages.txt`.
 *
 * Read it from top to bottom after a change: would somebody who has never seen this program
 * know what to do? Lines with `|` are the content of FILE, in which `<E9>` is a byte. To
 * record the present messages:
 *
 *     deno test -A test/cmd/messages_test.ts -- --update
 */

import assert from "node:assert/strict";
import { concatBytes, utf8Bytes } from "../../lib/kit/bytes.ts";
import {
  commandsOf,
  parseTranscript,
  renderTranscript,
} from "../tools/transcript.ts";
import { serf } from "../tools/command.ts";
import { FakeTerminal } from "../tools/fake_terminal.ts";
import { tempFolder } from "../tools/folder.ts";

const RECORD = new URL("messages.txt", import.meta.url);
const CERTIFICATES = new URL("../access/certificates/", import.meta.url);

/** A person's terminal, with both streams in the order in which they were written. */
class PersonsTerminal extends FakeTerminal {
  override isTerminal = true;

  protected override errRaw(text: string): void {
    this.control(text);
  }
}

/** @param lines the content of FILE, then a command line with variables before it */
async function seenAfter(lines: readonly string[]): Promise<string[]> {
  using folder = tempFolder();
  const content = lines.filter((line) => line.startsWith("|"))
    .map((line) => `${line.slice(2)}\n`).join("");
  const [file, certificates] = [folder.at("FILE"), folder.at("CERTIFICATES")];
  Deno.writeFileSync(file, bytesOf(content), { mode: 0o600 });
  for (const { name } of Deno.readDirSync(CERTIFICATES)) {
    const text = Deno.readTextFileSync(new URL(name, CERTIFICATES));
    Deno.chmodSync(folder.write(`CERTIFICATES/${name}`, text), 0o600);
  }
  const words = lines.at(-1)?.match(/('[^']*'|[^\s'])+/g) ?? [];
  const typed = words.map((word) =>
    word.replaceAll("'", "").replace("FILE", file)
      .replaceAll("CERTIFICATES", certificates)
  );
  const start = typed.indexOf("serf");
  const variables = typed.slice(0, start)
    .map((each) => /^(.*?)=(.*)$/.exec(each)?.slice(1) ?? []);
  const terminal = new PersonsTerminal(Object.fromEntries(variables));
  const { stdout } = await serf(typed.slice(start + 1), { terminal });
  return stdout.replaceAll(file, "FILE").replaceAll(
    certificates,
    "CERTIFICATES",
  )
    .replace(/^==> Settings .*\n( .*\n)*==> Security\n( .*\n)*/m, "")
    .split("\n").filter((line) => line !== "");
}

function bytesOf(text: string): Uint8Array {
  return concatBytes(
    text.split(/<([0-9A-F]{2})>/).map((part, i) =>
      i % 2 === 0 ? utf8Bytes(part) : Uint8Array.fromHex(part)
    ),
  );
}

Deno.test("each invalid input has the message that messages.txt shows", async () => {
  const written = await Deno.readTextFile(RECORD);
  const blocks = parseTranscript(written);
  const seen: typeof blocks = [];
  for (const block of blocks) {
    const lines = commandsOf(block);
    const output = lines.length === 0 ? [] : await seenAfter(lines);
    seen.push({ ...block, output });
  }
  const now = renderTranscript(seen);
  if (Deno.args.includes("--update")) await Deno.writeTextFile(RECORD, now);
  else assert.equal(now, written);
});
