import assert from "node:assert/strict";
import {
  decodeJson,
  integer,
  list,
  object,
  openObject,
  optional,
  record,
  text,
} from "../../lib/kit/schema.ts";

const NODE = {
  name: text("Its name", { maxLength: 4, pattern: "^[a-z]+$" }),
  ports: optional(list(integer("A port", { maximum: 9 }), "", { maxItems: 2 })),
};

Deno.test("decodeJson() takes what the schema describes, and nothing else", () => {
  const taken = ['{"name":"web"}', '{"name":"web","ports":[1,9]}'];
  for (const json of taken) {
    assert.deepEqual(decodeJson(object(NODE), json), JSON.parse(json));
  }
  const refused = [
    "",
    "{",
    "null",
    '"web"',
    "{}",
    '{"name":1}',
    '{"name":"WEB"}',
    '{"name":"webby"}',
    '{"name":"web","ports":[10]}',
    '{"name":"web","ports":[1,2,3]}',
    '{"name":"web","rack":4}',
  ];
  for (const json of refused) {
    assert.equal(decodeJson(object(NODE), json), undefined, json);
  }
});

Deno.test("decodeJson() lets members of later releases say more", () => {
  const json = '{"name":"web","rack":4}';
  assert.deepEqual(decodeJson(openObject(NODE), json), JSON.parse(json));
  assert.equal(decodeJson(openObject(NODE), '{"rack":4}'), undefined);
});

Deno.test("decodeJson() treats a key that every object inherits like any other key", () => {
  for (const key of ["constructor", "toString", "__proto__"]) {
    const tags = record(text("A tag"), "Tags");
    const json = `{"${key}":"web"}`;
    assert.deepEqual(decodeJson(tags, json), JSON.parse(json), key);
    assert.equal(decodeJson(tags, `{"${key}":1}`), undefined, key);
    const node = `{"name":"web","${key}":4}`;
    assert.deepEqual(decodeJson(openObject(NODE), node), JSON.parse(node), key);
    assert.equal(decodeJson(object(NODE), node), undefined, key);
  }
});
