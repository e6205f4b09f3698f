/** An agent without a cluster: gives prepared answers at its ports, and records the calls. */

import type { AccessControl, Caller } from "../../lib/access/permissions.ts";
import type { AgentWithEndpoints } from "../../lib/parts/http/http_port.ts";
import { loadEndpoints } from "../../lib/parts/list.ts";
import type { DoctorReport } from "../../lib/parts/why/check.ts";
import { rolesOf } from "../../lib/parts/why/diagnosis.ts";
import type { WhyReport } from "../../lib/parts/why/report.ts";
import type { HostPort } from "../../lib/kit/address.ts";
import { Journal } from "../../lib/parts/journal/journal.ts";
import type { LogLevel } from "../../lib/kit/log.ts";
import { Metrics } from "../../lib/kit/metrics.ts";
import {
  type ViewMember,
  viewMember as viewMemberOf,
} from "../../lib/views/member.ts";
import type { ViewSource } from "../../lib/views/published.ts";
import { FakeViews } from "./fake_views.ts";
import {
  type AgentRpcHandlers,
  type AnsweringAgent,
  COMMANDS,
  requestHandlersOf,
} from "../../lib/agent/request_handlers.ts";
import { forceLeaveAll } from "../../lib/agent/forced_leaves.ts";
import { EMPTY_BYTES } from "../../lib/kit/bytes.ts";
import type {
  RequestContext,
  RpcAccess,
  RpcTarget,
} from "../../lib/rpc/port/rpc_handlers.ts";
import { decodeBody } from "../../lib/rpc/request.ts";
import { type PartRpcHandlers, PARTS } from "../../lib/parts/list.ts";
import type { Part } from "../../lib/parts/part.ts";
import { answersOf as pluginAnswersOf } from "../../lib/parts/plugins/open.ts";
import type { RpcLimits } from "../../lib/rpc/limits.ts";
import { UiTokens } from "../../lib/access/ui_tokens.ts";
import { AuthRateLimiter } from "../../lib/rpc/port/auth_rate_limiter.ts";
import type { QueryListener } from "../../lib/net/driver.ts";
import type {
  RpcEventPage,
  RpcEventQuery,
  RpcKeyRequest,
  RpcMetricsReport,
  RpcPluginsReport,
  RpcQuery,
  RpcReloadReport,
  RpcSeedsReport,
} from "../../lib/rpc/protocol.ts";
import type { RpcEventPart, RpcTagChanges } from "../../lib/rpc/requests.ts";
import type { QueryEvent, SerfEvent } from "../../lib/serf/event.ts";
import type { KeyReport } from "../../lib/serf/output.ts";
import { NO_KEY_REPORT } from "../../lib/serf/query/key_manager.ts";
import type { Member, MemberStatus } from "../../lib/serf/member/member.ts";
import type { CoordinateRecord } from "../../lib/wire/serf_messages.ts";
import type { CertificateInUse } from "../../lib/parts/certificate.ts";
import { member } from "./samples.ts";

export { member, queryEvent, userEvent } from "./samples.ts";

/**
 * A member as a list has it.
 *
 * @param more its address ends with the number in its name unless this has one
 */
export function viewMember(
  name: string,
  tags: Readonly<Record<string, string>> = {},
  more: { readonly ip?: string; readonly status?: MemberStatus } = {},
): ViewMember {
  const number = Number(name.replace(/\D/g, "")) || 1;
  const own = { ip: `10.0.0.${number % 256}`, tags, ...more };
  return viewMemberOf(member(name, own), 0);
}

/**
 * Lets everyone do everything, and keeps the audit lines.
 *
 * @param authKey the token that the RPC port wants; empty for none
 */
export class OpenAccess implements AccessControl, RpcAccess {
  readonly lines: string[] = [];
  readonly authLimiter: AuthRateLimiter;
  readonly uiTokens: UiTokens = new UiTokens(this);

  constructor(readonly authKey = "", limits?: RpcLimits) {
    this.authLimiter = new AuthRateLimiter(limits);
  }

  identify(_token: string | undefined, from: string): Promise<Caller> {
    const permissions = { allows: () => true };
    return Promise.resolve({ from, isLocal: true, name: "-", permissions });
  }

