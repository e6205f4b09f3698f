/**
 * The only file that `deno test` finds without arguments, as `deno.json` says. The real tests
 * need permissions, an executable and processes of their own, which `run.ts` provides.
 */

Deno.test("deno test", () => {
  throw new Error("Run `deno task test`, or `deno test -A FILE` for one file");
});
