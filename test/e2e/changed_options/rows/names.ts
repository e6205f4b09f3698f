/** The rows for the kinds that give members names. The effect is what the names resolve to. */

import { startDnsmasq } from "../../../../demo/dnsmasq/server.ts";
import { untilTrue } from "../../../tools/until.ts";
import { commandRow, type Row, type Target, WHERE } from "../row.ts";
import type { Site } from "../site.ts";

const NAME_OPTIONS = { domain: "a.test", shared_name: "web" };
const DOMAIN_ROWS: readonly Row[] = [
  { option: "domain", a: "a.test", b: "b.test" },
  { option: "domain", a: "a.test", b: undefined },
];
const SHARED_NAME_ROWS: readonly Row[] = [
  { option: "shared_name", a: "web", b: "www" },
  { option: "shared_name", a: "web", b: undefined },
];
/** All names that these rows may give out. */
const NAMES = ["web1", "web2", "web", "www"].flatMap((
  name,
) => [name, `${name}.a.test`, `${name}.b.test`]);
/** Nothing listens at the first address, so the plug-in cannot verify the names. */
const SERVER: Row = {
  option: "server",
  a: "127.0.0.1:$PORT4",
  b: "127.0.0.1:$PORT0",
};
const RNDC = ["rndc", "-k", "$DIR/rndc.key", "-s", "127.0.0.1", "-p$PORT1"];
/** By default, it would look up the name servers of the zone. */
const CHECKZONE = ["named-checkzone", "-i", "local"];

export const HOSTS: Target = {
  programs: [],
  entry: { use: "hosts", file: "$DIR/a", ...NAME_OPTIONS },
  start(site) {
    site.write("$DIR/a", "127.0.0.1 localhost\n");
    site.write("$DIR/b", "127.0.0.1 localhost other\n");
  },
  look: (site) => site.read(`${site.options.file}`).split("\n"),
  rows: [
    WHERE,
    ...DOMAIN_ROWS,
    ...SHARED_NAME_ROWS,
    { option: "file", a: "$DIR/a", b: "$DIR/b" },
    {
      option: "block",
      a: undefined,
      b: "web",
      advice: [{
        from: /The block "serf members" .* delete it, and run .serf reload/,
        async follow(site) {
          await site.untilWritten("$DIR/a", "BEGIN serf web");
          site.edit(
            "$DIR/a",
            /# BEGIN serf members[^]*# END serf members\n/,
            "",
          );
          await site.reload();
        },
      }],
    },
  ],
};

export const DNSMASQ: Target = {
  programs: ["dnsmasq", "dig"],
  entry: {
    use: "dnsmasq",
    file: "$DIR/hosts/a",
    server: SERVER.b,
    pid_file: "$DIR/dnsmasq.pid",
    ...NAME_OPTIONS,
  },
  async start(site) {
    // With `addn-hosts`, dnsmasq waits for SIGHUP. Only then is its pid file used.
    const needsSignal = site.options.name === "signalled";
    startDnsmasq(
      site.sandbox,
      site.port(0),
      needsSignal ? "addn-hosts" : "hostsdir",
    );
    await untilTrue(
      "dnsmasq answers",
      () => dig(site, ["web1"]).then(() => true),
    );
  },
  look: async (
    site,
  ) => [...await dig(site, NAMES), ...site.quote(`${site.options.file}`)],
  rows: [
    WHERE,
    ...DOMAIN_ROWS,
    ...SHARED_NAME_ROWS,
    SERVER,
    {
      option: "file",
      a: "$DIR/hosts/a",
      b: "$DIR/hosts/b",
      adviceAfterMove: {
        from: /dnsmasq also answers \S+ for \S+ which is no member's address/,
        follow: (site) => site.run(["rm", "$DIR/hosts/a"]),
      },
    },
    {
      option: "pid_file",
      a: "$DIR/missing.pid",
      b: "$DIR/dnsmasq.pid",
      others: { name: "signalled" },
      errors: { a: /missing\.pid/ },
    },
  ],
};

export const ZONE: Target = {
  programs: ["named", "rndc", "dig"],
  entry: {
    use: "zone",
    zone: "a.test",
    file: "$DIR/a.zone",
    shared_name: "web",
    server: SERVER.b,
    rndc: RNDC,
    checkzone: CHECKZONE,
  },
  async start(site) {
    const secret = crypto.getRandomValues(new Uint8Array(32)).toBase64();
    site.write(
      "$DIR/rndc.key",
      `key serf { algorithm hmac-sha256; secret "${secret}"; };\n`,
    );
    site.sandbox.start("named", ["-g", "-n1", "-c", writeNamedConf(site)]);
    await untilTrue(
      "BIND runs",
      async () =>
        (await site.run([...RNDC, "status"])).includes("up and running"),
    );
  },
  async look(site) {
    const zone = `${site.options.zone}`;
    const views = (site.options.views ?? ["_default"]) as string[];
    const lines = await dig(site, [zone, "AXFR"]);
    for (const view of views) {
      const status = await site.run([...RNDC, "zonestatus", zone, "IN", view]);
      lines.push(`${view} ${/^files: .*/m.exec(status)}`);
    }
    return lines.map((line) => line.replace(/\b\d{10}\b/, "SERIAL"));
  },
  rows: [
    WHERE,
    ...SHARED_NAME_ROWS,
    SERVER,
    {
      option: "zone",
      a: "a.test",
      b: "b.test",
      advice: [{ from: /no matching zone 'b\.test'/, follow: reconfigureBind }],
    },
    {
      option: "file",
      a: "$DIR/a.zone",
      b: "$DIR/b.zone",
      advice: [{
        from: /BIND has not loaded \S+b\.zone/,
        follow: reconfigureBind,
      }],
    },
    {
      option: "views",
      a: ["inside"],
      b: ["outside", "inside"],
      advice: [{ from: /no matching view 'outside'/, follow: reconfigureBind }],
    },
    { option: "name_servers", a: undefined, b: ["ns1.c.test", "ns2.c.test"] },
    { option: "ttl", a: undefined, b: "1m" },
    { ...commandRow("checkzone", CHECKZONE), showsAtNextWrite: true },
    commandRow("rndc", RNDC),
  ],
};

/** The records in the answers of the site's name server, sorted. */
async function dig(
  site: Site,
  questions: readonly string[],
): Promise<string[]> {
  const output = await site.run([
    "dig",
    "@127.0.0.1",
    "-p$PORT0",
    "+noall",
    "+answer",
    ...questions,
  ]);
  return [...new Set(output.match(/^[^;\n].*/gm))].sort();
}

/** Declares the zone as the site's options have it. The first view answers. Returns the path. */
function writeNamedConf(site: Site): string {
  const { zone, file, views } = site.options;
  const declaration = `zone "${zone}" { type primary; file "${file}"; };`;
  const zones = Array.isArray(views)
    ? views.map((view) => `view ${view} { ${declaration} };`).join("\n")
    : declaration;
  return site.write(
    "$DIR/named.conf",
    `include "$DIR/rndc.key";
options {
  directory "$DIR";
  listen-on port $PORT0 { 127.0.0.1; };
  listen-on-v6 { none; };
  allow-transfer { 127.0.0.1; };
  pid-file none;
  session-keyfile none;
  recursion no;
  notify no;
  dnssec-validation no;
};
controls { inet 127.0.0.1 port $PORT1 allow { 127.0.0.1; } keys { serf; }; };
${zones}
`,
  );
}

async function reconfigureBind(site: Site): Promise<void> {
  writeNamedConf(site);
  await site.run([...RNDC, "reconfig"]);
}
