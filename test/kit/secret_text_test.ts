import assert from "node:assert/strict";
import {
  publicProgram,
  shownUrl,
  withoutSecrets,
  withoutSecretsIn,
} from "../../lib/kit/secret_text.ts";
import { processorMsOf } from "../tools/computing_time.ts";

Deno.test("withoutSecrets() hides what has the name of a secret, and nothing else", () => {
  const cases = {
    "curl -H 'X: k3y' http://10.0.0.1:9/a?t=k3y":
      "curl -H 'X: ***' http://10.0.0.1:9/a?***",
    'curl -H "Authorization: Bearer k3y" -u me:k3y x':
      'curl -H "Authorization: ***" -u me:*** x',
    "PGPASSWORD=k3y backup --api-key=k3y --token 'k3 y' -v":
      "PGPASSWORD=*** backup --api-key=*** --token *** -v",
    "curl -u=:k3y x": "curl -u=:*** x",
    "https://me:k3y@hooks.example.com/T0": "https://***@hooks.example.com/T0",
  };
  for (const [text, shown] of Object.entries(cases)) {
    assert.equal(withoutSecrets(text), shown);
  }
  for (
    const text of [
      "sudo -u app /opt/deploy.sh a:b",
      "rotate-tokens.sh --token-file /etc/serf/token -a",
      "http://127.0.0.1:8080/health",
      "consul-template -once; kill -HUP 1",
    ]
  ) assert.equal(withoutSecrets(text), text);
});

Deno.test("withoutSecretsIn() looks into lists, maps and objects", () => {
  assert.deepEqual(
    withoutSecretsIn([
      { script: "notify --token k3y", concurrency: 2 },
      new Map<string, unknown>([
        ["headers", new Map([["Host", "a"], ["Authorization", "Basic k3y"]])],
        ["exec", ["curl", "-H", "X: k3y", "--token", "k3y", "-u", "app"]],
      ]),
    ]),
    [
      { script: "notify --token ***", concurrency: 2 },
      new Map<string, unknown>([
        ["headers", new Map([["Host", "a"], ["Authorization", "***"]])],
        ["exec", ["curl", "-H", "X: ***", "--token", "***", "-u", "app"]],
      ]),
    ],
  );
});

Deno.test("withoutSecrets() does not take quadratic time for a long word", () => {
  const words = ["a", "-", "token", "://"].map((part) => part.repeat(200_000));
  for (const text of [...words, `-u${"=".repeat(200_000)}`]) {
    const ms = processorMsOf(() => assert.equal(withoutSecrets(text), text));
    // It takes milliseconds. In quadratic time it would take minutes.
    assert.ok(ms < 20_000, text.slice(0, 9));
  }
});

Deno.test("shownUrl() hides the password and the query, also of a mistaken URL", () => {
  const cases = {
    "http://me:k3y@10.0.0.1:9090/a?t=k3y": "http://***@10.0.0.1:9090/a?***",
    "http://me:k3y@10.0.0.1:99999": "http:***",
    "me:k3y@10.0.0.1:9090": "***@10.0.0.1:9090",
    "/login?me@k3y": "/login?***",
    "localhost:9090": "localhost:9090",
    "http://10.0.0.1:9090": "http://10.0.0.1:9090",
  };
  for (const [url, shown] of Object.entries(cases)) {
    assert.equal(shownUrl(url), shown);
  }
});

Deno.test("publicProgram() keeps ordinary names and paths, and hides a command line", () => {
  for (
    const program of [
      ...["check_http", "/bin/true ", "./my dir/check", "/srv/env=prod/check"],
      ...["/opt/My App/check.sh", "C:\\Program Files\\app\\check.exe"],
    ]
  ) assert.equal(publicProgram(program), program);
  const cases = {
    "PGPASSWORD=k3y": "...",
    "PGPASSWORD=k/3y": "...",
    "/bin/mysql -pk/3y": "/bin/mysql ...",
    "/bin/login k3y": "/bin/login ...",
    "/bin/curl http://me:k3y@host/health": "/bin/curl ...",
    "/bin/env KEY=k3y /bin/check": "/bin/env ...",
  };
  for (const [item, shown] of Object.entries(cases)) {
    assert.equal(publicProgram(item), shown);
  }
});
