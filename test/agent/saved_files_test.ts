/**
 * Each kind of file that people write, in each form in which editors, systems and web pages
 * leave it.
 *
 * A form gives the same result as the clean file, or an error that names the cause. What
 * belongs to others, such as /etc/hosts, also keeps every byte outside of our block.
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { readTokensFile } from "../../lib/access/access_file.ts";
import { AgentCertificate } from "../../lib/parts/certificate.ts";
import { readConfigPaths } from "../../lib/agent/config/files.ts";
import { readKeyringFile } from "../../lib/access/keyring_file.ts";
import { readTagsFile } from "../../lib/agent/tags/tags_file.ts";
import { resolveProviderSeed } from "../../lib/agent/providers/resolve.ts";
import { equalBytes, utf8Bytes } from "../../lib/kit/bytes.ts";
import { encodeLossless } from "../../lib/kit/lossless_text.ts";
import { readPem } from "../../lib/net/pem.ts";
import { checkEntries } from "../../lib/parts/plugins/entry.ts";
import { previewOf } from "../../lib/parts/plugins/preview.ts";
import { readBlock } from "../../lib/parts/plugins/files/block.ts";
import { savedMembers } from "../../cmd/plugin/render.ts";
import { type EntryJson, rawEntry } from "../tools/plugins/harness.ts";
import { viewMember } from "../tools/fake_agent.ts";
import { tempFolder } from "../tools/folder.ts";

const CERTIFICATES = new URL("../access/certificates/", import.meta.url);
const pem = (name: string) =>
  Deno.readTextFileSync(new URL(name, CERTIFICATES));

Deno.test("readPem() reads a certificate with the \\\\n of JSON", async () => {
  const clean = pem("ca.pem");
  using folder = tempFolder({ ca: clean.replaceAll("\n", "\\n") });
  assert.equal(await readPem(folder.at("ca"), "certificate"), clean);
});

// --- The forms ----------------------------------------------------------------

/** Two keys with their values, each in a line of its own. */
const PAIRS = /(".*": .*),\n( *)(".*": .*[^,])(,?)\n/;

const FORMS = {
  "with a byte-order mark": (clean) => utf8Bytes(`\ufeff${clean}`),
  "in UTF-16, as PowerShell 5 writes": (clean) =>
    utf16(`\ufeff${clean.replaceAll("\n", "\r\n")}`, true),
  "in UTF-16, big-endian": (clean) => utf16(`\ufeff${clean}`, false),
  "with CRLF": (clean) => utf8Bytes(clean.replaceAll("\n", "\r\n")),
  "in ISO 8859-1": (clean) =>
    Uint8Array.from(clean, (letter) => letter.charCodeAt(0)),
  "with no-break spaces": (clean) => utf8Bytes(clean.replaceAll(" ", "\u00a0")),
  "with smart quotes": (clean) => utf8Bytes(clean.replace(/"(.*?)"/g, "“$1”")),
  "with an extra comma": (clean) =>
    utf8Bytes(clean.replace(/\n(\]|\})\n$/, ",\n$1\n")),
  "with its keys in reverse": (clean) =>
    utf8Bytes(clean.replace(PAIRS, "$3,\n$2$1$4\n")),
  "with keys in capitals": (clean) =>
    utf8Bytes(clean.replace(/"\w+":/g, (key) => key.toUpperCase())),
  "empty": () => new Uint8Array(0),
  "as a folder": () => undefined,
} satisfies Record<string, (clean: string) => Uint8Array | undefined>;

type Form = keyof typeof FORMS;

function utf16(text: string, isLittle: boolean): Uint8Array {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let i = 0; i < text.length; i++) {
    view.setUint16(2 * i, text.charCodeAt(i), isLittle);
  }
  return new Uint8Array(view.buffer);
}

/** What the error names for forms that give no result. */
type Causes = Partial<Record<Form, RegExp>>;

const ALWAYS: Causes = { "as a folder": /is a directory/ };
const IN_TEXT: Causes = {
  ...ALWAYS,
  "in ISO 8859-1": /in another encoding: save the file as UTF-8/,
};
const IN_JSON: Causes = {
  ...ALWAYS,
  "with no-break spaces":
    /line 2, column 1: .* the no-break space of a web page/,
  "with smart quotes":
    /line \d, column \d: a typographic quote from a word processor/,
  "with an extra comma": /line \d+, column 1: an extra comma in line \d/,
  "empty": /line 1, column 1: the file is empty/,
};

/** The programs that read these files know no UTF-16. */
const OF_OTHERS: Causes = {
  ...ALWAYS,
  "in UTF-16, as PowerShell 5 writes":
    /is in UTF-16, .* save the file as UTF-8/,
  "in UTF-16, big-endian": /is in UTF-16, .* save the file as UTF-8/,
};

// --- The kinds ----------------------------------------------------------------

interface Kind {
  readonly clean: string;
  readonly causes: Causes;
  /** What the product makes of the file. */
  read(path: string): Promise<unknown>;
}

