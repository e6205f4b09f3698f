/**
 * Configurations, command lines and templates as people have them, untidy ones included. A
 * release has accepted each and done something sensible with it.
 *
 * Do not tidy an entry. Move it to `refused_inputs.ts` only if its result is wrong.
 */

import {
  configDir,
  type Input,
  KEY,
  longQuery,
  type TemplateInput,
} from "./inputs.ts";

const ENCRYPTS = /encrypt_key +\(set\)/;
const WITH_KEY = { encrypt_key: KEY };

function syncing(config: string, file: string): Record<string, unknown> {
  const plugins = [{ use: "config-sync", config, file }];
  return { ...WITH_KEY, bodies_dir: "DIR/bodies", plugins };
}

function checking(status: string): Pick<Input, "files" | "args"> {
  const checks = [{ name: "up", http: "http://127.0.0.1:8080/", status }];
  return configDir({ "serf.json": { checks } });
}

function listing(options: object): Pick<Input, "files" | "args"> {
  const plugins = [{ use: "servers-file", file: "DIR/servers", ...options }];
  return configDir({ "serf.json": { plugins } });
}

const FILES_BESIDE: readonly Input[] = [
  ...["serf.tmpl", "serf.j2", "serf.prev", "#serf.json#"].map((
    name,
  ): Input => ({
    what: `${name} beside the file with the key`,
    release: "0.1.2",
    ...configDir({ "serf.json": WITH_KEY, [name]: { encrypt_key: "${KEY}" } }),
    prints: [ENCRYPTS],
    warns: /has "encrypt_key", but only files ending in \.json are read/,
  })),
  {
    what: "an old file with a key, after the move to a keyring",
    release: "0.1.2",
    ...configDir({
      "serf.json": { keyring_file: "DIR/state/keyring" },
      "state/keyring": [KEY],
      "serf.before": WITH_KEY,
    }),
    warns: /serf\.before in DIR has "encrypt_key"/,
  },
  {
    what: "a template with a key that a flag gives",
    release: "0.1.2",
    ...configDir({ "serf.json": {}, "serf.in": WITH_KEY }, `-encrypt=${KEY}`),
    prints: [ENCRYPTS],
    warns: /serf\.in in DIR/,
  },
  {
    what: "a port and a handler that were switched off by renaming their file",
    release: "0.1.2",
    ...configDir({
      "serf.json": {},
      "debug.later": { http_addr: "127.0.0.1:7380", event_handlers: ["env"] },
    }),
    warns: /debug\.later in DIR has "http_addr", "event_handlers"/,
  },
  {
    what: "a file that is not read, with an empty key and default addresses",
    release: "0.1.2",
    ...configDir({
      "serf.json": {},
      "defaults.txt": {
        encrypt_key: "",
        bind: "0.0.0.0:7946",
        rpc_addr: "127.0.0.1:7373",
      },
    }),
    warns: /defaults\.txt in DIR/,
  },
  {
    what: "a copy that an editor on Windows has saved",
    release: "0.1.1",
    ...configDir({ "serf.json": WITH_KEY, "serf.json.txt": WITH_KEY }),
    prints: [ENCRYPTS],
    warns: /serf\.json\.txt in DIR/,
  },
  {
    what: "only a file that is not read, without a guard",
    release: "0.1.1",
    ...configDir({ "serf.conf": { log_level: "info" } }),
    warns: /serf\.conf in DIR has "log_level"/,
  },
  {
    what: "the YAML from which the JSON is generated",
    release: "0.2.0",
    ...configDir({
      "serf.json": WITH_KEY,
      "serf.yaml": `encrypt_key: ${KEY}\nbind: 10.0.0.1\n`,
    }),
    prints: [ENCRYPTS],
    warns: /serf\.yaml in DIR has "encrypt_key", "bind"/,
  },
  {
    what: "scripts, notes and the files of other programs",
    release: "0.2.0",
    ...configDir({
      "serf.json": {},
      "rotate.sh": "#!/bin/sh\nencrypt_key=$(serf keygen)\n",
      "README": "encrypt_key: ask the team\n",
      "compose.yaml": "services:\n  web:\n    bind: 10.0.0.1\n",
      "serf.toml": '# encrypt_key = "none yet"\n',
    }),
  },
];