  otherUserOf(): undefined {}

  audit(_caller: Caller, what: string, result: string): void {
    this.lines.push(`${what}: ${result}`);
  }

  refuse(_caller: unknown, what: string): void {
    this.lines.push(`${what}: refused`);
  }

  subscribe(): () => void {
    return () => {};
  }
}

/** Parts that can be off refuse their requests, and the others give empty answers. */
function idlePartRpcHandlers(): PartRpcHandlers {
  const answers: Record<string, () => unknown> = {};
  for (const { requests = {}, refusal } of Object.values<Part>(PARTS)) {
    for (const [name, { answer }] of Object.entries(requests)) {
      answers[name] = () => {
        if (refusal !== undefined) throw new Error(refusal(name));
        return answer && decodeBody(answer);
      };
    }
  }
  return answers as unknown as PartRpcHandlers;
}

/** Fails the test if a member is read that the fake lacks. The port would only close. */
function failingIfMissing<T extends object>(fake: T): T {
  return new Proxy(fake, {
    get(target: T, key: string | symbol): unknown {
      if (!(key in target)) {
        reportError(new Error(`FakeTarget lacks ${String(key)}`));
      }
      return Reflect.get(target, key);
    },
  });
}

/** The answers of an agent, without a cluster. */
function fakeAnswers(agent: FakeTarget): AgentRpcHandlers {
  const own = {
    get aliveCount(): number {
      return agent.members().filter(({ status }) => status === "alive").length;
    },
    tags: { change: (changes: RpcTagChanges) => agent.changeTags(changes) },
    process: {
      get configPaths() {
        return agent.pluginsReport().configPaths;
      },
      recentMetrics: () => agent.recentMetrics(),
      reportSeeds: () => agent.reportSeeds(),
      reload: () => agent.reload(),
    },
  };
  const plugins = {
    report: () => agent.pluginsReport().plugins,
    release: (name: string) => agent.releasePlugin(name),
    retry: () => ({ retried: [], skipped: [] }),
  };
  const whole = Object.defineProperties(
    Object.create(agent),
    Object.getOwnPropertyDescriptors(own),
  );
  const roles = (_: unknown, { permissions }: RequestContext) =>
    rolesOf({
      node: { isSynced: true },
      views: agent.views,
      services: { plugins },
    }, permissions);
  return {
    ...idlePartRpcHandlers(),
    ...requestHandlersOf(failingIfMissing<AnsweringAgent>(whole)),
    ...pluginAnswersOf(plugins, own),
    why: ({ node, all }) => agent.why(node, all),
    roles,
    examinedRoles: roles,
    memberChecks: () => Promise.resolve({ checks: [], complete: true }),
    doctor: ({ all }) => agent.doctor(all),
    forceLeave: ({ node, prune }) => agent.forceLeave(node, prune),
    forceLeaveAll: (request) =>
      forceLeaveAll(
        {
          member: (node) => agent.members().find(({ name }) => name === node),
          goneForMs: () => undefined,
        },
        (node, prune) => agent.forceLeave(node, prune),
        request,
      ),
    eventPart: (part) => agent.eventPart(part),
    readEvents: (request) => agent.readEvents(request),
    query: (args, caller) =>
      caller.openQuery((listener) => {
        const { payload = EMPTY_BYTES, filterTags = new Map() } = args;
        return agent.query({ ...args, payload, filterTags }, listener);
      }),
    queryResults: (args, caller) =>
      caller.openQuery((listener) => {
        const { payload = EMPTY_BYTES, filterTags = new Map() } = args;
        return agent.query({ ...args, payload, filterTags }, listener);
      }),
    queryFile: () => {
      throw new Error("The fake agent sends no files");
    },
    installKey: ({ key }) => agent.changeKeys({ kind: "install", key }),
    useKey: ({ key }) => agent.changeKeys({ kind: "use", key }),
    removeKey: ({ key }) => agent.changeKeys({ kind: "remove", key }),
    listKeys: () => agent.changeKeys({ kind: "list" }),
    keyRings: () => agent.changeKeys({ kind: "list" }),
    keyHabits: ({ record }) => agent.changeKeys({ kind: "habits", record }),
    leave: () => agent.leave(),
  };
}