const KINDS: Readonly<Record<string, Kind>> = {
  "a configuration file": {
    clean: `{
  "node_name": "web1",
  "tags": { "CITY": "Orléans" }
}
`,
    causes: { ...IN_TEXT, ...IN_JSON, "as a folder": /^No file in / },
    async read(path) {
      const [layer] = await readConfigPaths([path]);
      const { nodeName, tags, warnings = [] } = layer ?? {};
      if (nodeName === undefined) throw new Error(warnings.join());
      return { nodeName, tags };
    },
  },
  "a keyring": {
    clean: `[
  "cg8StVXbQJ0gPvMd9o7yrg==",
  "5K9OtfP7efFrNKe5WCQvXvnaXJ5cWP0SvXiwe0kkjM4="
]
`,
    causes: IN_JSON,
    read: readKeyringFile,
  },
  "a tags file": {
    clean: `{
  "ROLE": "web",
  "CITY": "Orléans"
}
`,
    causes: { ...IN_TEXT, ...IN_JSON },
    read: async (path) => new Map([...await readTagsFile(path) ?? []].sort()),
  },
  "a tokens file": {
    clean: `[
  {
    "name": "ci",
    "sha256": "${"ab".repeat(32)}",
    "allow": ["read"]
  }
]
`,
    causes: { ...IN_JSON, "with keys in capitals": /did you mean 'name'/ },
    read: readTokensFile,
  },
  "a file of seeds": {
    clean: "# in Orléans\n10.0.0.1\n\n10.0.0.2:7947\n",
    causes: { ...IN_TEXT, "empty": /contains no address/ },
    read: seedsIn,
  },
  "a file of seeds in JSON": {
    clean: '[\n  "10.0.0.1",\n  "10.0.0.2:7947"\n]\n',
    causes: { ...IN_JSON, "empty": /contains no address/ },
    read: seedsIn,
  },
  "a template": {
    clean: `Orléans
{% for s in servers %}{{ s.name }}:{{ s.tags["port"] }}
{% endfor %}`,
    causes: {
      ...IN_TEXT,
      "with smart quotes":
        /line 2, column 46: .* typographic quote from a word/,
      "empty": /template is empty/,
    },
    read: (template) =>
      preview({ use: "template", template, file: "/no/file" }),
  },
  "a list of saved members": {
    clean: `{
  "members": [
    {
      "name": "Orléans",
      "addr": "10.0.0.1:7946"
    }
  ]
}
`,
    causes: {
      ...IN_TEXT,
      ...IN_JSON,
      "with keys in capitals": /there is no list "members"/,
    },
    read: savedMembers,
  },
  "a certificate": {
    clean: `Orléans\n${pem("one.pem")}`,
    causes: { ...ALWAYS, "empty": /is empty/ },
    read: (path) => certificate({ tlsCertFile: path }),
  },
  "a private key": {
    clean: `Orléans\n${pem("one.key")}`,
    causes: { ...ALWAYS, "empty": /is empty/ },
    read: (path) => certificate({ tlsKeyFile: path }),
  },
  "the certificate of an authority": {
    clean: `Orléans\n${pem("ca.pem")}`,
    causes: { ...ALWAYS, "empty": /is empty/ },
    read: async (path) => blocksOf(await readPem(path, "certificate")),
  },
  "/etc/hosts": {
    clean: "127.0.0.1 localhost # in Orléans\n",
    causes: OF_OTHERS,
    read: (file) => blockIn({ use: "hosts", file }, "members"),
  },
  "haproxy.cfg": {
    clean: "# in Orléans\nbackend web\n    balance leastconn\n",
    causes: { ...OF_OTHERS, "empty": /has no line "/ },
    read: (file) => blockIn({ use: "haproxy", file, backend: "web" }, "web"),
  },
  "nutcracker.yml": {
    clean: "web:\n  hash: fnv1a_64 # in Orléans\n",
    causes: { ...OF_OTHERS, "empty": /has no line "/ },
    read: (file) => blockIn({ use: "twemproxy", file, pool: "web" }, "web"),
  },
};

function seedsIn(path: string): Promise<readonly string[]> {
  const signal = new AbortController().signal;
  return resolveProviderSeed(`file:${path}`, {
    signal,
    defaultPort: 7946,
    warn() {},
  });
}

/** What a plug-in would write. */
async function preview(entry: EntryJson): Promise<string> {
  const [checked] = await checkEntries([rawEntry(entry)]);
  assert.ok(checked);
  const member = viewMember("web1", { port: "80" }, { ip: "10.0.0.1" });
  return await previewOf(checked, [member]);
}

/** @returns the lines of our block; all else must stay as it is */
async function blockIn(
  entry: EntryJson,
  name: string,
): Promise<readonly string[]> {
  const block = readBlock(await preview(entry), name);
  assert.ok(block);
  const others = encodeLossless(block.others.join("\n"));
  assert.ok(equalBytes(others, await Deno.readFile(String(entry.file))));
  return block.lines;
}

async function certificate(
  files: { readonly tlsCertFile?: string; readonly tlsKeyFile?: string },
): Promise<string[]> {
  const { current: { cert, key } } = await AgentCertificate.open({
    tlsCertFile: fileURLToPath(new URL("one.pem", CERTIFICATES)),
    tlsKeyFile: fileURLToPath(new URL("one.key", CERTIFICATES)),
    ...files,
  });
  return blocksOf(cert + key);
}

/** PEM without the text around it, which means nothing. */
function blocksOf(text: string): string[] {
  return text.match(/^-----BEGIN [^-]*-----[^-]*/gm) ?? [];
}

// --- All together -------------------------------------------------------------

for (const [kind, { clean, causes, read }] of Object.entries(KINDS)) {
  Deno.test(`${kind} may have any form, or an error names the cause`, async (t) => {
    using folder = tempFolder({ file: clean });
    using empty = tempFolder();
    const path = folder.at("file");
    const right = await read(path);
    for (const [form, write] of Object.entries(FORMS)) {
      const bytes = write(clean);
      if (bytes !== undefined) await Deno.writeFile(path, bytes);
      const at = bytes === undefined ? empty.path : path;
      const message = causes[form as Form];
      await t.step(form, async () => {
        if (message === undefined) assert.deepEqual(await read(at), right);
        else await assert.rejects(read(at), { message });
      });
    }
  });
}
