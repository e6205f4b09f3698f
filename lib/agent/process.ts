/**
 * The process of an agent, from its settings to its exit code.
 *
 *     settings ──▶ log, metrics, signals ──▶ agent ──▶ discovery ──▶ control port
 *                                                                        │
 *     exit code ◀── everything closed in reverse ◀── a signal or a leave ◀┘
 *
 * Not for: flags and help (`cmd/agent.ts`), and the agent itself (`agent.ts`).
 *
 * Source: serf `command.go` (Run).
 */

import { errorDetails } from "../kit/error_details.ts";
import { shownMetricName } from "../access/command_line.ts";
import { expectChildren } from "../platform/children.ts";
import { raiseOpenFilesLimit } from "../platform/open_files.ts";
import { pause, wallMs } from "../net/clock.ts";
import { CONNECTIONS } from "../net/connection_budget.ts";
import { Metrics } from "../kit/metrics.ts";
import { portRows } from "../access/open_ports.ts";
import type { RpcReloadReport } from "../control/protocol.ts";
import { ALL_RIGHTS } from "../access/rights.ts";
import { Agent } from "./agent.ts";
import { AgentProcess } from "./agent_process.ts";
import { prepareReload } from "./reloaded_agent.ts";
import { ConfigError, SettingError } from "../net/start_error.ts";
import type { AgentSettings } from "./config/agent_settings.ts";
import { type MemoryFreer, openMemoryFreer } from "./free_memory.ts";
import {
  readLogLevel,
  type SettingsSources,
  warningsOf,
} from "./config/settings.ts";
import { explainError } from "./config/layers.ts";
import type { MergedSettings } from "./config/table.ts";
import { type AgentConsole, startUpFacts } from "./console.ts";
import { OpenParts } from "./open_parts.ts";
import { InitProcess } from "./init_process.ts";
import { Joining } from "./joining.ts";
import { AgentLog } from "../log/log.ts";
import { OwnDescriptors } from "./own_descriptors.ts";
import { Reloader } from "./reload.ts";
import { openPortsOf } from "./security.ts";
import type { ServiceNotifier } from "./service_notify.ts";
import {
  awaitEnd,
  ignoreReloads,
  ignoreSignals,
  onDumpSignal,
  ProcessSignals,
} from "./signals.ts";
import { metricsText } from "../parts/telemetry/metrics_text.ts";
import { Telemetry } from "../parts/telemetry/telemetry.ts";
import { reportError } from "../platform/mod.ts";
import { onUncaught } from "../platform/uncaught.ts";
import { doubtsAbout } from "./doubts.ts";

/** If it is `true`, the runtime has an exporter, unless `deno compile` has built it. */
const OTEL_VARIABLE = "OTEL_DENO";
/** Where the exporter is. */
const OTEL_REGISTRY = Symbol.for("opentelemetry.js.api.1");

export interface ProcessOptions {
  readonly sources: SettingsSources;
  readonly console: AgentConsole;
  /** Warnings about the process itself, for the log. */
  readonly warnings: readonly string[];
  env(name: string): string | undefined;
  /** Called when output must no longer block the process. */
  queueOutput(log: AgentLog, metrics: Metrics): void;
  /** Called when all files and ports that the start needs are open. */
  dropPermissions(settings: AgentSettings, isInit: boolean): void;
}

/** For gossip, and for commands. */
const PLAIN_PORTS = 2;
/** Time before an agent tries again to get its name, ms. */
const NAME_PAUSE_MS = 30_000;

/** How an agent has ended: for good, or to start again under a name. */
type End = number | { readonly nodeName: string; readonly pauseMs: number };

/**
 * What belongs to the process and not to one agent. It is opened once: the first agent
 * drops the permissions that this takes.
 */
interface ProcessDuties {
  init?: InitProcess | undefined;
  service?: ServiceNotifier | undefined;
  descriptors?: OwnDescriptors | undefined;
  /** The limit of open files; `Infinity` if it is not known. */
  readonly openFilesMax: number;
  memory?: MemoryFreer | undefined;
  /** Set once an agent follows another one. */
  ignoredReloads?: Disposable;
}

/** @returns the exit code */
export async function runProcess(options: ProcessOptions): Promise<number> {
  const { sources, console } = options;
  const openFilesMax = raiseOpenFilesLimit() ?? Infinity;
  CONNECTIONS.setLimit(openFilesMax);
  const duties: ProcessDuties = { openFilesMax };
  try {
    let end = await run(options, duties);
    while (typeof end !== "number") {
      const { nodeName, pauseMs } = end;
      await pause(pauseMs);
      end = await run(options, duties, nodeName);
    }
    return end;
  } catch (error) {
    if (!(error instanceof SettingError)) throw error;
    console.open(sources.isJson);
    console.complain(explainError(error, sources.layers));
    return 1;
  } finally {
    await duties.init?.endOthers();
    duties.service?.[Symbol.dispose]();
    duties.descriptors?.close();
    await duties.memory?.close();
    duties.ignoredReloads?.[Symbol.dispose]();
  }
}

