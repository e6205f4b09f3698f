/**
 * Mutations of the engines: `lib/serf`, `lib/swim`, `lib/wire` and the views.
 *
 * `lab/sim/engine_mutations.ts` has others, which the rules of the simulator must catch.
 */

import type { Mutation } from "./mutation.ts";

const MEMBERS: readonly Mutation[] = [
  {
    effect: "a node that lost its address moves to one that no member reaches",
    file: "lib/serf/member/address_watch.ts",
    right: "if (best !== undefined && !hasMembers) {",
    wrong: 'if (best !== undefined && (!hasMembers || reason === "lost")) {',
    tests: ["test/serf/member/address_watch_test.ts"],
  },
  {
    effect: "a withdrawn seed is still tried, and joins a stranger",
    file: "lib/serf/member/auto_join.ts",
    right: "if (isGone) this.#drop(candidate);",
    wrong:
      `const isTried = [...this.#running].some((one) => one.candidate === candidate);
      if (isGone && !isTried) this.#drop(candidate);`,
    tests: ["test/serf/member/auto_join_test.ts"],
  },
  {
    effect: "a seed whose member has left joins a stranger",
    file: "lib/serf/member/successor.ts",
    right: "if (knowsOurs || isNew) return undefined;",
    wrong: "if (knowsOurs || isNew || live.length > 1) return undefined;",
    tests: ["test/serf/member/reused_address_test.ts"],
  },
  {
    effect: "a stranger with another cluster name runs our events",
    file: "lib/swim/engine.ts",
    right:
      "if (this.#extensions.guard.refusesPacket(clusterMark, from)) return;",
    wrong: "",
    tests: ["test/serf/member/reused_address_test.ts"],
  },
  {
    effect: "a firewall that refuses for three seconds fails a live member",
    file: "lib/swim/crashes/crash_detector.ts",
    right: "const { refusals, hasLostWatch } = state;",
    wrong: "const { refusals } = state, hasLostWatch = true;",
    tests: ["test/swim/crashes/crash_detector_test.ts"],
  },
  {
    effect: "a suspicion that nobody has heard fails a healthy member later",
    file: "lib/swim/refutation/resend_suspicion.ts",
    right: "if (suspicion?.isOver !== false) return;",
    wrong: "return;",
    tests: ["lab/sim/first_seeds_test.ts"],
  },
  {
    effect: "an inquiry loses its timer, and a crash is noticed seconds later",
    file: "lib/swim/crashes/crash_detector.ts",
    right: "if (!check.timer.isSet) check.timer.set(countsFromMs);",
    wrong: "",
    tests: ["lab/sim/first_seeds_test.ts"],
  },
  {
    effect: "a member that was forced out while it is up stays in `leaving`",
    file: "lib/serf/member/member_table.ts",
    right: `if (entry.status === "leaving") this.#become(entry, "alive");`,
    wrong: "",
    tests: ["test/serf/member/intent_order_test.ts"],
  },
  {
    effect: "`serf force-leave` of a failed member tells handlers nothing",
    file: "lib/serf/member/member_table.ts",
    right: `this.#log("EventMemberLeave (forced)", entry);
        this.#deliver("member-leave", entry);`,
    wrong: `this.#log("EventMemberLeave (forced)", entry);`,
    tests: ["test/serf/member/leave_test.ts"],
  },
  {
    effect: "members that left are reaped after the time for failed ones",
    file: "lib/serf/member/member_table.ts",
    right: `this.#reapOf("left", config.tombstoneTimeoutMs);`,
    wrong: `this.#reapOf("left", config.reconnectTimeoutMs);`,
    tests: ["test/serf/member/member_table_test.ts"],
  },
  {
    effect:
      "a member that comes back within a minute is pruned by an old timer",
    file: "lib/serf/member/member_table.ts",
    right: `if (status === "alive") this.#cancelPrune(entry);`,
    wrong: "",
    tests: ["test/serf/member/leave_test.ts"],
  },
  {
    effect: "a prune that is heard late removes the member's next life",
    file: "lib/serf/member/member_table.ts",
    right: "const isNew = !this.#pruned.isKnown(name, ltime) &&",
    wrong: "const isNew =",
    tests: ["test/serf/member/leave_test.ts"],
  },
  {
    effect: "a member whose leave was lost is shown as failed for good",
    file: "lib/serf/push_pull.ts",
    right: "leftMembers: this.#core.memberTable.leftNames(),",
    wrong: "leftMembers: [],",
    tests: ["test/serf/engine_test.ts"],
  },
  {
    effect: "after a leave, `serf agent` ends before anybody has heard of it",
    file: "lib/serf/member/leave.ts",
    right: "this.#endBy(this.#core.nowMs + delayMs);",
    wrong: "void delayMs;\n    this.#endBy(this.#core.nowMs);",
    tests: ["test/serf/member/leave_test.ts"],
  },
  {
    effect: "a leave that nobody has heard is reported as a success",
    file: "lib/serf/member/leave.ts",
    right: "this.#isUnacked = true;",
    wrong: "",
    tests: ["test/serf/member/leave_test.ts"],
  },
  {
    effect: "tags that are too long replace the old ones here",
    file: "lib/serf/member/tags.ts",
    right: "if (meta.length <= META_BYTES_MAX) return meta;",
    wrong: "if (meta.length <= 2 * META_BYTES_MAX) return meta;",
    tests: ["test/serf/member/tags_model_test.ts"],
  },
];

