/** What follows a failed `reload` or `verify`, with whole agents in virtual time. */

import assert from "node:assert/strict";
import { digestOf } from "../../../../lib/parts/plugins/files/side_files.ts";
import {
  testVirtual,
  type VirtualCluster,
  type VirtualMember,
} from "../../../tools/virtual/cluster.ts";

const FILE = "/srv/app";
const REFUSALS = `/bodies/.app.${
  (await digestOf(FILE)).slice(0, 16)
}.serf.refused`;
const MINUTE_MS = 60_000;
const PUSHED = {
  use: "config-sync",
  config: "app",
  file: FILE,
  check: ["check", "{file}"],
  reload: ["reload"],
  verify: ["verify"],
};
const LIST = {
  use: "template",
  template: "/in",
  file: FILE,
  reload: ["reload"],
};

/** A member with a service that `reload` gives the file to. */
class RetrySite {
  /** Whether the command fails with this content. */
  fails: (command: string, content: string) => boolean = () => false;
  #reloads: string[] = [];

  private constructor(
    readonly cluster: VirtualCluster,
    readonly member: VirtualMember,
  ) {
    cluster.install("check", () => 0);
    cluster.install("verify", () => Number(this.fails("verify", this.file)));
    cluster.install("reload", () => {
      this.#reloads.push(this.file);
      return Number(this.fails("reload", this.file));
    });
  }

  /** @param content what the service runs with; by default it has no file yet */
  static async start(
    cluster: VirtualCluster,
    plugin: object,
    content?: string,
  ): Promise<RetrySite> {
    const [member] = await cluster.start(["a"], {
      bodies_dir: "/bodies",
      profile: "wan",
      tags: { v: content ?? "" },
    });
    const site = new RetrySite(cluster, member);
    member.disk.mkdir("/srv");
    member.disk.writeText("/in", "{{ members[0].tags.v }}");
    await member.reload({ plugins: [plugin] });
    if (content !== undefined && "config" in plugin) await site.push(content);
    await site.reloadsWithin(10_000);
    assert.equal(site.file, content ?? "none");
    return site;
  }

  get file(): string {
    return this.member.disk.readText(FILE) ?? "none";
  }

  async push(content: string): Promise<string> {
    this.member.disk.writeText("/pushed", content);
    return (await this.member.serf("config", "push", "app", "/pushed")).stdout;
  }

  /** Edits the template. `serf reload` waits for gossip too, so the cycles begin before it ends. */
  async editAndReload(): Promise<string> {
    await this.cluster.start(["b"], { profile: "wan" });
    this.member.configure({ tags: { ...await this.member.tags(), x: "1" } });
    this.member.disk.writeText("/in", "edited");
    return await this.output("reload");
  }

  async output(...args: string[]): Promise<string> {
    return (await this.member.serf(...args)).stdout;
  }

  /** Waits, and returns the files of all reloads since the last call. */
  async reloadsWithin(ms: number): Promise<string> {
    await this.cluster.pause(ms);
    return this.#reloads.splice(0).join(" ");
  }

  /** Changes the file in which the agent stores its refusals, and restarts the agent. */
  async editRefusals(
    edit: (stored: { refusals: unknown[][] }) => object,
  ): Promise<void> {
    const { disk } = this.member;
    await this.member.stop("SIGKILL");
    disk.writeText(
      REFUSALS,
      JSON.stringify(edit(JSON.parse(disk.readText(REFUSALS) ?? ""))),
    );
    await this.member.restart();
  }
}

testVirtual(
  "a pushed file whose reload fails once is in use soon afterwards",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    let failures = 1;
    site.fails = (command) => command === "reload" && failures-- > 0;
    assert.match(
      await site.push("new"),
      /refused it: reload: exit status 1\n +It is tried again at 20\S+Z, or at once after 'serf reload'/,
    );
    assert.equal(await site.reloadsWithin(11_000), "new old new");
    assert.match(await site.output("config", "status"), /a +in use\n$/);
  },
);

testVirtual(
  "a first file whose verify fails during a slow boot is in use without help",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED);
    const readyMs = cluster.nowMs + 20_000;
    site.fails = (command) => command === "verify" && cluster.nowMs < readyMs;
    await site.push("new");
    assert.equal(await site.reloadsWithin(90_000), "new none new");
    assert.equal(site.file, "new");
  },
);