const UNTIDY_FILES: readonly Input[] = [
  {
    what:
      "a file of a role for HashiCorp's agent, with every key and a brace too many",
    release: "0.1.0",
    ...configDir({
      "10-site.json": { node_name: "a", profile: "wan" },
      "20-role.json":
        '{"Node_Name": "", "profile": "", "advertise": "", "discover": "",\r\n' +
        '"start_join": [], "tags": {}, "event_handlers": null, "protocol": 0}}',
    }),
    prints: [/node_name +a /, /profile +wan /],
    warns: /'profile' in DIR\/20-role\.json is empty and has no effect/,
  },
  ...[
    "# To rotate, set encrypt_key = the new one",
    "# label: generated",
    "// rpc_auth: see the vault",
    "/* Before:\n   bind = 10.0.0.1 */",
  ].map((comment): Input => ({
    what: `a comment after the object: ${JSON.stringify(comment)}`,
    release: "0.1.2",
    ...configDir({ "serf.json": `{"node_name": "a"}\n${comment}\n` }),
    prints: [/node_name +a /],
    warns: /the text after them is ignored$/m,
  })),
  {
    what: "a file that a script has appended twice",
    release: "0.1.1",
    ...configDir({ "serf.json": `${JSON.stringify(WITH_KEY)}\n`.repeat(2) }),
    prints: [ENCRYPTS],
    warns: /the text after them is ignored: "encrypt_key"/,
  },
  {
    what: "a second object without a guard",
    release: "0.1.1",
    ...configDir({ "serf.json": '{"profile": "wan"}\n{"log_json": true}' }),
    prints: [/profile +wan /],
    warns: /the text after them is ignored: "log_json"/,
  },
  {
    what: "an address that a later line of the file replaces",
    release: "0.1.1",
    ...configDir({ "serf.json": '{"bind": "0.0.0.0",\n"bind": "127.0.0.1"}' }),
    prints: [/bind +127\.0\.0\.1 /],
    warns: /"bind" appears twice/,
  },
  {
    what: "a number that a template has calculated",
    release: "0.1.1",
    ...configDir({ "serf.json": { expect: 2.5 } }),
    prints: [/expect +2 /],
    warns: /"expect" is 2\.5 and counts as 2/,
  },
  {
    what: "a generated file with empty texts for all that is not set",
    release: "0.1.2",
    ...configDir({
      "10-site.json": {
        node_name: "a",
        bind: "127.0.0.1",
        label: "prod",
        cluster_name: "eu",
        snapshot_path: "DIR/snapshot",
      },
      "20-generated.json": {
        node_name: "",
        bind: "",
        label: "",
        cluster_name: "",
        snapshot_path: "",
      },
    }),
    prints: [
      /node_name +a /,
      /bind +127\.0\.0\.1 /,
      /label +prod /,
      /cluster_name +eu /,
      /snapshot_path +DIR\/snapshot /,
    ],
    warns: /'label' in DIR\/20-generated\.json is empty and has no effect/,
  },
  {
    what: "a later file that closes the HTTP port",
    release: "0.2.0",
    ...configDir({
      "10-site.json": { http_addr: "127.0.0.1:7380" },
      "20-host.json": { http_addr: "" },
    }),
    prints: [/http_addr +\(none\) /],
    warns: /'http_addr' in DIR\/20-host\.json overrides/,
  },
  {
    what: "a later file with tags in the place of a file of tags",
    release: "0.2.0",
    ...configDir({
      "10-site.json": { tags_file: "DIR/tags" },
      "20-host.json": { tags_file: "", tags: { role: "web" } },
    }),
    prints: [/tags +role=web /],
    warns: /'tags_file' in DIR\/20-host\.json overrides/,
  },
  {
    what: "a wrong seed among right ones",
    release: "0.1.1",
    ...configDir({ "serf.json": { retry_join: ["127.0.0.2", "${SEED_2}"] } }),
    warns: /'retry_join': '\$\{SEED_2\}' is not an address/,
  },
  {
    what: "a token that a template has not filled in",
    release: "0.2.0",
    ...configDir({ "serf.json": { rpc_auth: "<no value>" } }),
    prints: [/rpc_auth +\(set\)/],
    warns: /'rpc_auth' looks like a placeholder/,
  },
];

