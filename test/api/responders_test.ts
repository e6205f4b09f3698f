import assert from "node:assert/strict";
import { ReceivedQuery } from "../../lib/api/node_event.ts";
import { Responders } from "../../lib/api/responders.ts";
import { utf8Text } from "../../lib/kit/bytes.ts";
import { queryEvent } from "../tools/samples.ts";
import { until } from "../tools/until.ts";

/** A table of responders, what was answered, and what was reported. */
function desk() {
  const answers: string[] = [];
  const reports: string[] = [];
  const responders = new Responders((text) => reports.push(text));
  const ask = (name: string, sourceNode = "n1") =>
    responders.handle(
      new ReceivedQuery(
        queryEvent({ name, sourceNode }),
        (_, payload) => answers.push(utf8Text(payload)),
      ),
    );
  return { responders, answers, reports, ask };
}

Deno.test("a synchronous responder answers immediately", () => {
  const { responders, answers, ask } = desk();
  responders.add("load", (query) => `${query.name} for ${query.from}`);
  ask("load");
  ask("other");
  assert.deepEqual(answers, ["load for n1"]);
});

Deno.test("a responder may be asynchronous, return bytes, or return nothing", async () => {
  const { responders, answers, reports, ask } = desk();
  const gate = Promise.withResolvers<string>();
  responders.add("slow", () => gate.promise);
  responders.add("bytes", () => Uint8Array.of(0x61));
  responders.add("silent", () => undefined);
  responders.add("empty", () => "");
  for (const name of ["slow", "bytes", "silent", "empty"]) ask(name);
  assert.deepEqual(answers, ["a", ""]);
  gate.resolve("at last");
  await until("the slow answer", () => answers.includes("at last"));
  assert.deepEqual(reports, []);
});

Deno.test("a name can have one responder at a time", () => {
  const { responders, answers, ask } = desk();
  const remove = responders.add("load", () => "1");
  assert.throws(() => responders.add("load", () => "2"), {
    name: "StateError",
    message: 'A responder for "load" already exists',
  });
  ask("load");
  remove();
  ask("load");
  const two = () => "2";
  responders.add("load", two)();
  const removeFirst = responders.add("load", two);
  removeFirst();
  responders.add("load", two);
  remove();
  removeFirst();
  ask("load");
  assert.deepEqual(answers, ["1", "2"], "an old hand does not remove the new");
});

Deno.test("at most 1024 responders run at a time", async () => {
  const { responders, answers, reports, ask } = desk();
  const gate = Promise.withResolvers<string>();
  responders.add("slow", () => gate.promise);
  for (let i = 0; i < 1_030; i++) ask("slow");
  assert.deepEqual(reports, [
    'Query "slow" from n1 was not answered: 1024 responders are running',
  ]);
  gate.resolve("done");
  await until("the answers", () => answers.length === 1_024);
  ask("slow");
  await until("one more", () => answers.length === 1_025);
});