const EVENTS: readonly Mutation[] = [
  {
    effect: "handlers get each coalesced deploy, not only the newest",
    file: "lib/serf/coalesce.ts",
    right: "event.ltime > newest) {",
    wrong: "event.ltime > newest && newest < 0n) {",
    tests: ["test/serf/coalesce_model_test.ts"],
  },
  {
    effect: "coalesced events wait forever while more of them come",
    file: "lib/serf/coalesce.ts",
    right: "Math.min(this.#latestEndMs, quietMs)",
    wrong: "quietMs",
    tests: ["test/serf/coalesce_model_test.ts"],
  },
  {
    effect: "a member that restarts with a new release is not mentioned",
    file: "lib/serf/coalesce.ts",
    right: 'return isSameTags(tags, member.tags) ? [] : ["member-update"];',
    wrong: "return [];",
    tests: ["test/serf/coalesce_test.ts"],
  },
  {
    effect: "two events with one name and another payload are taken for one",
    file: "lib/serf/user_events.ts",
    right: "`${name.length}:${name}${text}`",
    wrong: "`${name.length}:${name}`",
    tests: ["test/serf/lamport_test.ts"],
  },
  {
    effect: "an event that gossip has lost never arrives",
    file: "lib/serf/user_events.ts",
    right: "if (isDue) this.#exchange();",
    wrong: "",
    tests: ["test/serf/order/missed_events_test.ts"],
  },
  {
    effect: "a new member runs the deploys of last week",
    file: "lib/serf/old_events/old_event_filter.ts",
    right: "sentMs >= phase.sinceMs",
    wrong: "true",
    tests: ["test/serf/old_events/old_event_filter_test.ts"],
  },
  {
    effect: "a query waits for the next member, long after its deadline",
    file: "lib/serf/queues.ts",
    right: "const expiresMs = this.#core.nowMs + lifetimeMs;",
    wrong: "const expiresMs = Infinity * lifetimeMs;",
    tests: ["test/serf/queues_test.ts"],
  },
  {
    effect: "an event of a lone member waits for the next member",
    file: "lib/serf/queues.ts",
    right: "if (Event.size > 0 && !swim.hasGossipTargets) Event.prune(0);",
    wrong: "",
    tests: ["test/serf/queues_test.ts"],
  },
  {
    effect: "a node that came during a cut misses the events of the other side",
    file: "lib/serf/old_events/old_event_filter.ts",
    right: "sentMs !== undefined && sentMs > cutoff.atMs",
    wrong: "false",
    tests: ["test/serf/old_events/old_event_filter_test.ts"],
  },
  {
    effect: "an event from before the first join keeps its Lamport time",
    file: "lib/serf/old_events/own_events.ts",
    right: "if (!isSynced && (awaitsState || !swim.hasGossipTargets)) {",
    wrong: "if (false) {",
    tests: ["test/serf/old_events/own_events_test.ts"],
  },
  {
    effect: "the queries of a packet are handled backwards",
    file: "lib/serf/inbox.ts",
    right: "Number(a.query.ltime - b.query.ltime)",
    wrong: "Number(b.query.ltime - a.query.ltime)",
    tests: ["test/serf/expiry_test.ts"],
  },
  {
    effect: "an event longer than the limit is sent, and reaches nobody",
    file: "lib/serf/user_events.ts",
    right: "if (body.length > limit) {",
    wrong: "if (body.length > 2 * limit) {",
    tests: ["test/serf/user_events_test.ts"],
  },
  {
    effect:
      "events that arrive together are delivered in the order of the packet",
    file: "lib/serf/order/event_order.ts",
    right: "this.#held.splice(this.#indexFor(held), 0, held);",
    wrong: "this.#held.push(held);",
    tests: ["test/serf/order/event_order_test.ts"],
  },
];