testVirtual(
  "a pushed file gets one retry, also across a restart of the agent, and then waits for the operator",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED);
    site.fails = (command) => command === "verify";
    await site.push("new");
    assert.equal(await site.reloadsWithin(0), "new none");
    await site.member.restart();
    assert.equal(await site.reloadsWithin(30_000), "");
    assert.equal(await site.reloadsWithin(20 * MINUTE_MS), "new none");
    await site.member.restart();
    assert.equal(await site.reloadsWithin(10 * MINUTE_MS), "");
    for (const command of ["plugin status", "config status", "doctor"]) {
      const text = (await site.output(...command.split(" "))).replace(
        /\s+/g,
        " ",
      );
      assert.match(
        text,
        /tried again only after 'serf reload' on this member, or another push/,
        command,
      );
    }
    site.fails = () => false;
    assert.match(
      await site.output("reload"),
      /^Plug-in config-sync tries its file again/m,
    );
    assert.equal(await site.reloadsWithin(2_000), "new");
  },
);

testVirtual(
  "a file that broke a working service is tried again by one 'serf reload', and by nothing else",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    const { member } = site;
    site.fails = (command, content) =>
      command === "verify" && content === "bad";
    await site.push("bad");
    assert.equal(await site.reloadsWithin(10 * MINUTE_MS), "bad old");
    member.agent.signal("SIGHUP");
    await member.serf("reload", `-pid=${member.agent.pid}`);
    await member.restart();
    assert.equal(await site.reloadsWithin(10 * MINUTE_MS), "");
    await member.serf("reload");
    assert.equal(await site.reloadsWithin(10 * MINUTE_MS), "bad old");

    await member.restart();
    await cluster.spread();
    assert.match(await site.output("reload"), /^Warning: .* Push the file/m);
    assert.equal(await site.reloadsWithin(10 * MINUTE_MS), "");
    for (const command of ["plugin status", "config status", "doctor"]) {
      const text = await site.output(...command.split(" "));
      assert.match(text.replace(/\s+/g, " "), /only after another push/);
      assert.doesNotMatch(text, /'serf reload'/, command);
    }
    // Each push has its own attempt, even with the same content.
    await site.push("bad");
    site.fails = () => false;
    await member.serf("reload");
    assert.equal(await site.reloadsWithin(MINUTE_MS), "bad old bad");
  },
);

testVirtual(
  "'serf reload' gets one attempt with a first file that breaks a working service",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED);
    site.fails = (command, content) =>
      command === "verify" && content === "bad";
    await site.push("bad");
    await site.reloadsWithin(10 * MINUTE_MS);
    for (const expected of ["bad none", ""]) {
      await site.member.serf("reload");
      assert.equal(await site.reloadsWithin(MINUTE_MS), expected);
    }
  },
);

testVirtual(
  "two reloads during a slow check share one attempt",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    site.fails = (command, content) =>
      command === "verify" && content === "bad";
    await site.push("bad");
    await site.reloadsWithin(MINUTE_MS);
    cluster.install("check", ({ pause }) => pause(5_000).then(() => 0));
    await site.member.serf("reload");
    await cluster.pause(2_000);
    await site.member.serf("reload");
    assert.equal(await site.reloadsWithin(MINUTE_MS), "bad old");
  },
);

testVirtual(
  "'serf reload' keeps its attempt while the old file fails too",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    site.fails = (command) => command === "verify";
    await site.push("new");
    await site.reloadsWithin(10 * MINUTE_MS);
    for (let i = 0; i < 3; i++) {
      await site.member.serf("reload");
      assert.equal(await site.reloadsWithin(MINUTE_MS), "new old");
    }
    site.fails = () => false;
    await site.member.serf("reload");
    assert.equal(await site.reloadsWithin(MINUTE_MS), "new");
  },
);

testVirtual(
  "'serf reload' gets one attempt with a list, whose automatic retries go on",
  async (cluster) => {
    const site = await RetrySite.start(cluster, LIST, "old");
    site.fails = (_, content) => content === "new";
    await site.member.reload({ tags: { v: "new" } });
    await site.reloadsWithin(2 * MINUTE_MS);
    for (const expected of ["new old", "", ""]) {
      await site.member.serf("reload");
      assert.equal(await site.reloadsWithin(5_000), expected);
    }
    site.fails = () => false;
    assert.equal(await site.reloadsWithin(6 * MINUTE_MS), "new");
  },
);

testVirtual(
  "'serf reload' tries an edited template only once",
  async (cluster) => {
    const site = await RetrySite.start(cluster, LIST, "old");
    site.fails = (_, content) => content !== "old";
    await site.member.reload({ tags: { v: "new" } });
    await site.reloadsWithin(2_000);
    // The automatic retry is due 5 to 10 s after the attempt, which begins during the reload.
    const retryMs = cluster.nowMs + 5_000;
    await site.editAndReload();
    const leftMs = retryMs - cluster.nowMs;
    assert.ok(leftMs > 2_000, `${leftMs} ms`);
    assert.equal(await site.reloadsWithin(leftMs), "edited old");
  },
  4,
);

