/**
 * Tracks the plug-ins of this member that use configs, and what each of them has reported about the
 * version that it got last.
 *
 * Several plug-ins can use one config. A version is in use when all of them use it, and refused as
 * soon as one of them refuses it. A plug-in whose `where` does not select this member does not count.
 */

import type { PushedProblem, PushedSubscription } from "../plugins/plugin.ts";

/** The combined outcome of a version. `unwanted` means that no plug-in uses the config. */
export type ConfigUse =
  | { readonly is: "unwanted" | "pending" }
  | { readonly is: "used"; readonly notes?: { readonly warning: string } }
  | { readonly is: "refused"; readonly problem: PushedProblem };

interface Subscriber {
  readonly name: string;
  readonly listener: () => void;
  readonly isActive: () => boolean;
  readonly fileDigest: (() => Promise<string | undefined>) | undefined;
  /** Undefined until the plug-in has reported, and again after each `wake`. */
  outcome?:
    | {
      readonly sha256: string | undefined;
      readonly problem: PushedProblem | undefined;
      readonly hasGoodFile: boolean;
      readonly warning: string | undefined;
    }
    | undefined;
}

export class Subscribers {
  readonly #all = new Set<Subscriber>();

  /** @param onReport is called after each report about a config */
  constructor(private readonly onReport: (name: string) => void) {}

  add(
    name: string,
    listener: () => void,
    isActive: () => boolean = () => true,
    fileDigest?: Subscriber["fileDigest"],
  ): PushedSubscription {
    const subscriber: Subscriber = { name, listener, isActive, fileDigest };
    this.#all.add(subscriber);
    return {
      report: (sha256, problem, hasGoodFile = false, warning) => {
        subscriber.outcome = { sha256, problem, hasGoodFile, warning };
        this.onReport(name);
      },
      close: () => void this.#all.delete(subscriber),
    };
  }

  /** Tells the plug-ins of a config to read it again. */
  wake(name: string): void {
    for (const subscriber of this.#all) {
      if (subscriber.name !== name) continue;
      // Even the same content needs a new report, because the cause of a refusal may be gone.
      subscriber.outcome = undefined;
      subscriber.listener();
    }
  }

  has(name: string): boolean {
    return this.#of(name).length > 0;
  }

  /** A file that is known to have refused content has no digest. */
  fileDigests(name: string): Promise<(string | undefined)[]> {
    return Promise.all(
      this.#of(name).map(({ outcome, fileDigest }) =>
        outcome?.hasGoodFile === false ? undefined : fileDigest?.()
      ),
    );
  }

  /** Whether all plug-ins of a config report that their files have their last good content. */
  haveGoodFiles(name: string): boolean {
    return this.#of(name).every(({ outcome }) => outcome?.hasGoodFile);
  }

  /**
   * Combines the reports. If several plug-ins refuse, the earliest subscriber gives the reason.
   *
   * @param sha256 `undefined` for the reports about having no version
   */
  useOf(name: string, sha256: string | undefined): ConfigUse {
    const outcomes = this.#of(name)
      .map(({ outcome }) => outcome?.sha256 === sha256 ? outcome : undefined);
    if (outcomes.length === 0) return { is: "unwanted" };
    for (const { problem } of outcomes.filter((each) => each !== undefined)) {
      if (problem !== undefined) return { is: "refused", problem };
    }
    if (outcomes.includes(undefined)) return { is: "pending" };
    const warning = outcomes.find((each) => each?.warning)?.warning;
    return { is: "used", ...warning && { notes: { warning } } };
  }

  #of(name: string): Subscriber[] {
    return [...this.#all].filter((each) =>
      each.name === name && each.isActive()
    );
  }
}