const CHECKS_AND_PLUGINS: readonly Input[] = [
  ...["200-999", "0-399", "200,399-300"].map((status): Input => ({
    what: `a check with the status ${status}`,
    release: "0.1.2",
    ...checking(status),
  })),
  {
    what: "the name of a port with a colon",
    release: "0.1.2",
    ...listing({ port: "http:alt" }),
    warns: /names the tag "port\.http:alt"/,
  },
  {
    what: "a list for a status that no member has",
    release: "0.1.2",
    ...listing({ where: { status: "draining" } }),
    warns: /no member has the status "draining"/,
  },
  {
    what: "settings that are pushed into the folder of the configuration",
    release: "0.1.2",
    ...configDir({ "serf.json": syncing("serf", "DIR/50-pushed.json") }),
  },
  {
    what: "tokens that are pushed",
    release: "0.1.2",
    ...configDir({
      "serf.json": syncing("tokens", "DIR/state/tokens"),
      "access.json": { tokens_file: "DIR/state/tokens" },
      "state/tokens": [],
    }),
  },
  {
    what: "a pushed file with a name that nobody can push",
    release: "0.1.2",
    ...configDir({ "serf.json": syncing("my app", "DIR/app.conf") }),
    warns: /"config" must be a name/,
  },
  {
    what: "a template that writes the seeds for the next start",
    release: "0.1.2",
    ...configDir({
      "serf.json": {
        plugins: [{
          use: "template",
          template: "DIR/seeds.liquid",
          file: "DIR/seeds.json",
          format: "json",
        }],
      },
      "seeds.liquid": '{"retry_join": {{ members | map: "addr" }}}',
    }),
  },
];

const COMMAND_LINES: readonly Input[] = [
  {
    what: "a word that hides a key which a file gives, too",
    release: "0.1.1",
    ...configDir(
      { "serf.json": WITH_KEY },
      "-replay",
      "true",
      `-encrypt=${KEY}`,
    ),
    prints: [ENCRYPTS],
    warns: /Ignoring argument 5/,
  },
  {
    what: "a word that hides a port",
    release: "0.1.1",
    ...configDir({ "serf.json": {} }, "", "-http-addr=127.0.0.1:7380"),
    warns: /Ignoring argument 4/,
  },
  {
    what: "a time that a script has calculated",
    release: "0.1.2",
    args: ["timeline", "-since=0s"],
    warns: /is an empty time range/,
  },
  {
    what: "a flag that a wrapper adds to every action",
    release: "0.1.1",
    args: ["plugin", "status", "-dir=DIR"],
    warns: /Ignoring -dir/,
  },
  {
    what: "a flag after the arguments of a command without a payload",
    release: "0.2.0",
    args: ["tags", "-set", "a=1", "b=2", "-rpc-auth="],
    prints: [/Successfully updated/],
    warns: /-rpc-auth follows an argument/,
  },
  {
    what: "leave with the agent's own name",
    release: "0.1.2",
    args: ["leave", "n1"],
    prints: [/Graceful leave complete/],
  },
  {
    what: "leave with a variable that is not set",
    release: "0.1.2",
    args: ["leave", ""],
    prints: [/Graceful leave complete/],
    warns: /Argument 2 is empty/,
  },
];

const LONG_QUERIES: readonly Input[] = [
  {
    what: "a query above a packet for the agent itself",
    release: "0.2.8",
    ...longQuery("-node=n1"),
    prints: [/Ack from 'n1'/],
  },
  {
    what: "a query above a packet that names several members",
    release: "0.2.8",
    ...longQuery("-node=n1", "-node=n2"),
  },
];

export const ACCEPTED: readonly Input[] = [
  {
    what: "a negative port for pushed files, which are turned off",
    release: "0.2.10",
    ...configDir({ "serf.json": {} }, "-bodies-port=-1"),
  },
  ...FILES_BESIDE,
  ...UNTIDY_FILES,
  ...CHECKS_AND_PLUGINS,
  ...COMMAND_LINES,
  ...LONG_QUERIES,
];

export const ACCEPTED_TEMPLATES: readonly TemplateInput[] = [
  {
    release: "0.1.2",
    text: '{% for s in servers | sort: "name" %}{{ s.name }} {% endfor %}',
    gives: "web1 web2 ",
    warns: /has no effect after the list of a loop/,
  },
  {
    release: "0.1.2",
    text:
      '{% for s in servers %}{% if s.port != "80" %}{{ s.port }} {% endif %}{% endfor %}',
    gives: "8080 8080 ",
  },
  {
    release: "0.1.2",
    text:
      '{% for s in servers %}{% if s.weight == "" %}1{% else %}{{ s.weight }}{% endif %} {% endfor %}',
    gives: "1 1 ",
  },
  {
    release: "0.1.1",
    text: '{% for s in servers %}{{ s.zone | default: "eu" }} {% endfor %}',
    gives: "eu eu ",
    warns: /"zone" does not exist/,
  },
  {
    release: "0.2.0",
    text:
      "{% for s in servers %}{% if s.tags.size > 0 %}{{ s.name }} {% endif %}{% endfor %}",
    gives: "web1 web2 ",
  },
  {
    release: "0.2.0",
    text: '{{ servers | map: "name" | join: ":" }}',
    gives: "web1:web2",
  },
];
