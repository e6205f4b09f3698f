/**
 * Opens the files and folders that an agent works with, before it starts gossiping.
 *
 *     read tags, keys and tokens ──▶ take the ports ──▶ take the locks ──▶ open the rest
 *
 * Only the last step changes a file. So a start that fails because of its settings, or because
 * an agent runs already, leaves the files as they are.
 */

import type { RotationRecord } from "../serf/query/key_record.ts";
import { Journal } from "../parts/journal/journal.ts";
import type { Metrics } from "../kit/metrics.ts";
import type { SocketPair } from "../net/bind.ts";
import { wallMs } from "../net/clock.ts";
import type { SnapshotStore } from "../net/disk/snapshot_store.ts";
import { META_BYTES_MAX } from "../swim/config.ts";
import { encodeTags } from "../wire/serf_messages.ts";
import type { Keyring } from "../wire/keyring.ts";
import { AgentAccess } from "../access/access.ts";
import type { FileExchange } from "../parts/pushed_files/exchange.ts";
import type { AgentSettings, PlainSettings } from "./config/agent_settings.ts";
import { engineProblems } from "./config/engine_config.ts";
import { OwnDrain } from "./tags/own_drain.ts";
import { openTags } from "./tags/own_tags.ts";
import { openPart } from "./config/parts.ts";
import type { OpenParts } from "./open_parts.ts";
import { openKeyring, readKeyRecord } from "../parts/keys/keyring.ts";
import type { AgentLog } from "../log/log.ts";
import { FileLocks } from "./file_locks.ts";
import { takePorts } from "./take_ports.ts";

/**
 * What others have changed through this agent, and what its views show. Only the beginning
 * of a line says who wrote it: names of members and events can have the same words.
 */
const TOLD = /^\S+ \S+ \[\w+\] agent(?:\.(access))?: ((?:token=|View of ).*)$/;

export interface AgentFiles {
  /** Those of gossip, which are bound before any file is written. */
  readonly sockets: SocketPair;
  readonly locks: FileLocks;
  /** Those of the user, with an operator's drain from the last run. */
  readonly tags: ReadonlyMap<string, string>;
  /** What rollouts add to them at the start. */
  readonly rolloutTags: ReadonlyMap<string, string>;
  readonly drain: OwnDrain;
  readonly journal: Journal;
  readonly keyRecord: RotationRecord | undefined;
  readonly access: AgentAccess;
  readonly metrics: Metrics;
  readonly keyring: Keyring | undefined;
  readonly snapshot: SnapshotStore | undefined;
  /** Absent unless the agent takes payloads that are too large for gossip. */
  readonly exchange: FileExchange | undefined;
}

/**
 * @param ends closes the parts if the start fails
 * @throws {AgentStartError}
 */
export async function openFiles(
  settings: AgentSettings,
  log: AgentLog,
  metrics: Metrics,
  ends: AsyncDisposableStack,
  open: OpenParts,
): Promise<AgentFiles> {
  const { keyringFile, snapshotPath } = settings;
  const warn = (text: string) => log.log("WARN", `agent: ${text}`);
  const configured = await openTags(settings, log);
  const keyring = await openKeyring(settings, log);
  const access = await AgentAccess.open(settings, log, metrics);
  ends.defer(() => access.close());
  refuseEngineProblems({ ...settings, tags: configured });
  const locks = ends.use(new FileLocks(settings, warn));
  const sockets = await takePorts(settings, locks, ends);
  await locks.takeAll();
  const exchange = await open.open(
    "bodiesDir",
    settings,
    ends,
    ({ FileExchange }) =>
      FileExchange.open({ settings, keyring, metrics, warn }),
  );
  const keyRecord = keyringFile === ""
    ? undefined
    : await readKeyRecord(keyringFile, warn);
  const snapshot = snapshotPath === "" ? undefined : await openPart(
    "snapshotPath",
    settings,
    ({ SnapshotStore }) => SnapshotStore.open(snapshotPath, settings),
  );
  ends.defer(() => snapshot?.close());
  // A drain is kept neither in nor beside the tags file of another agent.
  const ownsTags = settings.tagsFile !== "" &&
    await locks.claim(settings.tagsFile) === undefined;
  const tagsFile = ownsTags ? settings.tagsFile : "";
  const drain = await OwnDrain.open({ snapshotPath, tagsFile }, log);
  ends.defer(() => drain.close());
  const fits = (tags: ReadonlyMap<string, string>) =>
    encodeTags(
      new Map([...tags, ...exchange?.tags ?? []]),
      settings.protocolVersion,
    ).length <= META_BYTES_MAX;
  const tags = await drain.restore(configured, tagsFile, fits);
  const rolloutTags = drain.rolloutTags(
    tags,
    (more) => fits(new Map([...tags, ...more])),
  );
  refuseEngineProblems({ ...settings, tags });
  // Last, because it records that the agent has started.
  const journal = await openJournal(settings, log);
  ends.defer(() => journal.close());
  return {
    sockets,
    locks,
    access,
    drain,
    rolloutTags,
    exchange,
    journal,
    keyring,
    keyRecord,
    metrics,
    snapshot,
    tags,
  };
}

function refuseEngineProblems(settings: AgentSettings): void {
  const [problem] = engineProblems(settings);
  if (problem !== undefined) throw problem;
}

/** @throws {AgentStartError} if the folder of the event log cannot be used */
export async function openJournal(
  settings: PlainSettings,
  log: AgentLog,
): Promise<Journal> {
  const { eventLog: folder, eventLogMib } = settings;
  const disk = folder === "" ? undefined : await openPart(
    "eventLog",
    settings,
    ({ JournalDisk }) =>
      JournalDisk.open({
        folder,
        bytesMax: eventLogMib * 1_048_576,
        log: (level, text) => log.log(level, `agent.events: ${text}`),
      }),
  );
  const journal = new Journal({ now: wallMs, disk });
  journal.addNote({ type: "start" });
  log.subscribe("INFO", (line) => {
    const [, source, text] = TOLD.exec(line) ?? [];
    if (text === undefined) return;
    journal.addNote({ type: source === "access" ? "change" : "view", text });
  });
  return journal;
}
