import assert from "node:assert/strict";
import type { Scope } from "../../lib/access/permissions.ts";
import { checkNewScope, coversScope } from "../../lib/access/scope_patterns.ts";

Deno.test("coversScope() takes * for any text and the rest literally", () => {
  const cases: [pattern: string, scope: Scope, isCovered: boolean][] = [
    ["read", "read", true],
    ["read", "stream", false],
    ["admin", "keys", true],
    ["admin", "event:x", true],
    ["event:deploy", "event:deploy", true],
    ["event:deploy", "event:deploy2", false],
    ["event:deploy", "query:deploy", false],
    ["event:*", "event:", true],
    ["event:*", "event:a:b\n*", true],
    ["event:*", "query:a", false],
    ["event:web-*", "event:web-1", true],
    ["event:web-*", "event:web", false],
    ["event:*-1", "event:web-1", true],
    ["event:*-1", "event:web-2", false],
    ["event:a*a", "event:a", false],
    ["event:a*a", "event:aa", true],
    ["event:a*b*c", "event:a-c-b-c", true],
    ["event:a*b*c", "event:acb", false],
    ["event:a*b*c", "event:a-c", false],
    ["event:a*b*b", "event:a-b", false],
    ["tags:drain", "tags:drain.reason", true],
    ["tags:drain", "tags:role", false],
    ["tags:role", "tags:drain.reason", false],
    ["event:.", "event:x", false],
    ["tags:port.*", "tags:port.http", true],
    ["tags:port.*", "tags:portxhttp", false],
    ["rollout", "rollout", true],
    ["rollout", "rollout:deploy", true],
    ["rollout:*", "rollout", true],
    ["rollout:deploy", "rollout:deploy", true],
    ["rollout:deploy", "rollout:wipe", false],
    ["rollout:deploy*", "rollout", false],
  ];
  for (const [pattern, scope, isCovered] of cases) {
    checkNewScope(pattern);
    assert.equal(
      coversScope([pattern], scope),
      isCovered,
      `${pattern} and ${scope}`,
    );
  }
  assert.equal(coversScope([], "read"), false);
  assert.equal(coversScope(["join", "read"], "read"), true);
});

Deno.test("checkNewScope() says what would be right", () => {
  const cases: [pattern: string, message: RegExp][] = [
    ["event", /needs a name: 'event:NAME', or 'event:\*' for all/],
    ["event:", /needs a name/],
    ["rollout:", /needs a name/],
    ["reed", /unknown scope 'reed'; did you mean 'read'\?/],
    ["", /unknown scope ''/],
    ["*", /unknown scope '\*'/],
    ["read:x", /'read' takes no name/],
    [
      "event: deploy",
      /has a space that would become part of the scope; write 'event:deploy'/,
    ],
    [" read", /write 'read'/],
    ["event:a,read", /more than one scope; .*: 'event:a', 'read'/],
    ["read, event:a", /more than one scope; .*: 'read', 'event:a'/],
    ["event:a query:b", /more than one scope/],
    ["something else", /there are read, stream/],
    [`event:${"x".repeat(600)}`, /at most 512 characters, not 606/],
  ];
  checkNewScope("event:deploy web, then db");
  for (const [pattern, message] of cases) {
    assert.throws(() => checkNewScope(pattern), { message });
  }
});
