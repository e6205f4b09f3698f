/**
 * A planned restart: the agent exits without a leave, and its successor continues as the same member.
 *
 *     SIGSTKFLT ──▶ close the watch connections ──▶ answer crash checks ──▶ write the note ──▶ exit 0
 *         └── the settings now describe another member ──▶ leave
 *
 * No other member needs to know. Only a neighbour whose watch connection has just closed may declare
 * a crash, so afterwards the member can fail only by the suspicion timeout, about 5 s after the exit.
 *
 * The *note* has what the parts hand over, so that the successor starts with the same tags. It lies
 * in systemd's `RUNTIME_DIRECTORY`, which survives only a restart, so it needs no age.
 */

import { pause } from "../net/clock.ts";
import { pathIn } from "../net/disk/paths.ts";
import { fileErrorText } from "../net/system_error.ts";
import type { RestartNotes } from "../parts/part.ts";
import { PROFILES } from "../swim/config.ts";
import type { Agent } from "./agent.ts";
import type { AgentSettings } from "./config/agent_settings.ts";
import { liveSettings } from "./config/engine_config.ts";
import type { MergedSettings } from "./config/table.ts";

/** The neighbours get one probe interval for their crash checks, and this much more, ms. */
const CRASH_CHECK_SLACK_MS = 1_000;

interface Note {
  /** The name of the member, in case several agents share the directory. */
  readonly name: string;
  readonly parts: RestartNotes;
}

export class PlannedRestart {
  /** `undefined` unless systemd runs the agent. */
  readonly #notePath: string | undefined;
  readonly #note: Note | undefined;

  /**
   * Reads and deletes the note of the previous process. Call it before anything that can fail, so
   * that no later start finds the note.
   *
   * @param runtimeDirectory the value of `RUNTIME_DIRECTORY`, which may be a list
   */
  constructor(runtimeDirectory: string | undefined) {
    const [directory] = runtimeDirectory?.split(":") ?? [];
    const path = this.#notePath = directory
      ? pathIn(directory, "restart.json")
      : undefined;
    this.#note = path === undefined ? undefined : takeNote(path);
  }

  /** `undefined` if this start is no planned restart of that member. */
  notesOf(name: string): RestartNotes | undefined {
    return this.#note?.name === name ? this.#note.parts : undefined;
  }

  /**
   * Whether the successor will be the same member. With invalid settings it will not start. The
   * member then fails rather than leaves, so that lists may retain it and monitors report it.
   */
  async keepsIdentity(agent: Agent, started: AgentSettings): Promise<boolean> {
    const next = await agent.readSettings().catch(() => started);
    return identityOf(next) === identityOf(started);
  }

  /**
   * Does everything before the exit. It never rejects.
   *
   * @param settings those of the start, and those in effect
   * @param signal is aborted if the agent ends otherwise
   */
  async handOver(
    agent: Agent,
    { started, current }: { started: AgentSettings; current: MergedSettings },
    signal: AbortSignal,
  ): Promise<void> {
    const settings = { ...liveSettings(current), crashEvidence: false };
    agent.node.callEngine((engine, nowMs) =>
      engine.reconfigure(settings, nowMs)
    );
    const { probeIntervalMs } = PROFILES[started.profile];
    if (!await pause(probeIntervalMs + CRASH_CHECK_SLACK_MS, signal)) return;
    await agent.handlers.finishWithTimeout();
    const path = this.#notePath;
    if (path === undefined) return;
    const note: Note = { name: agent.name, parts: agent.parts.restartNotes };
    try {
      await Deno.writeTextFile(path, JSON.stringify(note), { mode: 0o600 });
    } catch (error) {
      const reason = fileErrorText("write", path, error);
      agent.log("WARN", `agent: The restart may be noticed: ${reason}`);
    }
  }
}

/** @returns `undefined` if there is no note, or it is damaged */
function takeNote(path: string): Note | undefined {
  try {
    const text = Deno.readTextFileSync(path);
    Deno.removeSync(path);
    const { name, parts } = JSON.parse(text);
    return parts instanceof Object ? { name, parts } : undefined;
  } catch {
    return undefined;
  }
}

function identityOf(
  { nodeName, bind, advertise, clusterName }: AgentSettings,
): string {
  return JSON.stringify([nodeName, bind, advertise, clusterName]);
}
