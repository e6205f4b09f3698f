import assert from "node:assert/strict";
import { memberChanges } from "../../../lib/parts/http/member_changes.ts";
import type { RecordSource } from "../../../lib/parts/http/streams.ts";
import type { ViewMember } from "../../../lib/views/member.ts";
import type { Published } from "../../../lib/views/published.ts";
import { viewMember } from "../../tools/fake_agent.ts";

function listOf(index: string, members: readonly ViewMember[]): Published {
  return {
    index,
    members,
    current: members,
    retained: [],
    retainedText: "",
    forgotten: [],
    held: undefined,
  };
}

async function takeLines(source: RecordSource): Promise<string[]> {
  const records = await source.take() ?? [];
  return records.map(({ event, json }) => `${event} ${json}`);
}

Deno.test("memberChanges() gives a slow reader the changes that a fast one has already taken", async () => {
  const members = ["a", "b", "c"].map((name) => viewMember(name, {}));
  const view = {
    published: listOf("e-1", members),
    subscribe: () => () => {},
    trafficStatusOf: () => undefined,
    release() {},
    close() {},
  };
  const fast = memberChanges(view, "members", "e-1");
  const slow = memberChanges(view, "members", "e-1");

  view.published = listOf("e-2", members.slice(1));
  assert.deepEqual(await takeLines(fast), ['delete {"name":"a"}']);
  view.published = listOf("e-3", members.slice(2));
  assert.deepEqual(await takeLines(fast), ['delete {"name":"b"}']);
  assert.deepEqual(await takeLines(slow), [
    'delete {"name":"a"}',
    'delete {"name":"b"}',
  ]);
});