const QUERIES: readonly Mutation[] = [
  {
    effect: "a query with `-tag` is answered by all members",
    file: "lib/serf/query/arrival.ts",
    right: `const decision = evaluateFilters(query.filters, core, test);`,
    wrong:
      `const decision = evaluateFilters(query.filters.slice(0, 0), core, test);`,
    tests: ["test/serf/query/arrival_test.ts"],
  },
  {
    effect: "`serf query` ends before the slowest member has answered",
    file: "lib/serf/query/running_query.ts",
    right: "if (!isDone(name)) return false;",
    wrong: "if (!isDone(name)) return true;",
    tests: ["test/serf/query/running_query_test.ts"],
  },
  {
    effect: "`serf query` shows an answer twice if it was relayed",
    file: "lib/serf/query/running_query.ts",
    right: "senders.add(from);",
    wrong: "",
    tests: ["test/serf/query/conflict_test.ts"],
  },
  {
    effect: "a handler that answers too late is told that all is well",
    file: "lib/serf/query/reply_sender.ts",
    right: "if (this.#core.nowMs > query.deadlineMs) {",
    wrong: "if (this.#core.nowMs > 2 * query.deadlineMs) {",
    tests: ["test/serf/query/reply_sender_test.ts"],
  },
  {
    effect: "answers with `-relay-factor` only come straight",
    file: "lib/serf/query/reply_sender.ts",
    right: "core.memberTable.size < relayFactor + 1",
    wrong: "core.memberTable.size > relayFactor + 1",
    tests: ["test/serf/query/reply_sender_test.ts"],
  },
  {
    effect: "the node that owns a name stops, and its namesake goes on",
    file: "lib/serf/query/conflict.ts",
    right: "isSameIp(holder.addr, advertiseAddr);",
    wrong: "!isSameIp(holder.addr, advertiseAddr);",
    tests: ["test/serf/query/conflict_test.ts"],
  },
  {
    effect: "a node gives up its name after one answer of many",
    file: "lib/serf/query/conflict.ts",
    right: "2 * responses >= voters",
    wrong: "responses <= voters",
    tests: ["test/serf/query/conflict_test.ts"],
  },
  {
    effect: "`serf keys -remove` runs before `-use` has ended",
    file: "lib/serf/query/key_manager.ts",
    right: "(other) => !isList || !other.isList",
    wrong: "(other) => !isList && other.isList",
    tests: ["test/serf/query/key_manager_test.ts"],
  },
  {
    effect: "`serf keys` counts a member that refuses a key as a success",
    file: "lib/serf/query/key_manager.ts",
    right: "if (!result) report.errors++;",
    wrong: "if (!result && message === undefined) report.errors++;",
    tests: ["test/serf/query/key_manager_test.ts"],
  },
];