/** What a test can replace in an agent. */
type Given = Partial<Omit<FakeTarget, "rpcHandlers">> & {
  readonly answers?: Partial<AgentRpcHandlers>;
};

/**
 * Whatever a test needs can be replaced, also methods:
 *
 *     new FakeTarget({ views, stats: () => new Map() })
 */
export class FakeTarget implements RpcTarget, AgentWithEndpoints {
  readonly loadEndpoints: AgentWithEndpoints["loadEndpoints"] = loadEndpoints;
  readonly commands: RpcTarget["commands"] = COMMANDS;
  readonly rpcHandlers: AgentRpcHandlers;
  readonly name: string = "n1";
  readonly advertised: HostPort = { host: "127.0.0.1", port: 7946 };
  readonly metrics: Metrics = new Metrics();
  access: AccessControl & RpcAccess = new OpenAccess();
  readonly views: ViewSource = new FakeViews();
  readonly overdueMs: number = 0;
  readonly suspectCount: number = 0;
  memberList: Member[] = [];
  readonly journal: Journal = new Journal({ now: () => Date.now() });
  statistics = new Map<string, ReadonlyMap<string, string>>();
  metricsReport: RpcMetricsReport = { startedMs: 0, intervals: [] };
  seedsReport: RpcSeedsReport = { expected: 0, alive: 1, seeds: [] };
  plugins: RpcPluginsReport = { configPaths: [], plugins: [] };
  /** What `reload` does. */
  onReload: () => Promise<RpcReloadReport> = () =>
    Promise.resolve({ changed: [], needRestart: [], problems: [] });
  coordinates = new Map<string, CoordinateRecord>();
  /** What `join` does. */
  onJoin: (addresses: readonly string[]) => Promise<number> = (addresses) =>
    Promise.resolve(addresses.length);
  /** What `leave` does. */
  onLeave: () => Promise<void> = () => Promise.resolve();
  /** What `userEvent` fails with. */
  eventError: string | undefined;
  /** What `changeTags` fails with. */
  tagsError: string | undefined;
  /** What `query` fails with. */
  queryError: string | undefined;
  /** What comes back to a query. */
  onQuery: (query: RpcQuery, listener: QueryListener) => void = (
    _,
    listener,
  ) => listener.onDone();
  /** How many queries were given up. */
  givenUp = 0;
  /** What `respond` fails with. */
  respondError: string | undefined;
  /** What `changeKeys` does beside taking a note. */
  onChangeKeys: () => Promise<KeyReport> = () => Promise.resolve(NO_KEY_REPORT);
  /** What monitors are given first. */
  backlog: string[] = [];

  /** Calls as `name argument ...`, in order. */
  readonly calls: string[] = [];
  /** Log lines of the RPC layer as `[LEVEL] text`. */
  readonly logged: string[] = [];
  readonly #eventListeners = new Set<(event: SerfEvent) => void>();
  readonly #logListeners = new Set<(line: string) => void>();

  constructor({ answers, ...given }: Given = {}) {
    Object.assign(this, given);
    this.rpcHandlers = { ...fakeAnswers(this), ...answers };
  }

  get monitorCount(): number {
    return this.#logListeners.size;
  }

