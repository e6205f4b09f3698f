/**
 * The plug-in `haproxy`: keeps the servers of an HAProxy backend up to date, without reloads.
 *
 *     members ───────────── at once, over the socket ─────────────▶ running HAProxy
 *        └── after `haproxy -c` ──▶ block in haproxy.cfg ── a reload by somebody ──┘
 *
 * HAProxy's runtime API can add, change and delete servers. A reload discards those changes and
 * reads the file, so we keep the file and the process equal. Then a reload by anyone changes
 * nothing, and we never need one ourselves.
 *
 * Old versions cannot add servers at runtime; with `slots`, the file has a fixed number of
 * servers, and members move in and out.
 *
 * Some arguments of a server, such as `backup`, are "fixed": they cannot change at runtime. To
 * change them, the member gets a second server, `web1:1`, and the first server is drained and
 * deleted as if the member had left, so no request is lost. Afterwards the member gets its original
 * name back in the same way, because the user's rules may refer to that name.
 *
 * `haproxy_config.ts` reads the backend, `haproxy_surroundings.ts` the other files and the
 * variables, `haproxy_process.ts` uses the runtime API, and `haproxy_health.ts` reports the results
 * of HAProxy's own health checks.
 */

import { formatEndpoint } from "../../../kit/address.ts";
import { shortText } from "../../../kit/short_text.ts";
import { monotonicMs } from "../../../net/clock.ts";
import type { ViewMember } from "../../../views/member.ts";
import { SERVER_ARGS } from "../as_root.ts";
import { askCommand, COMPLAINT_MAX } from "../command.ts";
import {
  commandOption,
  numberOption,
  type OptionsOf,
  pathOption,
  textOption,
} from "../../../kit/options.ts";
import {
  type LivePlugin,
  PluginError,
  type PluginKind,
  type RootWrite,
  type Verdict,
} from "../plugin.ts";
import {
  normalEndpoint,
  PORT,
  proxyServers,
  scaledWeights,
  type Server,
} from "../servers.ts";
import { readBlock, writeBlock } from "../block.ts";
import { candidateOf } from "../target_file.ts";
import {
  type Backend,
  downLast,
  fixedWordsIn,
  haproxyServer,
  isListedByHand,
  lineOf,
  readBackend,
  slotsOf,
  withoutArguments,
} from "./haproxy_config.ts";
import { wordsOf } from "./haproxy_grammar.ts";
import { askForHealth } from "./haproxy_health.ts";
import { fileFindings, processFindings } from "./haproxy_inspect.ts";
import {
  askForBackend,
  askForStatistics,
  askHaproxy,
  type Difference,
  differences,
  type HaproxyServer,
  matchesArguments,
  type Mode,
  retirementCommands,
  type RunningServer,
} from "./haproxy_process.ts";
import { NO_SURROUNDINGS, SurroundingsReader } from "./haproxy_surroundings.ts";

/** The upper limit of the option `slots`. Each slot costs HAProxy some memory. */
const SLOTS_MAX = 10_000;
/** The largest weight that HAProxy accepts. */
const WEIGHT_MAX = 256;
/** How many server names are tried for one member: `web1`, `web1:1` and so on. */
const NAMES_MAX = 10;
/** The most differences or servers that one message names. */
const SHOWN_MAX = 5;
/**
 * Arguments without which a server still serves, each with the number of its values. If this
 * HAProxy takes one only from its file, we add servers without it.
 */
const TUNING_ARGS: ReadonlyMap<string, number> = new Map([
  ["cookie", 1],
  ["log-proto", 1],
  ["max-reuse", 1],
  ["non-stick", 0],
  ["tcp-ut", 1],
]);

const OPTIONS = {
  backend: textOption("Name of the backend, as in haproxy.cfg"),
  file: pathOption(
    "The file with the backend; the servers are written into it",
    "/etc/haproxy/haproxy.cfg",
  ),
  socket: pathOption(
    'The "stats socket" of HAProxy, with "level admin"',
    "/run/haproxy/admin.sock",
  ),
  port: PORT,
  server_args: textOption(
    'Arguments of each server, such as "check inter 1s maxconn 100"',
    "check",
  ),
  slots: numberOption(
    "Fixed number of servers, for HAProxy before 2.6 and static balancing",
    0,
  ),
  haproxy: commandOption(
    "The program; with further files if the configuration has several",
    ["haproxy"],
  ),
};
type Options = OptionsOf<typeof OPTIONS>;