testVirtual(
  "a command that 'serf reload' has started does not prevent its retry",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    const { member } = site;
    cluster.install("slow", ({ pause }) => pause(10_000).then(() => 0));
    const other = { ...LIST, file: "/srv/other", reload: ["slow"] };
    await member.reload({ plugins: [PUSHED, other] });
    site.fails = (command, content) =>
      command === "verify" && content === "new";
    await site.push("new");
    await site.reloadsWithin(MINUTE_MS);
    site.fails = () => false;
    assert.match(await site.editAndReload(), /tries its file again/);
    assert.equal(await site.reloadsWithin(5_000), "new");
  },
);

testVirtual(
  "a retry that fails restores the operator's repair",
  async (cluster) => {
    const site = await RetrySite.start(cluster, LIST, "old");
    const { member } = site;
    site.fails = (_, content) => content === "new";
    await member.reload({ tags: { v: "new" } });
    await site.reloadsWithin(2_000);
    member.disk.writeText(FILE, "repaired");
    assert.match(await site.reloadsWithin(MINUTE_MS), /^(new repaired ?)+$/);
    assert.doesNotMatch(member.log, /Undid/);
    // A file that was deleted has nothing to keep.
    member.disk.remove(FILE);
    assert.match(await site.reloadsWithin(3 * MINUTE_MS), /^(new old ?)+$/);
    member.disk.writeText(FILE, "repaired");
    assert.match(
      await site.reloadsWithin(7 * MINUTE_MS),
      /^(new repaired ?)+$/,
    );
    site.fails = () => false;
    assert.equal(await site.reloadsWithin(30 * MINUTE_MS), "new");
    assert.match(member.log, /Undid a local change/);
  },
);

testVirtual(
  "a rollback does not load an edit that was made while the plug-in was in step",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    site.fails = (command, content) =>
      command === "verify" && content.startsWith("bad");
    await site.push("bad");
    await site.push("good");
    await site.reloadsWithin(10_000);
    let checks = 0;
    cluster.install("check", (_, { disk }) => {
      checks++;
      return Number(disk.readText("/srv/.app.serf.new") === "typo");
    });
    site.member.disk.writeText(FILE, "draft");
    await site.push("bad too");
    assert.equal(await site.reloadsWithin(MINUTE_MS), "bad too good");
    assert.equal(checks, 1);
    assert.match(site.member.log, /Undid a local change/);
    // The draft is still in the file after a change that the check refuses.
    await site.push("better");
    site.member.disk.writeText(FILE, "draft");
    await site.push("typo");
    await site.push("bad 3");
    assert.equal(await site.reloadsWithin(MINUTE_MS), "better bad 3 better");
    // Now the plug-in is stuck, so the same edit is a repair.
    site.member.disk.writeText(FILE, "draft");
    await site.push("bad 4");
    assert.equal(await site.reloadsWithin(MINUTE_MS), "bad 4 draft");
    assert.match(site.member.log, /WARN.*Restored and reloaded a local change/);
  },
);

testVirtual(
  "a draft does not become a repair because the template cannot be read",
  async (cluster) => {
    const site = await RetrySite.start(cluster, LIST, "old");
    const { member } = site;
    site.fails = (_, content) => content === "new";
    member.disk.writeText(FILE, "draft");
    member.disk.remove("/in");
    await member.serf("tags", "-set", "v=new");
    await site.reloadsWithin(2_000);
    member.disk.writeText("/in", "{{ members[0].tags.v }}");
    assert.match(await site.reloadsWithin(MINUTE_MS), /^(new old ?)+$/);
  },
);

testVirtual(
  "a rollback does not keep an edit that fails too",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    site.fails = (command, content) =>
      command === "verify" && content !== "old";
    await site.push("bad");
    await site.reloadsWithin(MINUTE_MS);
    site.member.disk.writeText(FILE, "typo");
    await site.push("worse");
    assert.equal(await site.reloadsWithin(10 * MINUTE_MS), "worse typo old");
    assert.match(site.member.log, /Undid a local change/);
    // A reload that is only a signal succeeds with any file, so the check must judge the edit.
    site.fails = (command, content) =>
      command === "verify" && content === "worst";
    cluster.install(
      "check",
      (_, { disk }) => Number(disk.readText("/srv/.app.serf.new") === "typo"),
    );
    site.member.disk.writeText(FILE, "typo");
    await site.push("worst");
    assert.equal(await site.reloadsWithin(10 * MINUTE_MS), "worst old");
  },
);

