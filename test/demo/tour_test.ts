import assert from "node:assert/strict";
import { fitPage } from "../../demo/screen.ts";
import { renderTour, type TourTargets, typedDeno } from "../../demo/tour.ts";
import { tempFolder } from "../tools/folder.ts";

const TARGETS: TourTargets = {
  rpcAddress: "127.0.0.1:7373",
  dashboard: "http://127.0.0.1:7380/ui/#token=serf_ui_x",
  hasChaos: false,
  victim: { name: "n5", pid: 4711 },
};

Deno.test("typedDeno() names a command that the user has", {
  ignore: Deno.build.os === "windows",
}, () => {
  using folder = tempFolder();
  const deno = folder.write("deno", "");
  const env = { PATH: folder.path };
  assert.equal(typedDeno(deno, env), "deno");
  assert.equal(typedDeno("/my tools/deno", env), "'/my tools/deno'");
  // The user's own search path lacks the directory that npx has added.
  assert.equal(
    typedDeno(deno, { ...env, npm_command: "exec" }),
    `npx -y deno@${Deno.version.deno}`,
  );
});

Deno.test("renderTour() names the agent unless the commands find it by default", () => {
  const queryAt = (rpcAddress: string, addressVariable?: string) =>
    renderTour(
      { ...TARGETS, rpcAddress },
      { serf: "dist/serf", folder: undefined, addressVariable },
    ).find((line) => line.includes(" query "));
  assert.equal(
    queryAt("127.0.0.1:7373"),
    "  dist/serf query -results -where role=web load",
  );
  assert.equal(
    queryAt("127.0.0.1:40000"),
    "  dist/serf query -rpc-addr=127.0.0.1:40000 -results -where role=web load",
  );
  assert.match(
    queryAt("127.0.0.1:7373", "10.0.0.1:7373") ?? "",
    /-rpc-addr=127\.0\.0\.1:7373/,
  );
});

Deno.test("renderTour() offers to kill only an agent that runs, and not during chaos", () => {
  const tourWith = (targets: Partial<TourTargets>) =>
    renderTour(
      { ...TARGETS, ...targets },
      { serf: "serf", folder: undefined, addressVariable: undefined },
    ).join("\n");
  assert.match(tourWith({}), /kill .* 4711\n {2}serf why n5$/);
  assert.match(
    tourWith({ victim: { name: "n5", pid: undefined } }),
    /v2\nn5 is down.*\n {2}serf why n5$/,
  );
  assert.doesNotMatch(tourWith({ victim: undefined }), /kill|why/);
  assert.doesNotMatch(tourWith({ hasChaos: true }), /kill|why|rollout/);
});

Deno.test("fitPage() shortens the table, and never a command", () => {
  const command = "c".repeat(100);
  const table = Array.from({ length: 51 }, () => "t".repeat(200));
  const lines = fitPage(
    { table, reports: ["n2 killed"], footer: [command] },
    { columns: 80, rows: 24 },
  );
  // The command takes two rows, and the cursor one.
  assert.equal(lines.length, 22);
  assert.equal(lines[0]?.length, 79);
  assert.deepEqual(lines.slice(-5), [
    "... 34 more rows need a larger window",
    "",
    command,
    "",
    "n2 killed",
  ]);
});