function warnOfFewFiles(openFilesMax: number, log: AgentLog): void {
  const { wantedLimit } = CONNECTIONS;
  if (openFilesMax >= wantedLimit) return;
  log.log(
    "WARN",
    `agent: The limit of open files is ${openFilesMax}, so the ports take fewer ` +
      `connections than usual. Raise it to ${wantedLimit} or more (LimitNOFILE, ulimit -n)`,
  );
}

/** Runs one agent. @param nodeName instead of the one in the settings */
async function run(
  options: ProcessOptions,
  duties: ProcessDuties,
  nodeName?: string,
): Promise<End> {
  const { sources, console } = options;
  // A SIGHUP from now on may be about a change that this start does not read. It waits until
  // the agent is up.
  using signals = new ProcessSignals(["hangup"]);
  const merged = await sources.merge();
  console.open(merged.logJson);
  for (const warning of warningsOf(sources.layers)) console.warn(warning);
  await using ends = new AsyncDisposableStack();
  const parts = new OpenParts();
  const watch = await openWatch(options, merged, ends, parts);
  const { log, metrics, telemetry } = watch;
  ends.use(onUncaught((error) => {
    log.open();
    log.log(
      "ERR",
      `agent: Ending after an unexpected error: ${errorDetails(error)}`,
    );
  }));
  const configured = await sources.resolve(merged);
  const settings = { ...configured, ...(nodeName && { nodeName }) };
  if (OTEL_REGISTRY in globalThis) {
    const { exportMetrics } = await import("../parts/telemetry/otel.ts");
    ends.defer(exportMetrics(metrics, settings.nodeName));
  }
  const service = duties.service ??= await openService(options, log);
  ends.use(ignoreSignals());
  ends.use(
    onDumpSignal(() => console.writeError(metricsText(telemetry.report()))),
  );
  if (Deno.pid === 1) duties.init ??= InitProcess.start(log);
  console.say("Starting Serf agent...");
  const doubts = await logWarnings(merged, sources, log);
  // Before any peer can reach us.
  duties.descriptors ??= OwnDescriptors.open();
  const hooks = new AgentProcess(duties.descriptors, sources.given.paths);
  const memory = duties.memory ??= openMemoryFreer();
  hooks.freeMemory = () => memory?.free();
  hooks.doubts = doubts;
  hooks.recentMetrics = (rights = ALL_RIGHTS) =>
    telemetry.report((name) => shownMetricName(name, rights));
  const agent = await Agent.start(settings, log, metrics, hooks, parts);
  ends.defer(() => agent.shutdown());
  let isLast = true;
  ends.defer(() => isLast ? service?.stopping() : service?.awaitNext());
  const rpcAt = await agent.serveRpc();
  const open = await parts.openAll(agent, settings, ends);
  await logPorts(merged, sources, log);
  warnOfFewFiles(duties.openFilesMax, log);
  options.dropPermissions(settings, duties.init !== undefined);
  console.say("Starting Serf agent RPC...");
  const ports = open.flatMap(({ fact = [] }) => fact);
  console.introduce(startUpFacts(settings, agent.bound, rpcAt, ports));
  const end = new AbortController();
  ends.defer(() => end.abort());
  // Released before anything is closed, so that a further signal ends a shutdown that hangs.
  ends.use(signals);
  /** What follows this agent after the cluster has given its name to another member. */
  const afterLoss = (
    { onConflict }: Pick<AgentSettings, "onConflict">,
  ): End => {
    if (onConflict === "stop") return 1;
    isLast = false;
    duties.ignoredReloads ??= ignoreReloads();
    const digits = crypto.getRandomValues(new Uint8Array(2)).toHex();
    const [nodeName, pauseMs] = onConflict === "rename"
      ? [`${configured.nodeName}-${digits}`, 0]
      : [configured.nodeName, NAME_PAUSE_MS];
    console.say(
      `The cluster has given our name to another member. Starting again as ${nodeName}`,
    );
    return { nodeName, pauseMs };
  };
  const joining = new Joining(agent, settings, end.signal);
  hooks.reportSeeds = () => joining.report();
  if (!await joining.atStart(console)) {
    await agent.shutdown();
    // The vote about the name can be over before all seeds have answered.
    return await agent.down === "nameLost" ? afterLoss(settings) : 1;
  }
  const reloader = new Reloader(merged, {
    async prepareReload(next) {
      const apply = await prepareReload(agent, next);
      return () => {
        log.setLevel(readLogLevel(next.logLevel));
        log.isJson = next.logJson;
        console.open(next.logJson);
        telemetry.sendTo(next);
        joining.follow(next);
        return apply();
      };
    },
    setTags: (tags) => agent.tags.reload(tags),
    say: (message) => console.say(message),
  }, parts);
  hooks.reload = async () => {
    const report = await reload(reloader, sources, log, service);
    hooks.doubts = report.warnings ?? [];
    return report;
  };
  let { keyringFile, encryptKey } = merged;
  hooks.readSettings = async () => {
    const next = await sources.merge({ isReload: true });
    ({ keyringFile, encryptKey } = next);
    return await sources.resolve(next);
  };
  hooks.onKeys = () => {
    reloader.current = { ...reloader.current, keyringFile, encryptKey };
  };
  await agent.plugins.replace(settings.plugins);
  // Before the text that tells people, and scripts, that the agent is up.
  signals.add(["interrupt", "terminated"]);
  console.announceLog();
  log.open();
  if (settings.eventHandlers.length > 0) ends.use(expectChildren());
  service?.ready(() => agent.overdueMs);
  let hasLostName = false;
  agent.down.then((reason) => hasLostName = reason === "nameLost").catch(
    reportError,
  );
  const code = await awaitEnd(agent, signals, {
    say: (message) => console.say(message),
    leavesOn: (signal) =>
      signal === "interrupt"
        ? !reloader.current.skipLeaveOnInterrupt
        : reloader.current.leaveOnTerminate,
    reload: async () => {
      try {
        await hooks.reload();
      } catch (error) {
        // The reloader has printed it.
        if (error instanceof ConfigError) return;
        log.log("ERR", `agent: Failed to reload: ${errorDetails(error)}`);
      }
    },
    gaveUp: joining.keep(),
  });
  return hasLostName ? afterLoss(reloader.current) : code;
}