testVirtual(
  "a slow check of an edit does not delay the rollback",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    site.fails = (command, content) =>
      command === "verify" && content.startsWith("bad");
    await site.push("bad");
    await site.reloadsWithin(MINUTE_MS);
    site.member.disk.writeText(FILE, "repaired");
    const checkedBeside: string[] = [];
    cluster.install("check", async ({ pause }) => {
      checkedBeside.push(site.file);
      await pause(10_000);
      return 0;
    });
    await site.push("bad too");
    assert.equal(await site.reloadsWithin(MINUTE_MS), "bad too repaired");
    assert.deepEqual(checkedBeside, ["repaired", "repaired"]);
  },
);

testVirtual(
  "after a kill during a push, the next agent restores the good file, not an edit",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    const { member } = site;
    site.fails = (command, content) =>
      command === "verify" && content !== "old";
    await site.push("bad");
    await site.reloadsWithin(MINUTE_MS);
    const { fails } = site;
    member.disk.writeText(FILE, "typo");
    site.fails = () => (member.agent.signal("SIGKILL"), true);
    await site.push("worse");
    site.fails = fails;
    await member.restart();
    await site.reloadsWithin(10 * MINUTE_MS);
    assert.equal(site.file, "old");
  },
);

testVirtual(
  "an edit that is being undone is no fallback",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    let failures = 1;
    site.fails = () => failures-- > 0;
    site.member.disk.writeText(FILE, "edit");
    assert.equal(await site.reloadsWithin(5 * MINUTE_MS), "old old");
  },
);

testVirtual(
  "a file is not retried if the old one works as soon as the service may start again",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    const limitEndMs = cluster.nowMs + 10_000;
    site.fails = (command, content) =>
      command === "verify"
        ? content === "bad"
        : content === "old" && cluster.nowMs < limitEndMs;
    await site.push("bad");
    assert.match(await site.reloadsWithin(10 * MINUTE_MS), /^bad( old){2,}$/);
  },
);

testVirtual(
  "a staged push that fails does not cancel the retry of the current file",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    site.fails = (command) => command === "verify";
    await site.push("new");
    site.fails = (command, content) =>
      command === "verify" && content === "bad";
    site.member.disk.writeText("/bad", "bad");
    await site.member.serf("config", "push", "-canary=a", "app", "/bad");
    assert.equal(
      await site.reloadsWithin(2 * MINUTE_MS),
      "new old bad old new",
    );
  },
);

testVirtual(
  "while the old file's reload is repeated, the status promises nothing else",
  async (cluster) => {
    const site = await RetrySite.start(
      cluster,
      { ...PUSHED, check: undefined },
      "old",
    );
    site.fails = () => true;
    assert.match(
      await site.push("new"),
      /The old file is reloaded again within 30s/,
    );
    await cluster.pause(5 * MINUTE_MS);
    assert.match(
      await site.output("plugin", "status"),
      /tried again only after 'serf reload'/,
    );
  },
);

testVirtual(
  "'serf reload' says if it cannot ask for the retry",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    const { member } = site;
    site.fails = (command, content) =>
      command === "verify" && content === "bad";
    await site.push("bad");
    member.configure({ rpc_auth: "secret" });
    assert.match(await site.output("reload"), /^Warning: Cannot ask the plug/m);
  },
);

testVirtual("a cp that fails causes one warning", async (cluster) => {
  const site = await RetrySite.start(cluster, PUSHED, "old");
  cluster.install("cp", () => 1);
  for (const content of ["one", "two"]) await site.push(content);
  assert.equal(site.file, "two");
  assert.equal(site.member.log.match(/WARN.* in place/g)?.length, 1);
});

testVirtual(
  "a reload command that is changed back runs again",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    cluster.install("wrong", () => 1);
    await site.member.reload({ plugins: [{ ...PUSHED, reload: ["wrong"] }] });
    await cluster.pause(10_000);
    await site.member.restart({ plugins: [PUSHED] });
    assert.equal(await site.reloadsWithin(MINUTE_MS), "old");
  },
);

testVirtual(
  "a list is retried ever more rarely, until it is in use",
  async (cluster) => {
    const site = await RetrySite.start(cluster, LIST, "old");
    site.fails = (_, content) => content === "new";
    await site.member.serf("tags", "-set", "v=new");
    // The waits are 5 to 10 s, 10 to 20 s, and so on.
    assert.match(await site.reloadsWithin(5 * MINUTE_MS), /^(new old ?){5,6}$/);
    site.fails = () => false;
    assert.equal(await site.reloadsWithin(11 * MINUTE_MS), "new");
  },
);