const SNAPSHOTS: readonly Mutation[] = [
  {
    effect: "an agent that left joins its old cluster when it starts again",
    file: "lib/serf/snapshot/file.ts",
    right: "this.#members.clear();",
    wrong: "",
    tests: ["test/serf/snapshot/crash_test.ts"],
  },
  {
    effect: "an agent that crashed runs its last events again",
    file: "lib/serf/snapshot/snapshot.ts",
    right: "core.oldEventFilter.restored(nextLTime(this.#eventClock.time));",
    wrong: "core.oldEventFilter.restored(0n);",
    tests: ["test/serf/snapshot/rejoin_test.ts"],
  },
  {
    effect: "the snapshot of a busy agent fills the disk",
    file: "lib/serf/snapshot/snapshot.ts",
    right: "if (this.#bytes > this.#bytesMax) this.rewrite();",
    wrong: "",
    tests: ["test/serf/snapshot/snapshot_test.ts"],
  },
  {
    effect: "a member called `x\\nleave` makes all others forget their cluster",
    file: "lib/serf/snapshot/snapshot.ts",
    right: "const UNWRITABLE = /[\\n\\0]/;",
    wrong: "const UNWRITABLE = /[\\0]/;",
    tests: ["test/serf/snapshot/snapshot_test.ts"],
  },
  {
    effect: "an agent cannot start after a power failure",
    file: "lib/serf/snapshot/file.ts",
    right: "while (bytes[at] === NUL) at++;",
    wrong: "at++;",
    tests: ["test/serf/snapshot/file_test.ts"],
  },
  {
    effect: "an agent whose members were all down when it started stays alone",
    file: "lib/serf/snapshot/snapshot.ts",
    right: `this.#recordGone(name);
        return this.#recordFailed(member);`,
    wrong: "return this.#recordFailed(member);",
    tests: ["test/serf/snapshot/crash_test.ts"],
  },
];

