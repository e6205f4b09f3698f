/**
 * The rollouts that this member need not catch up with (`catch_up.ts`), in `SNAPSHOT.rollouts`.
 *
 * A deploy that succeeds settles its own rollout, and the older recorded rollouts of that name. So
 * a canary never returns to the recorded release. Members without `catch_up` keep this file too, so
 * that adding the setting repeats no deploy.
 */

import { replaceFile } from "../../disk/atomic_file.ts";
import { FORMAT_FIELDS, readReplicated } from "../../disk/stored_format.ts";
import { forgetOldest } from "../../kit/bounded_map.ts";
import { utf8Bytes } from "../../kit/bytes.ts";
import {
  decodeJson,
  list,
  openObject,
  optional,
  text,
  type ValueOf,
} from "../../kit/schema.ts";
import { systemErrorText } from "../../system/system_error.ts";
import { RECORDED_MAX } from "./recorded_rollouts.ts";

const SUFFIX = ".rollouts";
/** The maximum number of names. Beyond this, the one that was deployed longest ago is forgotten. */
const NAMES_MAX = 256;
/** The maximum number of rollouts of a name. The spare ones may be recorded only later. */
const SETTLED_MAX = RECORDED_MAX + 16;

const NAME = openObject({
  name: text("Of the rollouts"),
  settled: list(text("Id"), "The oldest first"),
  tried: optional(
    text("The id of a catch-up that has begun, and has not succeeded"),
  ),
});
const FILE = openObject({
  node: text("The member that has written it"),
  rollouts: list(NAME, "By the time of their last deploy"),
});

export class SettledRollouts {
  readonly #names = new Map<string, ValueOf<typeof NAME>>();
  /** It is empty without a snapshot, or if the file must not be overwritten. */
  #path: string;
  /** Resolves when the file has been read, and all writes so far are over. It never rejects. */
  #idle: Promise<void>;

  /** @param node the name of this member; the file of another member is ignored */
  constructor(
    snapshotPath: string,
    private readonly node: string,
    private readonly warn: (text: string) => void,
  ) {
    this.#path = snapshotPath && snapshotPath + SUFFIX;
    this.#idle = this.#load().catch((error) => {
      warn(`Cannot read ${this.#path}: ${systemErrorText(error)}`);
      this.#path = "";
    });
  }

  /** `has` and `hasTried` are valid once this has resolved. */
  get idle(): Promise<void> {
    return this.#idle;
  }

  has(name: string, id: string): boolean {
    return this.#names.get(name)?.settled.includes(id) ?? false;
  }

  hasTried(name: string, id: string): boolean {
    return this.#names.get(name)?.tried === id;
  }

  /** Resolves when the rollouts are stored, or a warning says why they are not. */
  settle(name: string, ids: readonly string[]): Promise<void> {
    return this.#change(name, (earlier) => ({
      name,
      settled: [...earlier.filter((id) => !ids.includes(id)), ...new Set(ids)]
        .slice(-SETTLED_MAX),
    }));
  }

  /** Stores that a catch-up begins, so that a restart does not repeat it after a failure. */
  noteTry(name: string, id: string): Promise<void> {
    return this.#change(name, (settled) => ({ name, settled, tried: id }));
  }

  async #load(): Promise<void> {
    if (this.#path === "") return;
    const file = await readReplicated(
      this.#path,
      (text) => decodeJson(FILE, utf8Bytes(text)),
      this.warn,
      { consequence: "With catch_up, the last deploy runs again" },
    );
    if (file?.node !== this.node) return;
    for (const each of file.rollouts) this.#names.set(each.name, each);
  }

  #change(
    name: string,
    next: (settled: readonly string[]) => ValueOf<typeof NAME>,
  ): Promise<void> {
    return this.#idle = this.#idle.then(async () => {
      const entry = next(this.#names.get(name)?.settled ?? []);
      this.#names.delete(name);
      this.#names.set(name, entry);
      forgetOldest(this.#names, NAMES_MAX);
      if (this.#path === "") return;
      const rollouts = [...this.#names.values()];
      const file = { node: this.node, rollouts, ...FORMAT_FIELDS };
      await replaceFile(this.#path, utf8Bytes(`${JSON.stringify(file)}\n`), {
        mode: 0o600,
      });
    }).catch((error) =>
      this.warn(`Cannot write ${this.#path}: ${systemErrorText(error)}`)
    );
  }
}
