/** The comparison of nginx's hand-written lines with members, before an installation. */

import assert from "node:assert/strict";
import { DemoSandbox } from "../../../../../demo/sandbox.ts";
import { configFindings } from "../../../../../lib/parts/plugins/kinds/nginx/inspect.ts";
import { HEADING } from "../../../../../lib/parts/plugins/kinds/nginx/takeover.ts";
import { viewMember } from "../../../../tools/fake_agent.ts";
import { lacks } from "../../../../tools/programs.ts";
import { PATH } from "../../web_servers.ts";

interface Site {
  /** The body of each upstream. "1 down;" stands for "server 10.0.0.1:80 down;", and "OURS" for the include. */
  readonly upstreams: readonly string[];
  /** The plug-in's file, if it exists. */
  readonly content?: string;
  /** Further tags of web2. */
  readonly tags?: Record<string, string>;
  readonly given?: readonly string[];
}

const PLACEHOLDER = "server 127.0.0.1:9 down;\n";
const WRITTEN = `${HEADING}\nserver 10.0.0.1:80;\n`;
const OTHER_PORT = "server 10.0.0.1:81; server 10.0.0.2:81;";
const BACKUP = /"server 10.0.0.2:80" of upstream u0 is a backup/;
const PORT = /has the port 81, but the member has 80/;

/** Each site with the text of its stop, if it has one. */
const SITES: Readonly<Record<string, [Site, RegExp?]>> = {
  "plain lines": [{ upstreams: ["1; 2 weight=3; OURS"], content: PLACEHOLDER }],
  "a backup": [
    { upstreams: ["1; 2 backup; OURS"], content: PLACEHOLDER },
    BACKUP,
  ],
  "a line that is down": [{ upstreams: ["1; 2 down;"] }, /web2 is not drained/],
  "a backup with its tag": [{
    upstreams: ["1; 2 backup;"],
    tags: { backup: "yes" },
  }],
  "a backup that also has a line in use": [{ upstreams: ["1; 2; 2 backup;"] }],
  "a backup before the include": [{ upstreams: ["1; 2 backup;"] }, BACKUP],
  "an include before the file": [
    { upstreams: ["1; 2 backup; OURS", "1; 2;"] },
    BACKUP,
  ],
  "an include of an empty file": [{
    upstreams: ["1; 2 backup; OURS"],
    content: "",
  }, BACKUP],
  "a file that nginx has never read": [{
    upstreams: ["1; 2 backup;"],
    content: WRITTEN,
  }, BACKUP],
  "an earlier installation": [{
    upstreams: ["1; 2 backup; OURS"],
    content: WRITTEN,
  }],
  "a second upstream that fits": [{ upstreams: ["1; 2 backup;", "1; 2;"] }],
  "another port": [{ upstreams: [OTHER_PORT] }, PORT],
  "another port beside an upstream that fits": [{
    upstreams: [OTHER_PORT, "1; 2;"],
  }],
  "another port than the user's, before the include": [{
    upstreams: [OTHER_PORT],
    given: ["port"],
  }],
  "another port than the user's": [
    {
      upstreams: [`${OTHER_PORT} OURS`],
      content: PLACEHOLDER,
      given: ["port"],
    },
    PORT,
  ],
  "another service with other machines": [{
    upstreams: [`${OTHER_PORT} server 10.0.0.9:81;`],
  }],
  "another service on one of the machines": [{
    upstreams: ["server 10.0.0.1:3000;"],
  }],
  "no upstream": [{ upstreams: [] }],
};

for (const [name, [site, stop]] of Object.entries(SITES)) {
  Deno.test(
    `nginx's takeover: ${name}`,
    { ignore: lacks("nginx") },
    async () => {
      await using stage = new DemoSandbox();
      const file = stage.write("serf.servers", site.content ?? "");
      if (site.content === undefined) Deno.removeSync(file);
      const upstreams = site.upstreams.map((body, i) =>
        `upstream u${i} { ${
          body.replace(/(?<=^|; )(\d)\b/g, "server 10.0.0.$1:80")
            .replace("OURS", `include ${file};`)
        } }`
      );
      const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map((each) => `${each}_temp_path ${file}.${each};`);
      const config = stage.write(
        "nginx.conf",
        `pid ${file}.pid; error_log stderr; events {}
      http { access_log off; ${[...temporary, ...upstreams].join("\n")} }`,
      );
      const members = [
        viewMember("web1", { port: "80" }),
        viewMember("web2", { port: "80", ...site.tags }),
      ];
      const findings = await configFindings(
        { file, port: "", server_args: "" },
        ["env", `PATH=${PATH.PATH}`, "nginx", "-c", config, "-T"],
        { given: new Set(site.given), members: () => Promise.resolve(members) },
      );
      const stops = findings.filter(({ stops }) => stops).map(({ text }) =>
        text
      );
      assert.match(stops.join(), stop ?? /^$/);
    },
  );
}
