/**
 * What a test must know to follow the pages, beyond what it reads in them: what a reader
 * has done before, what the page tells in prose, and why a command cannot run here.
 *
 * A command without a note runs as it is, and must succeed. So a new one in a page needs
 * a note only if it cannot. The notes are in the files beside this one, by subject.
 */

import type { ProgramName } from "../../tools/programs.ts";

export interface Page {
  readonly needs?: readonly ProgramName[];
  /** Whether the reader has the files of a release. */
  readonly needsRelease?: boolean;
  /**
   * The host names of machines that have booted with systemd, see `tools/debian_cluster.ts`. Each
   * has our package in the reader's directory. The page says which commands run on which.
   */
  readonly machines?: readonly string[];
  /**
   * Whether the reader is an ordinary user of those machines, whose home directory has only the
   * executable. Otherwise the reader is root.
   */
  readonly isOrdinaryUser?: boolean;
  /** Whether those machines are the cluster of `docs/start.md`. */
  readonly continuesStart?: boolean;
  /**
   * A guide that the reader has followed on them, after `docs/start.md`. To save time, that guide
   * then has no machines of its own. It may continue another guide in turn. Its `after` runs
   * last, because it may break things.
   */
  readonly continuesGuide?: string;
  /** Whether the page removes the agents, so that the `after` of that guide cannot run. */
  readonly endsCluster?: boolean;
  /** Whether those machines have Debian's package of HashiCorp's Serf. */
  readonly hasDebiansSerf?: boolean;
  /** What the reader has done before, as commands; on each of the `machines`. */
  readonly before?: string;
  /** By the beginning of a block or a command. */
  readonly notes?: Readonly<Record<string, Note>>;
  /** What must work at the end; on each of the `machines`. Several steps run one after another. */
  readonly after?: string | readonly string[];
}

export interface Note {
  /** Why it does not run. */
  readonly skipped?: string;
  /** The machine for this block and the following ones, if the page names none. */
  readonly on?: string;
  /** Files that the reader then copies to the page's other machines. */
  readonly copied?: readonly string[];
  /** What is done directly before. */
  readonly first?: string;
  /** What is done directly afterwards. */
  readonly last?: string;
  /** Flags of the agent that the page names in prose, or in its settings. */
  readonly more?: string;
  /** What a reader writes in the place of words. */
  readonly fill?: Readonly<Record<string, string>>;
  /** The file into which the page puts a text. */
  readonly file?: string;
  /** It runs in a terminal of its own, and says this. */
  readonly stays?: RegExp;
}

/** What `docs/reference/install.md` does. */
export const INSTALLED = `
  useradd --system --home-dir /var/lib/serf --shell /usr/sbin/nologin serf
  install -d -o serf -g serf -m 711 /var/lib/serf
  install -D -m 644 serf/packaging/config/service.json /etc/serf/00-service.json`;

// Reasons to skip a command.
export const SIMULATED = "test/cmd/operations_test.ts makes these faults";
export const SYSTEMD = "needs systemd as process 1";
