/**
 * Decides who can read a new file that has the content of another: a pushed file, or a template.
 *
 * As with `cp`, a private source gives a private file. The option `mode` overrides that. An existing
 * file keeps its permissions, because the program that reads it may depend on them. So a secret must
 * not go into a public file.
 */

import {
  omittable,
  type OptionSpec,
  textOption,
} from "../../../kit/options.ts";
import { PluginError } from "../plugin.ts";
import {
  GROUP_READ,
  isPublic,
  OTHERS_READ,
  PRIVATE_MODE,
  PUBLIC_MODE,
} from "./file_access.ts";

export const MODE: OptionSpec<string | undefined> = omittable(
  textOption(
    "Permissions of a new file, in octal digits; by default 0600 if its source is private, else 0644",
  ),
);

/** Permission bits as the option has them, such as "0644". */
export function octalMode(bits: number = PUBLIC_MODE): string {
  return bits.toString(8).padStart(4, "0");
}

export class NewFileMode {
  /** Has a warning if all users can read a file that is meant to be private. */
  warnings: readonly string[] = [];
  readonly #file: string;
  /** The bits of the option `mode`, if it is set. */
  readonly #given: number | undefined;
  #source: { readonly isPrivate: boolean } | undefined;

  /** @throws {SyntaxError} if `mode` is not in octal digits */
  constructor(
    { file, mode }: {
      readonly file: string;
      readonly mode: string | undefined;
    },
  ) {
    if (mode !== undefined && !/^0?[0-7]{3}$/.test(mode)) {
      throw new SyntaxError('"mode" must be octal digits, such as "0640"');
    }
    this.#file = file;
    this.#given = mode === undefined ? undefined : parseInt(mode, 8);
  }

  /** The permission bits of a new file. An unknown source counts as private. */
  get bits(): number {
    const isPrivate = this.#source?.isPrivate ?? true;
    return this.#given ?? (isPrivate ? PRIVATE_MODE : PUBLIC_MODE);
  }

  /**
   * Notes the source of the next content, and renews `warnings`.
   *
   * @param source `undefined` if there is none, so that at most a backup is written
   */
  async follow(
    source: { readonly isPrivate?: boolean } | undefined,
  ): Promise<void> {
    this.#source = source && { isPrivate: source.isPrivate ?? false };
    const [file, bits] = [this.#file, this.bits];
    const isKnown = source !== undefined || this.#given !== undefined;
    if (!isKnown || (bits & OTHERS_READ) !== 0 || !await isPublic(file, bits)) {
      this.warnings = [];
      return;
    }
    const steps = "only its program and the agent read it, with chown and " +
      "chmod. Then replace the secrets in it";
    this.warnings = [
      this.#given === undefined
        ? `All users can read ${file}, although its source is private, because an existing file ` +
          `keeps its mode. If it has no secrets, set "mode": "0644". Otherwise let ${steps}`
        : `All users can read ${file}, because "mode" applies only to a new file. Let ${steps}`,
    ];
  }

  /**
   * Call it after `follow`, if the source is a secret.
   *
   * @throws {PluginError} if all users can read the file
   */
  refuseExposure(): void {
    if (this.warnings.length === 0) return;
    this.warnings = [];
    throw new PluginError(
      `The pushed file is private, but all users can read ${this.#file}`,
      {
        // A staged push cuts a longer text.
        step: "Close it with chown and chmod, and replace exposed secrets. " +
          'Without secrets, set "mode": "0644"',
      },
    );
  }

  /**
   * Runs a command of the user that makes the other program read the file.
   *
   * @throws {PluginError} that of the command; it leads to `mode` if the default may be the cause
   */
  async explaining(command: () => Promise<void>): Promise<void> {
    try {
      await command();
    } catch (cause) {
      const isByDefault = this.#given === undefined && this.#source?.isPrivate;
      if (!(cause instanceof PluginError) || !isByDefault) throw cause;
      if (!await isOnlyForAgent(this.#file)) throw cause;
      throw new PluginError(
        `${cause.message}. Only the agent's user can read the file, because its source is ` +
          'private. For a program of another user, set "mode": "0640", and move "file" into a ' +
          "directory with that program's group: 'install -d -o serf -g GROUP -m 2750 DIRECTORY'. " +
          '"mode" applies only to a new file',
        { cause, failure: cause.failure },
      );
    }
  }
}

/** Root lets the agent read a private file through the agent's group. */
async function isOnlyForAgent(path: string): Promise<boolean> {
  if (Deno.build.os === "windows") return false;
  const info = await Deno.stat(path).catch(() => undefined);
  if (info === undefined) return false;
  const mode = info.mode ?? 0;
  return (mode & OTHERS_READ) === 0 &&
    (info.uid === Deno.uid() || info.uid === 0) &&
    ((mode & GROUP_READ) === 0 || info.gid === Deno.gid());
}
