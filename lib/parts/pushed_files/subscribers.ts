/**
 * The plug-ins of this member that use pushed files, and what each of them says about the
 * version that it was given last.
 *
 * Several plug-ins can use one config. It is in use when all of them say so, and refused as
 * soon as one of them refuses it.
 */

import type { PushedSubscription } from "../plugins/plugin.ts";

/** What the plug-ins of a config make of one version. */
export type Use =
  | { readonly is: "unwanted" | "pending" | "used" }
  | { readonly is: "refused"; readonly problem: string };

interface Subscriber {
  readonly name: string;
  readonly listener: () => void;
  /** Absent until the plug-in has answered the last call of its listener. */
  outcome?:
    | { readonly sha256: string; readonly problem: string | undefined }
    | undefined;
}

export class Subscribers {
  readonly #all = new Set<Subscriber>();

  add(name: string, listener: () => void): PushedSubscription {
    const subscriber: Subscriber = { name, listener };
    this.#all.add(subscriber);
    return {
      report(sha256, problem) {
        subscriber.outcome = { sha256, problem };
      },
      close: () => void this.#all.delete(subscriber),
    };
  }

  /** Tells the plug-ins of a config to read it again. */
  wake(name: string): void {
    for (const subscriber of this.#of(name)) {
      // Also for the same content: the reason of a refusal may be gone.
      subscriber.outcome = undefined;
      subscriber.listener();
    }
  }

  has(name: string): boolean {
    return this.#of(name).length > 0;
  }

  /** If several plug-ins refuse the version, the first one to subscribe gives the reason. */
  useOf(name: string, sha256: string): Use {
    const outcomes = this.#of(name)
      .map(({ outcome }) => outcome?.sha256 === sha256 ? outcome : undefined);
    if (outcomes.length === 0) return { is: "unwanted" };
    for (const { problem } of outcomes.filter((each) => each !== undefined)) {
      if (problem !== undefined) return { is: "refused", problem };
    }
    return { is: outcomes.includes(undefined) ? "pending" : "used" };
  }

  #of(name: string): Subscriber[] {
    return [...this.#all].filter((each) => each.name === name);
  }
}
