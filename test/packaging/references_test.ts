/** The references of the documents exist, and the limits that they name match the code. */

import assert from "node:assert/strict";
import { dirname, normalize } from "node:path/posix";
import pinned from "../../build/deno/package.json" with { type: "json" };
import manifest from "../../package.json" with { type: "json" };
import { LAST_RELEASE } from "../released/releases.ts";
import { VERSION } from "../../lib/kit/version.ts";
import { RPC_LIMITS } from "../../lib/rpc/limits.ts";
import {
  type ReplyRates,
  SWIM_LIMITS,
  UNREACHABILITY_CHECKS,
} from "../../lib/swim/limits.ts";
import { type Table, tablesOf } from "../../build/markdown.ts";
import { anchorsOf, filesBelow, read } from "./tools.ts";

const DOCS = filesBelow("docs").filter((path) => path.endsWith(".md"));
const INTERNALS = DOCS.filter((path) => path.startsWith("docs/internals/"));
/** The pages that users get with a release. */
const SHIPPED = [
  "CHANGELOG.md",
  "COMPATIBILITY.md",
  "README.md",
  "RELIABILITY.md",
  "SECURITY.md",
  ...DOCS.filter((path) => !INTERNALS.includes(path)),
];
const PAGES = [
  ...SHIPPED,
  ...INTERNALS,
  "CONTRIBUTING.md",
  "lib/README.md",
  "docs/demo.svg",
];
const DIRECTORIES = [
  "build",
  "cmd",
  "demo",
  "docs",
  "lab",
  "lib",
  "packaging",
  "test",
];
const FILES = new Set([...PAGES, ...DIRECTORIES.flatMap(filesBelow)]);
const FOLDERS = new Set([...FILES].flatMap((path) => {
  const parts = path.split("/").slice(0, -1);
  return parts.map((_, i) => parts.slice(0, i + 1).join("/"));
}));
const CODE = [...FILES].filter((path) => path.endsWith(".ts"))
  .map(read).join("\n");

const DIFFERENCES = "docs/internals/protocol/differences.md";
/** About our own side. */
const OWN = [DIFFERENCES, "docs/internals/protocol/behaviour.md"];
/** Pages about HashiCorp's Serf, with names of its files and functions. */
const REFERENCE = PAGES.filter((page) =>
  page.startsWith("docs/internals/protocol/") && !OWN.includes(page)
);
const OWN_PAGES = PAGES.filter((page) => !REFERENCE.includes(page));

/** All that an expression finds in pages, with the page: [page, group 1, ...]. */
function found(expression: RegExp, pages = OWN_PAGES): string[][] {
  return pages.flatMap((page) =>
    [...read(page).matchAll(expression)]
      .map(([, ...groups]) => [page, ...groups.map((group) => group ?? "")])
  );
}

/** Matches a link within the project, with its path and its anchor. */
const LINK = /\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)/g;

function targetOf(page: string, path: string): string {
  return path === "" ? page : normalize(`${dirname(page)}/${path}`);
}

Deno.test("links between the pages work", () => {
  const links = found(LINK, [...FILES].filter((path) => path.endsWith(".md")));
  assert.ok(links.length > 5);
  for (const [page = "", path = "", anchor = ""] of links) {
    const target = targetOf(page, path);
    assert.ok(FILES.has(target), `${page}: ${path}`);
    if (anchor === "") continue;
    assert.ok(anchorsOf(read(target)).includes(anchor), `${page}: #${anchor}`);
  }
});

Deno.test("README.md, the list of pages and CONTRIBUTING.md lead to every page", () => {
  const linked = found(LINK, ["README.md", "docs/README.md", "CONTRIBUTING.md"])
    .map(([page = "", path = ""]) => targetOf(page, path));
  for (const page of [...SHIPPED, ...INTERNALS]) {
    if (page === "README.md" || page.includes("/protocol/")) continue;
    assert.ok(linked.includes(page), page);
  }
});

Deno.test("the pages in the npm package link only to files in it", () => {
  const isPacked = (path: string) =>
    !manifest.files.some((entry) => `!${path}`.startsWith(`${entry}/`)) &&
    ["README.md", ...manifest.files]
      .some((entry) => `${path}/`.startsWith(`${entry}/`));
  assert.deepEqual(SHIPPED.filter((page) => !isPacked(page)), []);
  assert.deepEqual(INTERNALS.filter(isPacked), []);
  for (const [page = "", path = ""] of found(LINK, SHIPPED)) {
    assert.ok(isPacked(targetOf(page, path)), `${page}: ${path}`);
  }
});