const SWIM: readonly Mutation[] = [
  {
    effect: "a paused member loses its traffic, because the check never dials",
    file: "lib/swim/unreachability/unreachability_detector.ts",
    right: "if (index > 0) {",
    wrong: "if (index < 0) {",
    tests: ["test/swim/unreachability/unreachability_detector_test.ts"],
  },
  {
    effect: "a live member that was accused is shown as failed",
    file: "lib/swim/protocol/claims.ts",
    right: "isNewer(claimed, core.incarnation) ? claimed : core.incarnation,",
    wrong: "core.incarnation,",
    tests: ["test/swim/protocol/claims_test.ts"],
  },
  {
    effect: "a member fails as soon as any other says so",
    file: "lib/swim/refutation/reported_deaths.ts",
    right: "if (deathMs <= core.nowMs) return false;",
    wrong: "if (deathMs > 0) return false;",
    tests: ["test/swim/protocol/claims_test.ts"],
  },
  {
    effect: "a second node with a name in use takes it over",
    file: "lib/swim/protocol/claims.ts",
    right: `const isReclaimable = member.state === "left" ||`,
    wrong: `const isReclaimable = member.state !== "dead" ||`,
    tests: ["test/swim/protocol/claims_test.ts"],
  },
  {
    effect: "others that confirm a failure make it known no sooner",
    file: "lib/swim/protocol/claims.ts",
    right: "suspicion.timer.set(suspicion.deadlineMs(nowMs));",
    wrong: "",
    tests: ["test/swim/protocol/claims_test.ts"],
  },
  {
    effect:
      "members that cannot reach each other directly call each other failed",
    file: "lib/swim/protocol/probe.ts",
    right: `this.#end(running, { kind: "answeredAround" })`,
    wrong: "{}",
    tests: ["test/swim/protocol/probe_test.ts"],
  },
  {
    effect: "a cluster without UDP between its members falls apart",
    file: "lib/swim/protocol/probe.ts",
    right: "const onAnswer = () => round.answeredByStream();",
    wrong: "const onAnswer = () => {};",
    tests: ["test/swim/protocol/probe_test.ts"],
  },
  {
    effect: "an event reaches half of the members only after a round of gossip",
    file: "lib/swim/eager_push/eager_push.ts",
    right: `if (this.#hasFresh("others")) {
      // In a large`,
    wrong: `if (this.#hasFresh("others") && core.members.size < 3) {
      // In a large`,
    tests: ["test/swim/protocol/gossip_test.ts"],
  },
  {
    effect:
      "members that crashed long ago take memory, and their names, for good",
    file: "lib/swim/protocol/probe.ts",
    right: "members.forget(nowMs - config.profile.gossipToTheDeadMs);",
    wrong: "",
    tests: ["test/swim/protocol/claims_test.ts"],
  },
  {
    effect: "one host can use an agent to flood another with answers",
    file: "lib/swim/protocol/probe.ts",
    right: "if (!core.replies.admitPing(from)) return false;",
    wrong: "",
    tests: ["test/swim/metrics_test.ts"],
  },
  {
    effect: "the member table grows until the memory is full",
    file: "lib/swim/protocol/claims.ts",
    right: "if (core.members.size >= membersMax) {",
    wrong: "if (core.members.size >= 2 * membersMax) {",
    tests: ["test/swim/protocol/claims_test.ts"],
  },
];

const WIRE: readonly Mutation[] = [
  {
    effect: "an agent with a key accepts plaintext",
    file: "lib/wire/packet.ts",
    right: "if (!(cause instanceof WireError) || verifyIncoming) {",
    wrong: "if (!(cause instanceof WireError)) {",
    tests: ["test/wire/packet_test.ts"],
  },
  {
    effect: "clusters with different labels mix",
    file: "lib/wire/label.ts",
    right: "if (equalBytes(label, ours)) return;",
    wrong: "if (equalBytes(label, ours) || label.length > 0) return;",
    tests: ["test/wire/packet_test.ts"],
  },
  {
    effect: "a damaged packet is read as if nothing had happened",
    file: "lib/wire/packet.ts",
    right: "if (computed === received) return message;",
    wrong: "if (computed !== 0) return message;",
    tests: ["test/wire/packet_test.ts"],
  },
  {
    effect: "a packet of a kilobyte takes megabytes of memory",
    file: "lib/wire/packet.ts",
    right: "const lengthMax = Math.min(PACKET_BYTES_MAX, this.#bytesLeft);",
    wrong: "const lengthMax = PACKET_BYTES_MAX;",
    tests: ["test/wire/packet_test.ts"],
  },
  {
    effect: "HashiCorp's agents cannot read packets to old members",
    file: "lib/wire/packet.ts",
    right: "if (crc) packet = addCrc(packet);",
    wrong: "packet = addCrc(packet);",
    tests: ["test/wire/packet_test.ts"],
  },
];