export const KIND: PluginKind<typeof OPTIONS> = {
  name: "haproxy",
  about: "Servers of an HAProxy backend, without reloads",
  options: OPTIONS,
  isBalancer: true,
  instructions: ({ backend, file, socket }) =>
    `${file} needs the backend, and a frontend that uses it:\n\n` +
    "    frontend all\n        bind :80\n" +
    `        default_backend ${backend}\n\n    backend ${backend}\n` +
    "        option redispatch 1\n        retries 3\n\n" +
    "The servers are written into the backend. All other lines stay as they are.\n" +
    "To take a server out by hand, use `serf drain` on its machine: what is\n" +
    `changed at ${socket} is changed back.`,
  rootCommands: (options) => [
    // HAProxy's check needs root, because it reads the private keys of certificates.
    checkOf(options, candidateOf(options.file)),
    // By default, root accepts only common server options, and none that names a file.
    ...(/^(check)?$/.test(options.server_args)
      ? []
      : [[SERVER_ARGS, ...options.server_args.trim().split(/\s+/)]]),
  ],
  inspect: async (options) => [
    ...await fileFindings(options),
    ...await processFindings(options),
  ],
  open: (options) => new Haproxy(options),
};

function checkOf({ haproxy, file }: Options, candidate: string): string[] {
  // If the option names all files, the candidate takes the place of its own.
  const at = haproxy.indexOf(file);
  if (haproxy[at - 1] === "-f") return [...haproxy.with(at, candidate), "-c"];
  return [...haproxy, "-c", "-f", candidate];
}

/** Marks a running server whose fixed arguments are unknown, or not the wanted ones. */
const UNKNOWN = "?";

class Haproxy implements LivePlugin {
  readonly mode = "live";
  readonly file: string;
  readonly part: string;
  /** Polling notices a restart or reload of HAProxy, and the results of its health checks. */
  readonly pollMs = 1_000;
  readonly rootWrite: RootWrite;
  readonly #options: Options;
  #warnings: readonly string[] = [];
  /** The servers that our block and the running HAProxy should have. */
  #wanted: readonly HaproxyServer[] = [];
  /** Maps each server that should get traffic to the name of its member. */
  #expectedUp: ReadonlyMap<string, string> = new Map();
  /** The lines of our block, with remarks; absent before the first `render`. */
  #lines: readonly string[] | undefined;
  /** The last content of the file, for which `#backend` caches the parsed backend. */
  #text: string | undefined;
  #backend: Backend | undefined;
  readonly #reader: SurroundingsReader;
  #surroundings = NO_SURROUNDINGS;
  /** The `TUNING_ARGS` of `default-server` that the running HAProxy has refused. */
  readonly #refusedArgs = new Map<string, number>();
  /** HAProxy's process id at the last comparison; empty before the first. */
  #processId = "";
  /** The fixed arguments of each server in the running HAProxy, by the server's name. */
  #runningArgs = new Map<string, string>();
  /** The servers that are being retired, each with its mode and the monotonic time since when. */
  #leaving = new Map<string, { mode: Mode; sinceMs: number }>();
  /** Whether the balancing algorithm is static, so that weights change only by a reload. */
  #hasStaticWeights = false;