Deno.test("the pages and sections that messages, comments and packaged files name exist", () => {
  const sources = [...FILES].filter((path) =>
    /^(build|cmd|lab|lib)\/.*\.ts$|^packaging\//.test(path)
  );
  const named = found(/\b(docs[\\/][\w\\/-]+\.md)(?:#([\w-]+))?/g, sources);
  assert.ok(named.length > 20);
  for (const [source, name = "", anchor = ""] of named) {
    // TigerBeetle's page, which is credited.
    if (name.endsWith("/vopr.md")) continue;
    const page = name.replaceAll("\\", "/");
    assert.ok(FILES.has(page), `${source}: ${name}`);
    if (anchor === "") continue;
    assert.ok(anchorsOf(read(page)).includes(anchor), `${source}: #${anchor}`);
  }
});

Deno.test("files, directories and tasks that the pages name exist", () => {
  const paths = new RegExp(
    `(?<![\\w/.])((?:${DIRECTORIES.join("|")})/[\\w./-]*)`,
    "g",
  );
  const vectors = found(/\b(test\/vectors\/[\w./-]*)/g, REFERENCE);
  assert.ok(vectors.length > 5);
  const named = [...found(paths), ...vectors];
  assert.ok(named.length > 50);
  for (const [page, text = ""] of named) {
    const path = text.replace(/[/.]+$/, "");
    assert.ok(FILES.has(path) || FOLDERS.has(path), `${page}: ${path}`);
  }
  const names = [...FILES].map((path) => path.split("/").at(-1));
  for (const [page, name] of found(/\b([a-z_0-9]+\.ts)\b/g)) {
    assert.ok(names.includes(name), `${page}: ${name}`);
  }
  const { tasks } = JSON.parse(read("deno.json"));
  for (const [page, task = ""] of found(/deno task ([a-z]+(?::[a-z]+)?)/g)) {
    assert.ok(task in tasks, `${page}: deno task ${task}`);
  }
  const { tasks: ofLab } = JSON.parse(read("lab/tasks.json"));
  for (
    const [page, task = ""] of found(/deno task lab ([a-z]+(?::[a-z]+)?)/g)
  ) {
    assert.ok(task in ofLab, `${page}: deno task lab ${task}`);
  }
});

Deno.test("code names that the pages mention exist", () => {
  const named = found(/`([a-z]+[A-Z]\w+)`/g);
  assert.ok(named.length > 0);
  for (const [page, name] of named) {
    assert.match(CODE, new RegExp(`\\b${name}\\b`), `${page}: ${name}`);
  }
});

Deno.test("CHANGELOG.md begins with this version, and names the last release", () => {
  const page = read("CHANGELOG.md");
  assert.equal(/^## (\S+)$/m.exec(page)?.[1], VERSION);
  assert.ok(page.includes(`\`${LAST_RELEASE}`));
});

Deno.test("the pages name the Deno that build/deno pins", () => {
  const named = found(/\bdeno@(\d[\d.]*\d)/g, PAGES);
  assert.ok(named.length > 0);
  for (const [page, version] of named) {
    assert.equal(version, pinned.dependencies.deno, page);
  }
});

Deno.test("the manual names the files of a release with this version", () => {
  // A pattern would also match an older file, and a shell sorts 0.2.9 after 0.2.10.
  const files = /\bserf(?:-serf)?[_-](\*|\d+\.\d+\.\d+)/g;
  const named = found(files, DOCS);
  assert.ok(named.length > 0);
  for (const [page, version] of named) assert.equal(version, VERSION, page);
  const variables = read("packaging/ansible/group_vars/all.yml");
  assert.equal(/^serf_release: (.*)$/m.exec(variables)?.[1], VERSION);
});

/** Rows of the tables of limits, and the constants behind their numbers, in order. */
const LIMITS: Readonly<Record<string, readonly string[]>> = {
  // docs/reference/limits.md
  "Members that an agent": ["swim/config.ts membersMax"],
  "Name of a member": ["swim/config.ts NAME_LENGTH_MAX"],
  "The reason for a drain": ["kit/drain_tags.ts DRAIN_REASON_BYTES_MAX"],
  "Addresses from one": [
    "agent/providers/address_list.ts ADDRESSES_MAX",
  ],
  "Response of a source": ["agent/providers/lists.ts RESPONSE_BYTES_MAX"],
  "Targets of SRV": ["agent/providers/dns.ts TARGETS_MAX"],
  "Age of a missed": ["serf/old_events/old_event_filter.ts EVENT_AGE_MS_MAX"],
  "Events in the shared": ["parts/handlers/handler_queue.ts WAITING_HARD_MAX"],
  "Events in a queue": ["parts/handlers/handler_queue.ts WAITING_MAX"],
  "How often a handler": ["parts/handlers/resumed_handlers.ts TRIES_MAX"],
  "Background jobs that can": ["process/program_io.ts BACKGROUND_JOBS_MAX"],
  "Output of a handler,": ["process/program_io.ts OUTPUT_BYTES_MAX"],
  "Tag filters in a query": ["serf/query/filter.ts TAG_FILTERS_MAX"],
  "Queries that an agent": ["serf/query/running_query.ts QUERIES_MAX"],
  "Received queries that wait": ["serf/query/lease.ts PENDING_MAX"],
  "Standard output of one member": [
    "wire/query_results.ts RESULT_OUTPUT_BYTES_MAX",
  ],
  "Standard error of one member": [
    "wire/query_results.ts RESULT_STDERR_BYTES_MAX",
  ],
  "Output of all members": ["serf/query/result_collector.ts QUERY_BYTES_MAX"],
  "Output that the sender": ["serf/query/output_fetcher.ts HELD_BYTES_MAX"],
  "Results that a member": ["serf/query/result_store.ts QUERIES_MAX"],
  "Output in the results": ["serf/query/result_store.ts BYTES_MAX"],
  "Rollouts of which": ["parts/rollout/state_machine.ts RECORDS_MAX"],
  "HashiCorp's agents whose": ["parts/rollout/state_machine.ts NOTES_MAX"],
  "Unread events in a stream": ["api/requests.ts EVENTS_WAITING_MAX"],
  "`respondTo` callbacks in progress": ["api/responders.ts RUNNING_MAX"],
  "Clients of the RPC": ["rpc/limits.ts clientsMax"],
  "A request on": ["rpc/protocol.ts bytesMax"],
  "Streams of one client": ["rpc/protocol.ts STREAMS_MAX"],
  "Unread records in one stream": ["rpc/protocol.ts WAITING_RECORDS_MAX"],
  "Running queries of one client": ["rpc/protocol.ts QUERIES_MAX"],
  "Running queries with `-results`,": [
    "rpc/protocol.ts RESULT_QUERIES_MAX",
  ],
  "Unread replies to all queries": ["rpc/protocol.ts WAITING_REPLIES_MAX"],
  "A regular expression": ["selection/expression.ts EXPRESSION_SIZE_MAX"],
  "A configuration file": ["agent/config/files.ts CONFIG_BYTES_MAX"],
  "Plug-ins of an agent": ["parts/plugins/entry.ts ENTRIES_MAX"],
  "Health checks of an agent": ["parts/checks/entry.ts CHECKS_MAX"],
  "A keyring file": ["access/keyring_file.ts FILE_BYTES_MAX"],
  "A tags file": ["agent/tags/tags_file.ts FILE_BYTES_MAX"],
  "A tokens file": ["access/access_file.ts FILE_BYTES_MAX"],
  "Tokens in the tokens": ["access/access_file.ts TOKENS_MAX"],
  "A template of a plug-in": [
    "parts/plugins/kinds/template/parser.ts TEMPLATE_MAX",
  ],
  "A payload from": ["wire/query_results.ts QUERY_FILE_BYTES_MAX"],
  "Time to render": [
    "parts/plugins/kinds/template/limits.ts RENDER_MS_MAX",
    "parts/plugins/kinds/template/limits.ts MEMBER_MS_MAX",
  ],
  "Output of a template,": ["parts/plugins/kinds/template/limits.ts SIZE_MAX"],
  "All strings, lists": ["parts/plugins/kinds/template/limits.ts MEMORY_MAX"],
  "Time for `nginx": ["parts/plugins/kinds/nginx.ts READING_SECONDS_MAX"],
  "Standard error of an `exec`": [
    "parts/plugins/kinds/exec.ts LOGGED_LINES_MAX",
    "parts/plugins/kinds/exec.ts LOGGED_LINES_PER_SECOND",
  ],
  "The file that a plug-in": [
    "parts/plugins/files/target_file.ts FILE_BYTES_MAX",
  ],
  "Output of `nginx": ["parts/plugins/programs/command.ts PARSED_BYTES_MAX"],
  "One pushed file,": ["parts/pushed_files/limits.ts FILE_BYTES_MAX"],
  "Number of pushed": ["parts/pushed_files/limits.ts PUSHED_FILES_MAX"],
  "Total size of the pushed": ["parts/pushed_files/limits.ts PUSHED_BYTES_MAX"],
  "Number of all files": ["parts/pushed_files/limits.ts STORED_FILES_MAX"],
  "Total size of all files": ["parts/pushed_files/limits.ts STORED_BYTES_MAX"],
  "Failed members in the snapshot": [
    "serf/snapshot/file.ts FAILED_MEMBERS_MAX",
  ],
  "Members that have": ["serf/snapshot/file.ts LEFT_MEMBERS_MAX"],
  "Servers in `SNAPSHOT.servers`": ["views/member_states.ts FORGOTTEN_MAX"],
  "The event log": ["parts/journal/settings.ts default"],
  "Records that wait": ["parts/journal/disk.ts WAITING_MAX"],
  "Recent event history,": [
    "parts/journal/journal.ts RECENT_MAX",
    "parts/journal/journal.ts RECENT_LENGTH_MAX",
  ],
  "An entry of the agent's": ["log/log.ts ENTRY_LENGTH_MAX"],
  "Lines that wait": ["parts/syslog/syslog.ts QUEUE_BYTES_MAX"],
  "A line to syslog": [
    "parts/syslog/syslog.ts LINE_BYTES_MAX",
    "parts/syslog/syslog.ts MAC_LINE_BYTES_MAX",
  ],
  "Output of the agent": ["../cmd/cli/output_queue.ts WAITING_CHARACTERS_MAX"],
  "Separate counters of one metric": ["kit/metrics.ts FAMILY_NAMES_MAX"],
  "Length of a name": ["kit/metrics.ts FAMILY_NAME_LENGTH_MAX"],
  // docs/internals/protocol/differences.md
  "Streams open to us": [
    "swim/transport/inbound_streams.ts INBOUND_STREAMS_MAX",
    "swim/transport/inbound_streams.ts SILENT_STREAMS_MAX",
  ],
  "Idle streams of neighbours": [
    "swim/crashes/watch_connections.ts INBOUND_WATCHES_MAX",
  ],
  "Bytes of all unfinished": [
    "swim/transport/inbound_streams.ts INBOUND_BYTES_MAX",
  ],
  "Pings relayed": ["swim/protocol/relays.ts RELAYS_MAX"],
  "Broadcasts queued": ["serf/config.ts queueDepthMax"],
  "A packet after": ["wire/packet.ts PACKET_BYTES_MAX"],
  "Layers in a packet": [
    "wire/packet.ts COMPRESS_LEVELS_MAX",
    "wire/packet.ts COMPOUND_LEVELS_MAX",
  ],
  "Messages in a packet": ["wire/packet.ts PARTS_MAX"],
  "A message: values": [
    "wire/msgpack_scanner.ts valuesMax",
    "wire/msgpack_scanner.ts DEPTH_MAX",
  ],
  "Bytes of answers": ["net/tcp.ts WAITING_BYTES_MAX"],
  "Nodes in a push/pull": ["wire/stream_body.ts NODES_MAX"],
  "A stream: before": [
    "wire/stream_body.ts STREAM_BYTES_MAX",
    "wire/stream_body.ts BODY_BYTES_MAX",
  ],
  "Recent intents": ["serf/member/intent.ts RECENT_INTENTS_MAX"],
  "User events of one": [
    "serf/user_events.ts EVENTS_PER_LTIME_MAX",
    "serf/user_events.ts BUFFER_BYTES_MAX",
  ],
  "Queries of one Lamport": [
    "serf/query/arrival.ts QUERIES_PER_LTIME_MAX",
    "serf/query/arrival.ts QUERIES_MAX",
  ],
  "Acks, and answers": ["serf/query/running_query.ts SPARE_REPLIES"],
  "Expressions of one packet": ["serf/limits.ts expressionsPerPacket"],
  "Compiled expressions": [
    "serf/query/expressions.ts COMPILED_MAX",
    "serf/query/expressions.ts COMPILED_SIZE_MAX",
  ],
  "Queries that wait": ["serf/query/arrival.ts WAITING_MAX"],
  "Records in a coalescing": ["serf/coalesce.ts HELD_MAX"],
  "Joins that wait": ["serf/member/join.ts WAITING_MAX"],
  "Packets handed": ["net/udp.ts SENDS_PENDING_MAX"],
  "Pings that wait": ["swim/protocol/acks.ts AWAITED_MAX"],
  "Members that were pruned": [
    "serf/member/pruned.ts PRUNED_MAX",
  ],
  "Peers that use another key": ["swim/transport/other_keys.ts PEERS_MAX"],
};
/** Rows whose numbers have no constant of their own, or share one with others. */
const OTHER_LIMITS = [
  "Decompressed bytes of one packet",
  "A response from an agent",
  "A response without",
  "Name, payload and filters",
  "Work for the filters",
];

/** The first value that a file gives a constant or a setting. */
function constantOf(where: string): number {
  const [path = "", name = ""] = where.split(" ");
  const [, text = ""] = new RegExp(`\\b${name}(?: =|:) ([\\d_. *<]+)[;,]`).exec(
    read(`lib/${path}`),
  ) ?? assert.fail(`${where} is not there`);
  const [base = 0, shift] = text.split("<<").map((part) =>
    part.split("*").map((factor) => Number(factor.replaceAll("_", "")))
      .reduce((product, factor) => product * factor)
  );
  return shift === undefined ? base : base * 2 ** shift;
}

/** The factor from a unit in a page to the unit of the code: bytes or ms. */
const UNITS: Readonly<Record<string, number>> = {
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  hours: 3_600_000,
};

/** The numbers of a cell: `20 MiB, 65,536 bytes` are two. */
function numbersOf(cell: string): number[] {
  return [...cell.matchAll(/(\d[\d,.]*\d|\d)(?: (KiB|MiB|hours))?/g)].map(
    ([, digits = "", unit = ""]) =>
      Number(digits.replaceAll(",", "")) *
      (UNITS[unit] ?? 1),
  );
}

/** The cells of all rows in the tables of limits whose second column has this name. */
function limitRows(column: string): Table {
  return tablesOf(
    ["docs/reference/limits.md", DIFFERENCES].map(read).join("\n"),
  )
    .filter(([header]) => header?.[0] === "What" && header[1] === column)
    .flatMap(([, ...rows]) => rows);
}

Deno.test("the limits that the pages name match the code", () => {
  const known = new Set<string>();
  for (const [label = "", limit = ""] of limitRows("Limit")) {
    if (OTHER_LIMITS.some((start) => label.startsWith(start))) continue;
    const start = Object.keys(LIMITS)
      .find((start) => `${label} `.startsWith(start));
    assert.ok(start !== undefined, `${label}: which constant is it?`);
    known.add(start);
    assert.deepEqual(
      numbersOf(limit),
      (LIMITS[start] ?? []).map(constantOf),
      label,
    );
  }
  assert.equal(known.size, Object.keys(LIMITS).length);
});

/** Rows of the table of budgets. */
const BUDGETS: Readonly<Record<string, ReplyRates>> = {
  "Acks that carry gossip": SWIM_LIMITS.fullReplies,
  "Pings for other members": SWIM_LIMITS.relayedPings,
  "Refutations sent": SWIM_LIMITS.staleClaims,
  "Checks of a member": SWIM_LIMITS.verifications,
  "Checks for a silent machine": UNREACHABILITY_CHECKS,
  "Acks and answers": SWIM_LIMITS.queryReplies,
  "[Queries between members]": SWIM_LIMITS.internalReplies,
  "Copies of answers": SWIM_LIMITS.queryCopies,
  "Answers that are relayed": SWIM_LIMITS.forwards,
  "Answers to an address": SWIM_LIMITS.strangerReplies,
  "Queries between members from": SWIM_LIMITS.strangerInternalReplies,
  "Wrong tokens": {
    perDestination: RPC_LIMITS.guessesPerSource,
    overAll: RPC_LIMITS.guesses,
  },
};

Deno.test("the budgets that the pages name match the code", () => {
  const rows = limitRows("For one address, a second");
  assert.equal(rows.length, Object.keys(BUDGETS).length);
  for (const [label = "", ...cells] of rows) {
    const [, rates] = Object.entries(BUDGETS)
      .find(([start]) => label.startsWith(start)) ??
      assert.fail(`${label}: which budget is it?`);
    const { perDestination, overAll } = rates;
    assert.deepEqual(
      cells.map((cell) => Number(cell.replace(",", ""))),
      [perDestination.perSecond, perDestination.burst, overAll.perSecond],
      label,
    );
  }
});