/** Reads the settings again, and tells systemd and the log what has come of it. */
async function reload(
  reloader: Reloader,
  sources: SettingsSources,
  log: AgentLog,
  service: ServiceNotifier | undefined,
): Promise<RpcReloadReport> {
  service?.reloading();
  let trouble = "";
  try {
    const report = await reloader.reload((prepare) =>
      sources.mergeAgain(prepare)
    );
    trouble = report.problems.join(". ");
    await logPorts(reloader.current, sources, log);
    const warnings = await logWarnings(reloader.current, sources, log);
    return { ...report, warnings };
  } catch (error) {
    trouble = (error as Error).message;
    throw error;
  } finally {
    service?.reloaded(trouble);
  }
}

/** Opens the log and the metrics, and what gets copies of them. */
async function openWatch(
  { console, env, queueOutput, warnings }: ProcessOptions,
  settings: MergedSettings,
  ends: AsyncDisposableStack,
  parts: OpenParts,
) {
  const log = new AgentLog({
    level: readLogLevel(settings.logLevel),
    isJson: settings.logJson,
    write: (text) => console.write(text),
    now: wallMs,
  });
  const metrics = new Metrics();
  queueOutput(log, metrics);
  await parts.open(
    "enableSyslog",
    settings,
    ends,
    ({ copyToSyslog }, { syslogFacility }) =>
      copyToSyslog(log, metrics, syslogFacility),
  );
  for (const warning of warnings) log.log("WARN", `agent: ${warning}`);
  const telemetry = ends.use(
    new Telemetry({
      metrics,
      statsdAddr: settings.statsdAddr,
      statsiteAddr: settings.statsiteAddr,
      hostname: () => Deno.hostname(),
      log: (level, text) => log.log(level, text),
    }),
  );
  if (!(OTEL_REGISTRY in globalThis) && env(OTEL_VARIABLE) === "true") {
    const why = "the runtime of this executable cannot export metrics";
    log.log("WARN", `agent: ${OTEL_VARIABLE} has no effect: ${why}`);
  }
  return { log, metrics, telemetry };
}

/**
 * Logs every open port, and who may use it. An agent that has only those of the original says
 * no more than the original.
 */
async function logPorts(
  merged: MergedSettings,
  { layers }: SettingsSources,
  log: AgentLog,
): Promise<void> {
  const ports = await openPortsOf({ merged, layers });
  if (ports.length <= PLAIN_PORTS) return;
  for (const [port, users] of portRows(ports, merged.advertise)) {
    log.log("INFO", `agent: Open ${port}: ${users}`);
  }
}

/** Logs the warnings that `serf agent -check` has, and returns them. */
async function logWarnings(
  merged: MergedSettings,
  { layers }: SettingsSources,
  log: AgentLog,
): Promise<readonly string[]> {
  const all = await doubtsAbout(merged, layers);
  for (const warning of all) log.log("WARN", `agent: ${warning}`);
  return all;
}

/** Connects to systemd, if it has started the agent and wants notifications. */
async function openService(
  { env }: ProcessOptions,
  log: AgentLog,
): Promise<ServiceNotifier | undefined> {
  if (!env("NOTIFY_SOCKET")) return undefined;
  const { ServiceNotifier } = await import("./service_notify.ts");
  return ServiceNotifier.start(env, log);
}