  constructor(options: Options) {
    const { file, backend, slots, server_args: args } = options;
    this.#options = options;
    this.#reader = new SurroundingsReader(options);
    this.file = file;
    this.part = `backend ${backend}`;
    this.rootWrite = {
      check: checkOf(options, candidateOf(file)),
      hasOnlyServers: true,
      reasonIn,
    };
    if (!/^[\w.:-]+$/.test(backend)) {
      throw new SyntaxError('"backend" must be the name of a backend');
    }
    if (!(Number.isInteger(slots) && slots >= 0 && slots <= SLOTS_MAX)) {
      throw new SyntaxError(
        `"slots" must be a whole number up to ${SLOTS_MAX}`,
      );
    }
    if (/[\n\r;#]/.test(args)) {
      throw new SyntaxError('"server_args" must be words without ";" and "#"');
    }
  }

  get warnings(): readonly string[] {
    return this.#warnings;
  }

  get doubt(): string | undefined {
    const reason = this.#backend?.doubt;
    // Slots get their arguments from the file, which HAProxy has read itself.
    if (reason === undefined || this.#options.slots > 0) return undefined;
    return `Added servers may lack what "default-server" says: ${reason}`;
  }

  async prepare(current = ""): Promise<void> {
    const surroundings = await this.#reader.read(current);
    if (surroundings !== this.#surroundings) this.#text = undefined;
    this.#surroundings = surroundings;
  }

  render(members: readonly ViewMember[], current?: string): string {
    const { backend: name, port, slots: count, server_args: args } =
      this.#options;
    const text = current ?? `backend ${name}\n`;
    const block = readBlock(text, name);
    if (text !== this.#text) {
      this.#backend = readBackend(this.file, block, this.#surroundings);
      this.#text = text;
    }
    const backend = this.#backend;
    if (backend === undefined) throw this.#noBackend();
    const { servers, remarks } = proxyServers(members, {
      port,
      // HAProxy refuses a file in which two servers of a backend have one name.
      isTaken: (name) => isListedByHand(backend, name),
    });
    const weightOf = scaledWeights(WEIGHT_MAX, servers);
    // Each line of ours has its own weight, which overrides that of `default-server`.
    const omitted = new Map([...this.#refusedArgs, ["weight", 1]]);
    const words = [
      ...withoutArguments(backend.defaults, omitted),
      ...wordsOf(args),
    ];
    const serverOf = (name: string, server: Server | undefined) => {
      const weight = server === undefined ? 1 : weightOf(server);
      return haproxyServer(name, server, { args, words, weight });
    };
    const slots = count === 0
      ? servers
      // The last rendering is preferred, because the file may lag behind.
      : slotsOf(servers, count, this.#lines ?? block.lines);
    if (count === 0) {
      const inFile = fixedWordsIn(block.lines);
      this.#wanted = servers.map((server) => {
        const made = serverOf(server.name, server);
        return { ...made, name: this.#nameFor(made, inFile) };
      });
    } else {
      this.#wanted = slots.map((server, i) => ({
        ...serverOf(`slot${i + 1}`, server),
        ...(server && { owner: server.name }),
      }));
      remarks.unshift(
        ...servers.filter((server) => !slots.includes(server))
          .sort(downLast).map(({ name }) =>
            `# ${name} is left out: all ${count} slots are taken`
          ),
      );
    }
    this.#expectedUp = new Map(this.#wanted.flatMap(({ name, mode }, i) => {
      const member = slots[i]?.member.name;
      return mode === "ready" && member !== undefined ? [[name, member]] : [];
    }));
    this.#warnings = [
      ...(members.length > 0 && servers.length === 0
        ? [`${this.part} has no servers, so its clients get errors`]
        : []),
      ...remarks.map((line) => line.slice(2)),
      ...this.#warningsAbout(backend, servers),
    ];
    this.#lines = [...this.#wanted.map(lineOf), ...remarks];
    return writeBlock(block, block.at ?? backend.insertAfter + 1, this.#lines);
  }

  renderAgain(current?: string): string {
    const { backend: name } = this.#options;
    const block = readBlock(current ?? `backend ${name}\n`, name);
    const backend = readBackend(this.file, block, this.#surroundings);
    if (backend === undefined) throw this.#noBackend();
    return writeBlock(
      block,
      block.at ?? backend.insertAfter + 1,
      this.#lines ?? [],
    );
  }

  #noBackend(): PluginError {
    return new PluginError(`${this.file} has no line "${this.part}"`);
  }

  /**
   * Chooses the name of a server. If HAProxy or its file already has a server of this name with
   * other fixed arguments, the name gets a suffix: `web1:1`.
   */
  #nameFor(
    { name, fixedArgs }: HaproxyServer,
    inFile: ReadonlyMap<string, string>,
  ): string {
    // Before the first comparison, only the file shows which names are in use.
    const isKnown = this.#processId !== "";
    let first: string | undefined;
    for (let i = 0; i < NAMES_MAX; i++) {
      // The suffix cannot collide, because sanitized names have no colon.
      const next = i === 0 ? name : `${name}:${i}`;
      const isFree = (inFile.get(next) ?? fixedArgs) === fixedArgs &&
        (this.#runningArgs.get(next) ?? fixedArgs) === fixedArgs;
      if (isFree && (isKnown || inFile.has(next))) return next;
      if (isFree) first ??= next;
    }
    return first ?? name;
  }

  #warningsAbout(backend: Backend, servers: readonly Server[]): string[] {
    const { file } = this;
    const names = new Map(
      servers.map(({ name, address, port }) => [
        formatEndpoint(address, port),
        name,
      ]),
    );
    const args = wordsOf(this.#options.server_args);
    return [
      ...backend.servers.flatMap((listed) => {
        const name = names.get(normalEndpoint(listed.address));
        return name === undefined ? [] : [
          `${file} lists ${name} a second time. Delete the line ` +
          `"server ${listed.name}" and reload HAProxy, or it gets requests after it has left`,
        ];
      }),
      ...(backend.hasLateDefaults
        ? [
          `${file} has "default-server" below our block, where it has no effect on the ` +
          "members. Move the block below it",
        ]
        : []),
      ...(backend.isBlockMisplaced
        ? [
          `${file} has our block where HAProxy does not read it as part of ${this.part}, ` +
          "so each reload loses the members for a moment. Move the block",
        ]
        : []),
      ...this.#refusedArgs.keys().map((name) =>
        `This HAProxy cannot add servers with "${name}" of "default-server". ` +
        "They get it at its next reload"
      ),
      ...(backend.cookies === "named" && !args.includes("cookie")
        ? [
          `"cookie" in ${this.part} has no effect on the members without "dynamic" and ` +
          'a line "dynamic-cookie-key"',
        ]
        : []),
    ];
  }

  async check(candidate: string): Promise<void> {
    const { code, output } = await askCommand(
      checkOf(this.#options, candidate),
    );
    if (code !== 0) throw new PluginError(reasonIn(output));
  }

  async apply(): Promise<void> {
    const refusals: { server: string; reason: string }[] = [];
    const { found } = await this.#compare();
    for (const { server, commands } of found) {
      if (commands.length === 0) continue;
      const answer = await askHaproxy(this.#options.socket, commands);
      if (this.#omitRefusedArgument(answer)) return await this.apply();
      const lines = answer.split("\n");
      this.#hasStaticWeights ||= lines.some((line) =>
        STATIC_WEIGHTS.test(line)
      );
      // Only the first error is reported, because the later ones follow from it.
      const reason = lines.find((line) =>
        !STATIC_WEIGHTS.test(line) && !SUCCESS_ANSWER.test(line)
      );
      if (reason !== undefined) {
        refusals.push({ server, reason: reason.replace(/\.$/, "") });
      }
      if (!answer.includes("New server registered.")) continue;
      const wanted = this.#wanted.find(({ name }) => name === server);
      this.#runningArgs.set(server, wanted?.fixedArgs ?? UNKNOWN);
    }
    if (refusals.length === 0) return;
    const texts = [...Map.groupBy(refusals, ({ reason }) => reason)]
      .map(([reason, all]) =>
        `${shown(all.map(({ server }) => server)).join(", ")}: ${reason}`
      );
    throw new PluginError(
      `HAProxy refuses ${texts.join("; ")}${adviceFor(texts)}`,
    );
  }

  /** Takes a refused tuning argument out of the wanted servers. Returns whether there was one. */
  #omitRefusedArgument(answer: string): boolean {
    const name = NOT_DYNAMIC.exec(answer)?.[1] ?? "";
    const count = TUNING_ARGS.get(name);
    const isInherited = !wordsOf(this.#options.server_args).includes(name);
    if (count === undefined || !isInherited || this.#refusedArgs.has(name)) {
      return false;
    }
    this.#refusedArgs.set(name, count);
    this.#wanted = this.#wanted.map((server) => ({
      ...server,
      allArgs: withoutArguments(server.allArgs, this.#refusedArgs),
    }));
    return true;
  }

  async verify(): Promise<Verdict> {
    const { found, running } = await this.#compare();
    await this.#retireServers(running);
    const servers = await askForHealth(
      this.#options,
      this.#expectedUp,
      running,
    );
    if (found.length === 0) return { is: "same", servers };
    const texts = found.map(({ server, text }) => `${server} ${text}`);
    return {
      is: "different",
      text: `In HAProxy, ${shown(texts).join("; ")}`,
      servers,
    };
  }

  /** Compares the running HAProxy with the wanted servers. */
  async #compare(): Promise<{
    readonly found: readonly Difference[];
    readonly running: ReadonlyMap<string, RunningServer>;
  }> {
    const { backend, slots } = this.#options;
    const wanted = this.#wanted;
    const { processId, running } = await askForBackend(this.#options);
    const missing = wanted.find(({ name }) => !running.has(name));
    if (slots > 0 && missing !== undefined) {
      throw new PluginError(
        `HAProxy has no server ${backend}/${missing.name} yet: reload it once`,
      );
    }
    // A new process has read the file, so what we knew about the old process is obsolete.
    if (processId !== this.#processId) {
      this.#runningArgs.clear();
      this.#refusedArgs.clear();
      this.#hasStaticWeights = false;
    }
    this.#processId = processId;
    await this.#inferArgs(running);
    // Without slots, the next cycle replaces such a server by one with another name.
    const text = slots > 0
      ? "has other arguments: reload HAProxy once"
      : "has other arguments";
    const found = [
      ...wanted.filter(({ name, fixedArgs }) =>
        running.has(name) && this.#runningArgs.get(name) !== fixedArgs
      ).map(({ name }) => ({ server: name, text, commands: [] })),
      ...differences({
        backend,
        wanted,
        running,
        hasStaticWeights: this.#hasStaticWeights,
        hasDynamicCookies: this.#hasCookies,
        isForeign: this.#isForeign.bind(this),
      }),
    ];
    return { found, running };
  }

  get #hasCookies(): boolean {
    return this.#backend?.cookies === "dynamic";
  }

  /** Whether a server must never be deleted: it is a slot, or somebody listed it by hand. */
  #isForeign(name: string): boolean {
    return this.#options.slots > 0 || this.#backend === undefined ||
      isListedByHand(this.#backend, name);
  }

  /**
   * Infers the fixed arguments of servers that we did not add ourselves. HAProxy does not report
   * arguments, so this compares their visible effects with the wanted arguments.
   */
  async #inferArgs(running: ReadonlyMap<string, RunningServer>): Promise<void> {
    const { backend, socket } = this.#options;
    for (const name of this.#runningArgs.keys()) {
      if (!running.has(name)) this.#runningArgs.delete(name);
    }
    const unknown = [...running].filter(([name]) =>
      !this.#runningArgs.has(name)
    );
    if (unknown.length === 0) return;
    const wanted = new Map(this.#wanted.map((each) => [each.name, each]));
    const statistics = await askForStatistics(socket, backend);
    for (const [name, actual] of unknown) {
      const server = wanted.get(name);
      const facts = statistics.get(name);
      const isSame = server !== undefined && facts !== undefined &&
        matchesArguments(actual, facts, server.allArgs, this.#hasCookies);
      this.#runningArgs.set(name, isSame ? server.fixedArgs : UNKNOWN);
    }
  }

  /** Takes the next step in retiring each unwanted server. Being in step does not depend on it. */
  async #retireServers(
    running: ReadonlyMap<string, RunningServer>,
  ): Promise<void> {
    const { backend, socket } = this.#options;
    const nowMs = monotonicMs();
    const names = new Set(this.#wanted.map(({ name }) => name));
    const before = this.#leaving;
    this.#leaving = new Map();
    for (const [name, server] of running) {
      const { mode, connections } = server;
      if (names.has(name) || this.#isForeign(name) || mode === "ready") {
        continue;
      }
      const last = before.get(name);
      const isBusy = mode === "maint" && connections > 0;
      const sinceMs = last?.mode === mode && !isBusy ? last.sinceMs : nowMs;
      this.#leaving.set(name, { mode, sinceMs });
      const serverId = `${backend}/${name}`;
      const commands = retirementCommands(serverId, server, nowMs - sinceMs);
      // The answer is ignored. HAProxy refuses to delete a server with idle connections, and a
      // later cycle tries again.
      if (commands.length > 0) await askHaproxy(socket, commands);
    }
  }
}

