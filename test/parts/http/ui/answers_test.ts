import assert from "node:assert/strict";
import { entriesOf, memberOf } from "../../../../lib/parts/http/ui/answers.js";
import { TimelineFormatter } from "../../../../lib/parts/http/ui/event_text.js";
import { memberText } from "../../../../lib/parts/http/member_changes.ts";
import { viewMember } from "../../../tools/fake_agent.ts";

Deno.test("the dashboard says if a member gets traffic against its status", () => {
  const shown =
    (...member: Parameters<typeof viewMember>) => (getsTraffic?: boolean) => {
      const view = {
        ...viewMember(...member),
        ...(getsTraffic !== undefined && { getsTraffic }),
      };
      const { kind, traffic } = memberOf(JSON.parse(memberText(view)));
      return `${kind}: ${traffic}`;
    };
  const critical = shown("web1", { port: "80", check: "critical:http" });
  assert.equal(critical(), "critical: ");
  assert.equal(critical(true), "critical: still gets traffic");
  const failed = shown("web1", { port: "80" }, { status: "failed" });
  assert.equal(failed(), "failed: ");
  assert.equal(failed(true), "failed: still gets traffic");
  assert.equal(shown("db1", {}, { status: "failed" })(true), "failed: ");
  const healthy = shown("web1");
  assert.equal(healthy(), "alive: ");
  assert.equal(healthy(false), "alive: gets no traffic");
  assert.equal(shown("web1", { drain: "yes" })(), "drained: ");
});

Deno.test("a query with a file shows the file's size", () => {
  const data = { at: "2027-01-01T00:00:00Z", name: "rules", payload_bytes: 12 };
  assert.partialDeepStrictEqual(
    entriesOf({ event: "query-file", id: "1", data }, new TimelineFormatter()),
    [{ kind: "query", names: ["rules"], text: "a file of 12 bytes" }],
  );
});