  /** Delivers an event to the streams, and to the journal. */
  emit(event: SerfEvent): void {
    this.journal.addEvent(event);
    for (const listener of this.#eventListeners) listener(event);
  }

  /** Delivers a line to the monitors. */
  say(line: string): void {
    for (const listener of this.#logListeners) listener(line);
  }

  readonly certificates: Set<CertificateInUse> = new Set();

  describe(): void {
    // The statistics are prepared.
  }

  members(): readonly Member[] {
    return this.memberList;
  }

  reportSeeds(): Promise<RpcSeedsReport> {
    return Promise.resolve(this.seedsReport);
  }

  join(addresses: readonly string[], replay: boolean): Promise<number> {
    this.calls.push(`join ${addresses.join(" ")} replay=${replay}`);
    return this.onJoin(addresses);
  }

  leave(): Promise<void> {
    this.calls.push("leave");
    return this.onLeave();
  }

  doctor(_all: boolean): Promise<DoctorReport> {
    return Promise.resolve({ node: "a", level: "ok", checks: [] });
  }

  why(node: string, _all: boolean): Promise<WhyReport> {
    return Promise.resolve({
      node,
      cause: "healthy",
      certain: true,
      verdict: `${node} is healthy`,
      advice: "Nothing to do.",
      blamed: [],
      witnesses: ["a"],
      timeline: [],
    });
  }

  forceLeave(node: string, prune: boolean): Promise<void> {
    this.calls.push(`forceLeave ${node} prune=${prune}`);
    return Promise.resolve();
  }

  userEvent(name: string, payload: Uint8Array, coalesce: boolean): void {
    const text = new TextDecoder().decode(payload);
    this.calls.push(`userEvent ${name} ${text} coalesce=${coalesce}`);
    if (this.eventError !== undefined) throw new Error(this.eventError);
  }

  eventPart(part: RpcEventPart): Promise<number> {
    const { name, isConfig, coalesce, sha256, size, offset, payload } = part;
    this.calls.push(
      `eventPart ${name} config=${isConfig} coalesce=${coalesce} ${sha256} ` +
        `${offset}+${payload.length}/${size}`,
    );
    return Promise.resolve(offset + payload.length === size ? 2 : 0);
  }

  changeTags(changes: RpcTagChanges): Promise<void> {
    const set = [...changes.set].map(([key, value]) => `${key}=${value}`);
    this.calls.push(`changeTags ${set.join()} delete=${changes.delete.join()}`);
    return this.tagsError === undefined
      ? Promise.resolve()
      : Promise.reject(new Error(this.tagsError));
  }

  query(query: RpcQuery, listener: QueryListener): () => void {
    const { name, payload, filterNodes, filterTags } = query;
    const filters = [
      ...filterNodes,
      ...[...filterTags].map(([tag, expr]) => `${tag}=${expr}`),
    ];
    const text = new TextDecoder().decode(payload);
    this.calls.push(
      `query ${name} ${text} filters=${filters.join(",")} ` +
        `ack=${query.requestAck} relay=${query.relayFactor} ` +
        `timeout=${query.timeoutMs}`,
    );
    if (this.queryError !== undefined) throw new Error(this.queryError);
    queueMicrotask(() => this.onQuery(query, listener));
    return () => this.givenUp++;
  }

  respond(query: QueryEvent, payload: Uint8Array): void {
    const text = new TextDecoder().decode(payload);
    this.calls.push(`respond ${query.name} ${text}`);
    if (this.respondError !== undefined) throw new Error(this.respondError);
  }

  changeKeys(request: RpcKeyRequest): Promise<KeyReport> {
    const key = "key" in request ? ` ${request.key}` : "";
    this.calls.push(`changeKeys ${request.kind}${key}`);
    return this.onChangeKeys();
  }

  stats(): ReadonlyMap<string, ReadonlyMap<string, string>> {
    return this.statistics;
  }

  recentMetrics(): RpcMetricsReport {
    return this.metricsReport;
  }

  pluginsReport(): RpcPluginsReport {
    return this.plugins;
  }

  releasePlugin(name: string): void {
    this.calls.push(`release ${name}`);
  }

  reload(): Promise<RpcReloadReport> {
    this.calls.push("reload");
    return this.onReload();
  }

  coordinate(node: string): CoordinateRecord | undefined {
    return this.coordinates.get(node);
  }

  readEvents(query: RpcEventQuery): Promise<RpcEventPage> {
    return this.journal.read(query);
  }

  addResponder(): () => void {
    return () => {};
  }

  subscribeEvents(listener: (event: SerfEvent) => void): () => void {
    this.#eventListeners.add(listener);
    return () => this.#eventListeners.delete(listener);
  }

  subscribeLog(
    level: LogLevel,
    listener: (line: string) => void,
  ): { backlog: string[]; unsubscribe(): void } {
    this.calls.push(`subscribeLog ${level}`);
    this.#logListeners.add(listener);
    return {
      backlog: this.backlog,
      unsubscribe: () => this.#logListeners.delete(listener),
    };
  }

  /** Like a real agent, this one's monitors hear what is logged. */
  log(level: LogLevel, text: string): void {
    this.logged.push(`[${level}] ${text}`);
    this.say(`2026/11/20 12:00:00 [${level}] ${text}`);
  }
}