/** Extracts the errors from the output of `haproxy -c`. */
function reasonIn(output: string): string {
  // Root gives its own reasons. They come first, because they say what to do, and a long
  // warning is cut short.
  const errors = [
    /^(Root .*)/gm,
    /^\[ALERT\]\s+\(\d+\) : (?:config : )?(.*)/gm,
  ]
    .flatMap((pattern) => [...output.matchAll(pattern)])
    .map(([, text = ""]) => text);
  const reason = shortText(errors.join("; ") || output, COMPLAINT_MAX);
  return `HAProxy refuses the file: ${reason}`;
}

/** Matches the lines with which HAProxy confirms a command. */
const SUCCESS_ANSWER =
  /^(|New server registered\.|IP changed from .*|port changed from .*|no need to change .*|nothing changed)$/;
/** Matches HAProxy's answer if `add server` does not take an argument. */
const NOT_DYNAMIC = /'([\w-]+)' option is not accepted for dynamic server/;
/** Matches HAProxy's answer if the weights of a backend can change only by a reload. */
const STATIC_WEIGHTS = /^Backend is using a static LB algorithm /;

/** Shortens a list to its first items and a count of the others. */
function shown(texts: readonly string[]): string[] {
  const more = texts.length - SHOWN_MAX;
  return more > 0 ? [...texts.slice(0, SHOWN_MAX), `${more} more`] : [...texts];
}

/** Returns advice for errors whose remedy is not obvious from HAProxy's own message. */
function adviceFor(refusals: readonly string[]): string {
  const text = refusals.join();
  if (/unable to load|unable to open|can't open|No such file/i.test(text)) {
    return ". It reads such files only when it starts: reload it once";
  }
  return /dynamic load balancing/.test(text)
    ? '. Set "slots", or use another "balance"'
    : "";
}
