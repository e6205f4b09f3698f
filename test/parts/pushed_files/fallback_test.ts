/** A member that refuses its first version takes the newest that another member uses. */

import assert from "node:assert/strict";
import { testVirtual } from "../../tools/virtual/cluster.ts";
import { BODIES, CARRIER, FILE, Fleet, syncWith, USER } from "./fleet.ts";

const VALIDATING = syncWith({
  check: ["validate", "{file}"],
  reload: ["reload"],
});

testVirtual(
  "a new server takes the version in use, also after the others have restarted",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a");
    for (const text of ["old\n", "good\n", "a new\n", "new a\n"]) {
      await fleet.push(text);
    }
    await fleet.first.restart();
    await cluster.start(["new"], USER);
    await cluster.pause(10_000);
    assert.equal(fleet.fileOf("new"), "good\n");
    assert.doesNotMatch(fleet.loads("new"), /old|a new/);

    // The refusal is still reported, and the service is then left alone.
    await cluster.pause(120_000);
    const loads = fleet.loads("new");
    await cluster.pause(600_000);
    assert.equal(fleet.loads("new"), loads);
    assert.match((await fleet.config("status")).stdout, /new +refused it/);
    assert.equal((await fleet.push("fixed\n")).code, 0);
    assert.equal(fleet.fileOf("new"), "fixed\n");
  },
);

testVirtual(
  "a server that was new during a refused push takes the version in use when a user returns",
  async (cluster) => {
    const fleet = await Fleet.start(cluster);
    let isValid = true;
    cluster.install("validate", () => isValid ? 0 : 1);
    const [a] = await cluster.start(["a"], VALIDATING);
    await cluster.start(["carrier"], { ...USER, plugins: [] });
    await fleet.push("good\n");
    isValid = false;
    await fleet.push("typo\n");
    await a.stop("SIGINT");
    const [fresh] = await cluster.start(["new"], VALIDATING);
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("new"), undefined);

    await fresh.restart();
    fresh.install(
      "validate",
      ({ args }) => fresh.disk.readText(args.at(-1) ?? "") === "good\n" ? 0 : 1,
    );
    await a.restart();
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("new"), "good\n");
  },
);

testVirtual(
  "a new server takes no earlier version while another member uses the current one",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "straggler");
    await fleet.push("revoked\n");
    await fleet.push("straggler new\n");
    await cluster.start(["new"], USER);
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("straggler"), "revoked\n");
    assert.equal(fleet.fileOf("new"), undefined);
  },
);

testVirtual(
  "a member that has installed a version keeps its repair by hand, also after a restart",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    await fleet.push("revoked\n");
    await fleet.push("a b\n");
    await cluster.pause(120_000);
    fleet.first.disk.writeText(FILE, "repaired\n");
    await fleet.first.restart();
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("a"), "repaired\n");
  },
);

testVirtual(
  "an upgrade moves no member to an older version",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    for (const text of ["one\n", "a\n", "a b\n"]) await fleet.push(text);
    const b = cluster.at("b");
    await b.stop("SIGINT");
    const path = `${BODIES}/configs.json`;
    const entries = JSON.parse(b.disk.readText(path) ?? "");
    b.disk.writeText(
      path,
      JSON.stringify(entries.with(-1, { format: 1, serf: "0.3.0" })),
    );
    for (let i = 0; i < 2; i++) {
      await b.restart();
      await cluster.pause(120_000);
      assert.equal(fleet.fileOf("b"), "a\n");
    }
  },
);

testVirtual(
  "a restored member keeps the version that its file has",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a", "b");
    for (const text of ["one\n", "a\n", "a b\n"]) await fleet.push(text);
    const b = cluster.at("b");
    await b.stop("SIGINT");
    b.disk.remove(`${BODIES}/configs.json`);
    await b.restart();
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("b"), "a\n");
  },
);

testVirtual(
  "a new member keeps the current version if its public file has it already",
  async (cluster) => {
    const key = { encrypt_key: "AAAAAAAAAAAAAAAAAAAAAA==" };
    const fleet = await Fleet.start(cluster);
    const [a] = await cluster.start(["a"], { ...USER, ...key });
    await fleet.push("one\n");
    a.disk.writeText("/root/secret", "two\n", 0o600);
    await fleet.config("push", "app", "/root/secret");
    const [b] = await cluster.start(["b"], { ...CARRIER, ...key });
    b.disk.writeText(FILE, "two\n");
    await b.reload(USER);
    await cluster.pause(120_000);
    assert.deepEqual(
      [fleet.fileOf("a"), fleet.fileOf("b")],
      ["one\n", "two\n"],
    );
  },
);

testVirtual(
  "a fallback replaces a first file that stays because no reload works",
  async (cluster) => {
    const fleet = await Fleet.start(cluster);
    cluster.install("validate", () => 0);
    cluster.install(
      "reload",
      (_, { name }) => fleet.fileOf(name) === "good\n" ? 0 : 1,
    );
    await cluster.start(["a"], VALIDATING);
    for (const text of ["good\n", "bad\n"]) await fleet.push(text);
    await cluster.start(["new"], VALIDATING);
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("new"), "good\n");
  },
);

/** Writes the config to a second file too, after a check that takes 2 s. */
const TWO_PLUGINS = {
  ...CARRIER,
  plugins: [
    { use: "config-sync", config: "app", file: FILE, verify: ["verify"] },
    {
      use: "config-sync",
      name: "slow",
      config: "app",
      file: `${FILE}2`,
      check: ["slow", "{file}"],
    },
  ],
};

testVirtual(
  "a restored member keeps its version while one plug-in is still busy",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a");
    cluster.install("slow", async ({ args: [path = ""], pause }, { disk }) => {
      await pause(2_000);
      return disk.readText(path) === "a b\n" ? 1 : 0;
    });
    const [b] = await cluster.start(["b"], TWO_PLUGINS);
    for (const text of ["one\n", "a\n", "a b\n"]) await fleet.push(text);
    await cluster.pause(10_000);
    await b.stop("SIGINT");
    b.disk.remove(`${BODIES}/configs.json`);
    await b.restart();
    await cluster.pause(120_000);
    assert.deepEqual(
      [fleet.fileOf("b"), b.disk.readText(`${FILE}2`)],
      ["a\n", "a\n"],
    );
  },
);

testVirtual(
  "a plug-in that refuses all versions takes no other one back",
  async (cluster) => {
    const fleet = await Fleet.start(cluster, "a");
    cluster.install("slow", () => 1);
    for (const text of ["one\n", "a\n"]) await fleet.push(text);
    const [b] = await cluster.start(["b"], TWO_PLUGINS);
    await cluster.until("the file", () => fleet.fileOf("b") === "a\n");
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("b"), "a\n");
    assert.doesNotMatch(b.log, /tries the version/);
  },
);

testVirtual(
  "a member that was off during a refused push still tells which version it uses",
  async (cluster) => {
    const fleet = await Fleet.start(cluster);
    await cluster.start(["carrier"], CARRIER);
    const [a] = await cluster.start(["a"], USER);
    for (const text of ["old\n", "good\n"]) await fleet.push(text);
    await cluster.pause(1_000);
    await a.stop("SIGKILL");
    await cluster.pause(60_000);
    await fleet.push("a new\n");
    await a.restart();
    await cluster.start(["new"], USER);
    await cluster.pause(120_000);
    assert.equal(fleet.fileOf("new"), "good\n");
  },
);