/** Bugs whose effect shows in whole clusters, some of them after hours. */
const SCENARIOS: readonly Mutation[] = [
  {
    effect: "a leave from a busy cluster ends with a timeout",
    file: "lib/serf/member/leave.ts",
    right: "(isEnough) => this.#acked(isEnough)",
    wrong: "() => {}",
    tests: ["test/serf/member/leave_test.ts"],
  },
  {
    effect: "all members try to reach a failed one at each interval",
    file: "lib/serf/member/auto_join.ts",
    right: "failed.length / Math.max(1, memberTable.upCount)",
    wrong: "failed.length",
    tests: ["lab/sim/scenarios/day_test.ts"],
  },
  {
    effect: "the memory grows with each member that has come and gone",
    file: "lib/serf/member/member_table.ts",
    right: "this.#coordinates.forget(entry.node.name);",
    wrong: "",
    tests: ["lab/sim/scenarios/day_test.ts"],
  },
  {
    effect: "a member that returns after days is shown as leaving",
    file: "lib/serf/member/member_table.ts",
    right: "this.#intents.expire(config.recentIntentTimeoutMs, nowMs);",
    wrong: "",
    tests: ["lab/sim/scenarios/day_test.ts"],
  },
  {
    effect: "the halves of a cluster stay apart when the network is mended",
    file: "lib/serf/member/auto_join.ts",
    right: "this.#joins.seek(this.#withNameCheck(target), undefined);",
    wrong: "void target;",
    tests: ["lab/sim/scenarios/partition_test.ts"],
  },
  {
    effect: "`serf query -relay-factor` gets no more answers on a bad network",
    file: "lib/serf/query/reply_sender.ts",
    right: "core.memberTable.pickRelays(copies)",
    wrong: "core.memberTable.pickRelays(0 * copies)",
    tests: ["lab/sim/scenarios/query_test.ts"],
  },
  {
    effect: "`serf keys -encrypt` loses the members that have no key yet",
    file: "lib/wire/packet.ts",
    right: "if (this.#config.speaksBoth) this.#otherKey = PLAINTEXT;",
    wrong: "",
    tests: ["test/wire/packet_test.ts"],
  },
];

/** Bugs in the lists that programs follow. */
const VIEWS: readonly Mutation[] = [
  {
    effect: "a load balancer loses most of its servers within seconds",
    file: "lib/views/traffic.ts",
    right: "(rules?.viewShrinkPercent ?? 100) / 100",
    wrong: "(rules?.viewShrinkPercent ?? 100) / 1",
    tests: ["test/views/checks_test.ts"],
  },
  {
    effect: "an agent that is cut off believes that all others have failed",
    file: "lib/views/engine.ts",
    right: "return alive >= ISOLATION_MEMBERS_MIN",
    wrong: "return -alive >= ISOLATION_MEMBERS_MIN",
    tests: ["test/views/stable_list_test.ts"],
  },
  {
    effect: "a stranger at the address of a lost server gets its traffic",
    file: "lib/views/port_probes.ts",
    right: 'BROKEN_AFTER_FAILURES ? "silent" : "broken"',
    wrong: 'BROKEN_AFTER_FAILURES ? "silent" : "silent"',
    tests: ["lab/traffic/traffic_test.ts"],
  },
];

/** Bugs that only a restarted agent has. */
const RESTARTS: readonly Mutation[] = [
  {
    effect: "the timeout of a failed member begins again with each restart",
    file: "lib/serf/snapshot/snapshot.ts",
    right: "this.#left.get(name) ?? details?.failedMs",
    wrong: "this.#left.get(name)",
    tests: ["lab/restarts/twin_test.ts"],
  },
  {
    effect: "after a restart, the dashboard lacks the members that are down",
    file: "lib/views/view_driver.ts",
    right: "if (restored === undefined) return [name, undefined];",
    wrong: "if (!met) return [name, undefined];",
    tests: ["lab/restarts/twin_test.ts"],
  },
  {
    effect: "an agent that was off for a day brings back retired members",
    file: "lib/serf/snapshot/snapshot.ts",
    right: "return wallMs() - this.#ranMs > config.reconnectTimeoutMs;",
    wrong: "return false;",
    tests: ["lab/restarts/twin_test.ts"],
  },
];

export const ENGINE_MUTATIONS: readonly Mutation[] = [
  ...MEMBERS,
  ...EVENTS,
  ...QUERIES,
  ...SNAPSHOTS,
  ...SWIM,
  ...WIRE,
  ...SCENARIOS,
  ...VIEWS,
  ...RESTARTS,
];
