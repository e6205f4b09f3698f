/**
 * The state of the page. Each change renders the page again.
 *
 * @typedef {object} Member
 * @property {string} name
 * @property {string} addr
 * @property {number} port
 * @property {string} status
 * @property {string} kind the status, or for an alive member its problem, such as `drained`
 * @property {string} traffic whether it gets traffic, if `kind` suggests the opposite; else empty
 * @property {Readonly<Record<string, string>>} tags
 * @property {number} sinceMs when it got its status
 *
 * @typedef {object} Entry an event in the timeline
 * @property {string} id
 * @property {number} [ms] on the agent's clock; a gap has none
 * @property {string} kind selects its icon
 * @property {readonly string[]} names members, or the name of the event
 * @property {string} text what happened, or the payload
 * @property {boolean} [isInternal] whether it is a query that agents answer themselves
 *
 * @typedef {object} Check
 * @property {string} name
 * @property {boolean} ok
 * @property {string} text
 *
 * @typedef {object} Held why programs get an older list of members
 * @property {boolean} isCold whether they get none yet
 * @property {string} text
 *
 * @typedef {"ok" | "note" | "warn" | "fail"} Level
 *
 * @typedef {object} Role its summary
 * @property {string} role
 * @property {Level} level
 * @property {number} servers
 * @property {number} healthy
 * @property {string} text
 * @property {readonly string[]} details
 * @property {readonly { name: string, state: string, gets_traffic: boolean }[]} members
 *
 * @typedef {object} Report the response of `/v1/roles`
 * @property {Level} level
 * @property {string} text the worst problem
 * @property {string} [doubt] why the agent may not see the whole cluster
 * @property {readonly Role[]} roles
 * @property {readonly { name: string, level: Level, text: string, caused_by_role?: string }[]} plugins
 *
 * @typedef {object} State
 * @property {Report | undefined} report absent until it arrives
 * @property {string | undefined} role the only role whose members are listed
 * @property {ReadonlyMap<string, Member>} members
 * @property {number | undefined} heardMs when the page asked for the members and the report that it
 * has, on the browser's clock
 * @property {Held | undefined} held
 * @property {import("./requests.js").Failure | undefined} failure why the page is
 * disconnected
 * @property {string | undefined} eventsError why events are missing
 * @property {string} self the name of the agent
 * @property {readonly Entry[]} entries newest first
 * @property {boolean} showsInternal whether the timeline lists internal queries
 * @property {ReadonlyMap<string, import("./layout.js").Coordinate>} coordinates
 * @property {readonly Check[]} checks
 * @property {readonly (readonly [string, string])[]} facts about the agent
 * @property {string} filter
 * @property {ReadonlySet<string>} hidden the kinds of members that are not listed
 * @property {string | undefined} selected the member in the middle of the map
 * @property {boolean} isSending whether the dialog is open
 * @property {string} tab the panel that a phone shows
 */

/** What the page has from its polls, before the first one. */
export const NOTHING_HEARD = {
  report: undefined,
  members: new Map(),
  heardMs: undefined,
  held: undefined,
  self: "",
  coordinates: new Map(),
  checks: [],
  facts: [],
};

/** @type {State} */
export const INITIAL = {
  ...NOTHING_HEARD,
  role: undefined,
  failure: undefined,
  eventsError: undefined,
  entries: [],
  showsInternal: false,
  filter: "",
  hidden: new Set(),
  selected: undefined,
  isSending: false,
  tab: "members",
};
