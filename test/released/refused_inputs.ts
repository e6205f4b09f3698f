/** Inputs that would lose data, a key or a guard. A release has refused each, and all later ones must. */

import { configDir, type Input, KEY, longQuery } from "./inputs.ts";

const WITH_KEY = { encrypt_key: KEY };

const OF_0_2_0: readonly Omit<Input, "release">[] = [
  {
    what: "the only key in a second object",
    ...configDir({ "serf.json": `{},\n${JSON.stringify(WITH_KEY)}` }),
    prints: [/"encrypt_key" after the end of the settings/],
  },
  {
    what: "the only key after a comment and the end of the object",
    ...configDir({ "serf.json": `{}\n# The key\nencrypt_key: ${KEY}` }),
    prints: [/"encrypt_key" after the end of the settings/],
  },
  {
    what: "a token that an empty one replaces",
    ...configDir({ "serf.json": '{"rpc_auth": "secret", "rpc_auth": ""}' }),
    prints: [/"rpc_auth" appears twice/],
  },
  {
    what: "handlers that others replace",
    ...configDir({
      "serf.json": '{"event_handlers": ["a"], "event_handlers": ["b"]}',
    }),
    prints: [/"event_handlers" appears twice/],
  },
  ...[WITH_KEY, { rpc_auth: "secret" }, { bind: "127.0.0.1" }].map((guard) => ({
    what: `${Object.keys(guard)} only in a file that is not read`,
    ...configDir({ "serf.json": {}, "auth.conf": guard }),
    prints: [/auth\.conf has settings; rename it to auth\.json/],
  })),
  {
    what: "a key on the command line without its dash",
    ...configDir({ "serf.json": {} }, `encrypt=${KEY}`),
    prints: [/-encrypt is lost/],
  },
  {
    what: "a flag in the place of a variable that is not set",
    ...configDir({ "serf.json": {} }, "-node", `-encrypt=${KEY}`),
    prints: [/flag needs an argument: -node/],
  },
  {
    what: "a snapshot in the place of the keyring",
    ...configDir({
      "serf.json": { keyring_file: "DIR/a/ring", snapshot_path: "DIR/a/ring" },
      "a/ring": [KEY],
    }),
    prints: [/belongs to 'keyring_file'/],
  },
  {
    what: "a pushed file in the place of the keyring, which the agent writes",
    ...configDir({
      "serf.json": {
        keyring_file: "DIR/a/ring",
        plugins: [{ use: "config-sync", config: "keys", file: "DIR/a/ring" }],
      },
      "a/ring": [KEY],
    }),
    prints: [/belongs to 'keyring_file'/],
  },
  {
    what: "a plug-in that would replace the file that declares it",
    ...configDir({
      "serf.json": {
        plugins: [{ use: "config-sync", config: "a", file: "DIR/serf.json" }],
      },
    }),
    prints: [/belongs to the configuration/],
  },
  {
    what: "a list of servers in the place of the tokens",
    ...configDir({
      "serf.json": {
        tokens_file: "DIR/a/tokens",
        plugins: [{ use: "servers-file", file: "DIR/a/tokens" }],
      },
      "a/tokens": [],
    }),
    prints: [/belongs to 'tokens_file'/],
  },
  {
    what: "a template that would replace itself",
    ...configDir({
      "serf.json": {
        plugins: [{ use: "template", template: "DIR/t", file: "DIR/t" }],
      },
      "t": "{{ servers.size }}",
    }),
    prints: [/must not be the template itself/],
  },
  ...["299-200", "2000"].map((status) => ({
    what: `a check that would keep its member without traffic: ${status}`,
    ...configDir({
      "serf.json": {
        checks: [{ name: "up", http: "http://127.0.0.1:8080/", status }],
      },
    }),
    prints: [/"status" must be/],
  })),
  {
    what: "no seed that can be an address",
    ...configDir({ "serf.json": { retry_join: ["127.0.0.2,127.0.0.3"] } }),
    prints: [/has several addresses/],
  },
  {
    what: "leave with the name of another member",
    args: ["leave", "n2"],
    prints: [/serf force-leave NAME/],
  },
  {
    what: "a trial run of an action that has none",
    args: ["plugin", "remove", "web", "-dry-run"],
    prints: [/-dry-run does not apply to serf plugin remove/],
  },
];

export const REFUSED: readonly Input[] = [
  ...OF_0_2_0.map((input): Input => ({ ...input, release: "0.2.0" })),
  {
    what: "a query above a packet, which another member would never get",
    release: "0.2.9",
    ...longQuery(),
    prints: [/the size of a gossip packet/],
  },
  {
    what: "a negative port for pushed files, with which no agent starts",
    release: "0.2.11",
    ...configDir(
      { "serf.json": { bodies_dir: "DIR/bodies" } },
      "-bodies-port=-1",
    ),
    prints: [/invalid port -1/],
  },
];
