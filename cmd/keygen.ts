/** `serf keygen`: makes a new key, and prints it or writes it into a new keyring file. */

import type { Command } from "./cli/command.ts";
import { beforeSeparator } from "../lib/kit/shell_words.ts";
import { textFlag } from "./cli/flags.ts";
import {
  meantFlag,
  splitFlagRemedy,
  splitFlagText,
  variableAdvice,
} from "./cli/pasted.ts";
import { fail, formatFlag, formatOf, print, valueOf } from "./cli/format.ts";

/** The key size of AES-256. Agents also accept keys of 16 and 24 bytes. */
const KEY_BYTES = 32;

const FLAGS = {
  "keyring-file": textFlag(`keyring-file=PATH
    Writes the key into a new keyring file instead. Only
    the owner of its directory can read it.`),
  "format": formatFlag(),
};

export const command: Command = {
  help: () => ({
    help: `keygen
      Makes a new random key for the encryption of the traffic between
      agents and prints it in base64, as agents expect it.
      $ serf keygen`,
    flags: FLAGS,
  }),

  async run(args, terminal) {
    const format = formatOf(args);
    if (format === "json") terminal.expectJson();
    const flags = beforeSeparator(args);
    const remedy = flags.map((arg, i) =>
      meantFlag(arg) === "keyring-file" && splitFlagRemedy(arg, args[i + 1])
    ).find(Boolean);
    if (remedy && Deno.build.os === "windows") {
      return fail(format, splitFlagText("keyring-file"), terminal, [remedy]);
    }
    for (const line of variableAdvice(flags, Deno.build.os)) terminal.err(line);
    const bytes = crypto.getRandomValues(new Uint8Array(KEY_BYTES));
    const key = bytes.toBase64();
    const file = valueOf("keyring-file", args);
    const others = args.filter((arg) =>
      arg !== format && arg !== file &&
      !Object.hasOwn(FLAGS, meantFlag(arg) ?? "")
    );
    // HashiCorp's command ignores all arguments, so unknown ones only get a
    // warning.
    if (others.length > 0) {
      terminal.err("This command ignores all but -keyring-file and -format.\n");
      if (remedy) terminal.err(`${remedy}.\n`);
    }
    if (file === undefined) {
      return print(format, terminal, { text: `${key}\n`, json: { key } });
    }
    const { createKeyringFile } = await import(
      "../lib/access/keyring_file.ts"
    );
    try {
      await createKeyringFile(file, [bytes]);
    } catch (error) {
      return fail(format, `Error: ${(error as Error).message}`, terminal);
    }
    return print(format, terminal, {
      text: `Wrote a new key to ${file}\n`,
      json: { file },
    });
  },
};
