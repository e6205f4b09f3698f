import assert from "node:assert/strict";
import {
  denialText,
  sharingCommand,
  withDenial,
} from "../../lib/disk/denial.ts";
import { withoutDenial } from "../../lib/kit/wording.ts";
import { tempFolder } from "../tools/folder.ts";

function systemError(code: string): Error {
  return Object.assign(new Error(code), { code });
}

Deno.test(
  "denialText() describes the path, or the nearest directory that exists",
  {
    ignore: Deno.build.os === "windows",
  },
  () => {
    using folder = tempFolder({ file: "" });
    Deno.chmodSync(folder.path, 0o750);
    Deno.chmodSync(folder.at("file"), 0o604);
    const denied = new Error("wrapped", { cause: systemError("EACCES") });
    const text = (name: string) => denialText(folder.at(name), denied) ?? "";
    assert.match(
      text("file"),
      /^for the user \S+: \S+\/file has the owner \S+:\S+ and the mode 0604$/,
    );
    assert.ok(
      text("a/b").includes(
        `/a/b does not exist, and ${folder.path} has the owner`,
      ),
    );
    for (const name of ["file", "a/b"]) {
      assert.equal(withoutDenial(`denied ${text(name)}\nhint`), "denied\nhint");
    }
    assert.match(text("a/b"), /0750$/);
  },
);

Deno.test(
  "sharingCommand() gives one right, and opens no directory above the path",
  {
    ignore: Deno.build.os === "windows",
  },
  () => {
    using folder = tempFolder({ file: "" });
    Deno.chmodSync(folder.at("file"), 0o660);
    assert.match(`${sharingCommand(folder.at("file"))}`, /chmod g=r \S+file/);
    assert.match(`${sharingCommand(folder.path)}`, /chmod g=x /);
    assert.equal(sharingCommand(folder.at("hidden")), undefined);
  },
);

Deno.test("other errors than a denial get no explanation", () => {
  assert.equal(withDenial("text", "/", systemError("EROFS")), "text");
});