testVirtual(
  "a list is in use within a minute after its program was stopped for long",
  async (cluster) => {
    const site = await RetrySite.start(cluster, LIST, "old");
    site.fails = () => true;
    await site.member.serf("tags", "-set", "v=new");
    await site.reloadsWithin(25 * MINUTE_MS);
    site.fails = () => false;
    assert.match(await site.reloadsWithin(MINUTE_MS), /new$/);
  },
);

testVirtual(
  "a reload command that is 'serf reload' does not cause its own next attempt",
  async (cluster) => {
    const site = await RetrySite.start(cluster, PUSHED, "old");
    let runs = 0;
    cluster.install(
      "reload",
      async (_, member) => (runs++, (await member.serf("reload")).code),
    );
    site.fails = (_, content) => content === "bad";
    await site.push("bad");
    await cluster.pause(MINUTE_MS);
    await site.member.serf("reload");
    await cluster.pause(5 * MINUTE_MS);
    assert.equal(runs, 4);
  },
);

for (const plugin of [PUSHED, LIST]) {
  const refuse = async (cluster: VirtualCluster): Promise<RetrySite> => {
    const site = await RetrySite.start(cluster, plugin, "old");
    site.fails = (_, content) => content === "new";
    if (plugin === PUSHED) await site.push("new");
    else await site.member.reload({ tags: { v: "new" } });
    await site.reloadsWithin(25_000);
    site.fails = () => false;
    return site;
  };

  testVirtual(
    `${plugin.use}: an upgrade does not retry a refusal of 0.2.5`,
    async (cluster) => {
      const site = await refuse(cluster);
      await site.editRefusals(({ refusals }) => ({
        refusals: refusals.map((each) => each.slice(0, 2)),
      }));
      assert.equal(await site.reloadsWithin(20 * MINUTE_MS), "");
      assert.match(
        await site.output("plugin", "status"),
        /only after 'serf reload'/,
      );
      // From its first attempt on, a list gets the usual retries.
      let failures = 1;
      site.fails = () => failures-- > 0;
      await site.member.serf("reload");
      assert.equal(
        await site.reloadsWithin(12_000),
        plugin === LIST ? "new old new" : "new old",
      );
    },
  );

  testVirtual(
    `${plugin.use}: a renamed member keeps its refusals, also those of 0.2.6`,
    async (cluster) => {
      const site = await refuse(cluster);
      await site.editRefusals((stored) => ({ ...stored, node: "former" }));
      assert.equal(await site.reloadsWithin(4_000), "");
    },
  );

  testVirtual(
    `${plugin.use}: a new reload command runs once, after a reload or a restart`,
    async (cluster) => {
      const site = await RetrySite.start(
        cluster,
        { ...plugin, reload: undefined },
        "old",
      );
      await site.member.reload({ plugins: [plugin] });
      assert.equal(await site.reloadsWithin(10_000), "old");
      await site.member.restart({
        plugins: [{ ...plugin, reload: ["reload", "-x"] }],
      });
      assert.equal(await site.reloadsWithin(10_000), "old");
      await site.member.restart();
      await site.member.reload({
        plugins: [{ ...plugin, reload: ["reload", "-x"], name: "renamed" }],
      });
      assert.equal(await site.reloadsWithin(2 * MINUTE_MS), "");
    },
  );
}

testVirtual(
  "without a directory, the agent notices a new reload command at a reload",
  async (cluster) => {
    const site = await RetrySite.start(cluster, LIST, "old");
    await site.member.restart({ bodies_dir: "" });
    assert.equal(await site.reloadsWithin(10_000), "");
    await site.member.reload({
      plugins: [{ ...LIST, reload: ["reload", "-x"] }],
    });
    assert.equal(await site.reloadsWithin(10_000), "old");
  },
);

testVirtual(
  "after a kill during a retry, the next agent restores the old list",
  async (cluster) => {
    const site = await RetrySite.start(cluster, LIST, "old");
    site.fails = (_, content) => content === "new";
    await site.member.reload({ tags: { v: "new" } });
    await site.reloadsWithin(2_000);
    site.fails = () => (site.member.agent.signal("SIGKILL"), true);
    await site.member.agent.exited;
    site.fails = () => false;
    await site.member.restart();
    assert.equal(await site.reloadsWithin(4_000), "new old");
  },
);
