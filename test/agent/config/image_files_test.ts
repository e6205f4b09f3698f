import assert from "node:assert/strict";
import { readConfigPaths } from "../../../lib/agent/config/files.ts";
import { ignoredImageFiles } from "../../../lib/agent/config/image_files.ts";
import { mergeLayers } from "../../../lib/agent/config/layers.ts";
import { type Folder, tempFolder } from "../../tools/folder.ts";

const ORIGINAL = '{"leave_on_terminate": true}';
const SECRET = '{"rpc_auth": "0123456789abcdef"}';

function imageWith(files: Readonly<Record<string, string>>): Folder {
  return tempFolder({
    "image.json": ORIGINAL,
    "etc/serf.json": ORIGINAL,
    ...files,
  });
}

/** The files in the warnings of an agent that reads these paths. All are relative to the image. */
async function ignoredIn(image: Folder, ...paths: string[]): Promise<string[]> {
  const layers = await readConfigPaths(paths.map(image.at));
  const warnings = await ignoredImageFiles(mergeLayers(layers), layers, {
    directory: image.at("etc"),
    original: image.at("image.json"),
  });
  return warnings.map((warning) =>
    warning.slice(image.path.length + 1, warning.indexOf(" is not read"))
  );
}

Deno.test("ignoredImageFiles() names the user's files that are not read", async () => {
  using image = imageWith({
    "etc/secret.json": SECRET,
    "etc/typo.json": '{"encrypt_key": "x" "tgas": {}}',
  });
  assert.deepEqual(await ignoredIn(image), [
    "etc/secret.json",
    "etc/typo.json",
  ]);
  assert.deepEqual(await ignoredIn(image, "etc/secret.json"), [
    "etc/typo.json",
  ]);
  Deno.removeSync(image.at("etc/typo.json"));
  assert.deepEqual(await ignoredIn(image, "etc"), []);
});

Deno.test("ignoredImageFiles() tells the image's own file from one mounted over it", async () => {
  using image = imageWith({});
  assert.deepEqual(await ignoredIn(image), []);
  image.write("etc/serf.json", SECRET);
  assert.deepEqual(await ignoredIn(image), ["etc/serf.json"]);
});

Deno.test("ignoredImageFiles() is silent outside the image, and without the directory", async () => {
  using machine = tempFolder({ "etc/secret.json": SECRET });
  assert.deepEqual(await ignoredIn(machine), []);
  using image = tempFolder({ "image.json": ORIGINAL });
  assert.deepEqual(await ignoredIn(image), []);
});

Deno.test("ignoredImageFiles() follows the links of a Kubernetes volume", async () => {
  using image = imageWith({ "etc/..2026/secret.json": SECRET });
  Deno.symlinkSync("..2026", image.at("etc/..data"));
  Deno.symlinkSync("..data/secret.json", image.at("etc/secret.json"));
  assert.deepEqual(await ignoredIn(image), ["etc/secret.json"]);
  for (const path of ["etc", "etc/secret.json", "etc/..data"]) {
    assert.deepEqual(await ignoredIn(image, path), [], path);
  }
});

Deno.test("ignoredImageFiles() leaves out files with another purpose", async () => {
  using image = imageWith({
    "etc/keyring.json": '["5K9OtfP7efFrNKe5WCQvXvnaXJ5cWP0SvXiwe0kkjM4="]',
    "etc/tags.json": '{"role": "web"}',
    "etc/deploy.json": '{"role": "web"}',
    "etc/data.json": '{"workers": 4}',
    "etc/token": "rpc_auth: 0123456789abcdef",
    "etc/handler.sh": "role=web",
    "etc/secret.json.off": SECRET,
  });
  const settings = {
    keyring_file: image.at("etc/keyring.json"),
    tags_file: `${image.at("etc")}/../etc/tags.json`,
    event_handlers: [`deploy --settings=${image.at("etc/deploy.json")}`],
  };
  image.write("agent.json", JSON.stringify(settings));
  assert.deepEqual(await ignoredIn(image, "agent.json"), []);
  assert.deepEqual(await ignoredIn(image), [
    "etc/deploy.json",
    "etc/tags.json",
  ]);
});

Deno.test("ignoredImageFiles() quotes the path in the flag that it suggests", async () => {
  using image = imageWith({ "etc/my secret.json": SECRET });
  const [warning = ""] = await ignoredImageFiles(mergeLayers([]), [], {
    directory: image.at("etc"),
    original: image.at("image.json"),
  });
  assert.match(warning, / -config-file='.*my secret\.json'$/);
});
