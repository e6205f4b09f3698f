/** The GitHub workflows: valid, safe, and complete. */

import assert from "node:assert/strict";
import { parse as parseYaml } from "yaml";
import pinned from "../../build/deno/package.json" with { type: "json" };
import { TARGETS } from "../../build/native.ts";
import { filesBelow, read } from "./tools.ts";

interface Workflow {
  readonly on: Record<string, { readonly tags?: string[] } | null>;
  readonly permissions: Record<string, string>;
  readonly jobs: Record<string, {
    readonly permissions?: Record<string, string>;
    readonly strategy?: {
      readonly matrix: { readonly include: Record<string, string>[] };
    };
    readonly "runs-on"?: string;
    readonly uses?: string;
    readonly needs?: string;
    readonly env?: Record<string, string>;
    readonly container?: { readonly options: string };
    readonly steps?: {
      readonly if?: string;
      readonly uses?: string;
      readonly run?: string;
      readonly with?: Record<string, string>;
    }[];
  }>;
}

Deno.test("the workflows are YAML, with few permissions and fixed versions", () => {
  const paths = filesBelow(".github/workflows");
  assert.equal(paths.length, 3);
  for (const path of filesBelow(".github")) {
    for (const [, action = ""] of read(path).matchAll(/uses: ([^.].*)$/gm)) {
      // By commit: whoever may move a tag could put other code under it.
      assert.match(action, /^[\w-]+\/[\w-]+@[\da-f]{40} # v\d+\.\d+\.\d+$/);
    }
  }
  for (const path of paths) {
    for (const [, image = ""] of read(path).matchAll(/image: (.*)$/gm)) {
      assert.match(image, /@sha256:[\da-f]{64}$/);
    }
    const workflow = parseYaml(read(path), { strict: true }) as Workflow;
    assert.deepEqual(workflow.permissions, { contents: "read" }, path);
    for (const { steps = [] } of Object.values(workflow.jobs)) {
      for (const { uses, run, with: inputs } of steps) {
        assert.ok((uses === undefined) !== (run === undefined), path);
        assert.ok(!uses?.startsWith("denoland/"), `${path} pins its own Deno`);
        // Otherwise git keeps the job's token, and every later step can read it.
        if (uses?.startsWith("actions/checkout@")) {
          assert.equal(inputs?.["persist-credentials"], false, path);
        }
      }
    }
    assert.ok(!read(path).includes("secrets."), path);
  }
});

function workflowOf(name: string): Workflow {
  return parseYaml(read(`.github/workflows/${name}`)) as Workflow;
}

/** The tasks that a job runs, in their order. */
function tasksOf({ steps = [] }: Workflow["jobs"][string]): string[] {
  const names = steps.flatMap(({ run = "" }) =>
    [...run.matchAll(/deno task ((?:lab )?\S+)/g)].map(([, name = ""]) => name)
  );
  const { tasks } = JSON.parse(read("deno.json"));
  const { tasks: ofLab } = JSON.parse(read("lab/tasks.json"));
  for (const name of names) {
    assert.ok(
      name.startsWith("lab ") ? name.slice(4) in ofLab : name in tasks,
      name,
    );
  }
  return names;
}

Deno.test("each push runs the suite with its permissions, and the smoke test on all targets", () => {
  const { on, jobs: { suite = {}, smoke = {} } } = workflowOf("ci.yml");
  assert.ok("push" in on);
  assert.match(suite.container?.options ?? "", /--privileged/);
  assert.equal(suite.steps?.[0]?.with?.["fetch-depth"], 0);
  assert.deepEqual(
    smoke.strategy?.matrix.include.map(({ target }) => target).sort(),
    Object.keys(TARGETS).sort(),
  );
  assert.deepEqual(tasksOf(smoke), ["compile", "smoke"]);
  assert.match(smoke.steps?.at(-1)?.uses ?? "", /upload-artifact/);
});

Deno.test("each push runs the short tier on macOS", () => {
  const { macos = {} } = workflowOf("ci.yml").jobs;
  assert.match(macos["runs-on"] ?? "", /^macos-/);
  assert.deepEqual(tasksOf(macos), ["test"]);
});

Deno.test("each week, every search gets new seeds, and the libraries are audited", () => {
  const { on, jobs: { search = {}, libraries = {} } } = workflowOf(
    "weekly.yml",
  );
  assert.ok("schedule" in on);
  assert.match(search.env?.["SEED"] ?? "", /github\.run_number/);
  const steps = (search.strategy?.matrix.include ?? [])
    .map(({ run = "" }) => ({ run }));
  assert.ok(steps.length > 0);
  assert.equal(tasksOf({ steps }).length, steps.length);
  for (const { run } of steps) assert.ok(run.includes('"$SEED"'), run);
  assert.equal(libraries.steps?.at(-1)?.run, "deno audit");
});

Deno.test("each week, the test of age runs with its full counts", () => {
  const { jobs: { age = {} } } = workflowOf("weekly.yml");
  assert.deepEqual(tasksOf(age), ["lab soak"]);
  assert.match(age.steps?.at(-1)?.run ?? "", /soak --age$/);
});

Deno.test("a release publishes the files that have passed, and signs them", () => {
  const { on, jobs: { ci, publish = {} } } = workflowOf("release.yml");
  assert.deepEqual(on["push"]?.tags, ["v*"]);
  assert.deepEqual(ci, { uses: "./.github/workflows/ci.yml" });
  assert.equal(publish.needs, "ci");
  assert.deepEqual(tasksOf(publish), ["release"]);
  assert.match(read(".github/workflows/release.yml"), /release -executables=/);
  assert.deepEqual(publish.permissions, {
    "contents": "write",
    "id-token": "write",
    "attestations": "write",
  });
  const signed = publish.steps?.flatMap(({ uses, with: inputs }) =>
    uses?.startsWith("actions/attest@") ? [inputs?.["subject-path"]] : []
  );
  assert.deepEqual(signed, [
    "dist/release/*",
    ["tar.gz", "zip", "deb", "rpm"].map((kind) => `dist/release/*.${kind}\n`)
      .join(""),
  ]);
});

Deno.test("a private repository publishes without attestations", () => {
  const { publish: { steps = [] } = {} } = workflowOf("release.yml").jobs;
  assert.match(steps.at(-1)?.run ?? "", /^gh release create /);
  for (const { if: condition, ...step } of steps) {
    const text = JSON.stringify(step);
    const isSigning = /actions\/attest|steps\.provenance/.test(text);
    const ifPublic = "${{ !github.event.repository.private }}";
    assert.equal(condition, isSigning ? ifPublic : undefined, text);
  }
});

Deno.test("hashes pin the Deno that checks and builds, from any registry", () => {
  const version = pinned.dependencies.deno;
  const { packages } = JSON.parse(
    read("build/deno/package-lock.json"),
  ) as { packages: Record<string, Record<string, string>> };
  for (const [path, entry] of Object.entries(packages)) {
    if (path === "") continue;
    assert.equal(entry["version"], version, path);
    assert.match(entry["integrity"] ?? "", /^sha512-/, path);
    assert.equal(entry["resolved"], undefined, path);
  }
  assert.ok("node_modules/deno" in packages);
});
