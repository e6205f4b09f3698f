import assert from "node:assert/strict";
import { MetricNames } from "../../../lib/parts/telemetry/metric_name.ts";
import type { Metric, MetricKind } from "../../../lib/kit/metrics.ts";

function metric(
  kind: MetricKind,
  name: string,
  labels?: Record<string, string>,
): Metric {
  return { kind, name, unit: "", meaning: "", ...(labels && { labels }) };
}

Deno.test("MetricNames.line() formats lines like HashiCorp's Serf", () => {
  const names = new MetricNames("h1");
  // As recorded; see test/vectors/metrics.json.
  const instances = "memberlist.node.instances";
  const lines: readonly (readonly [Metric, number, string])[] = [
    [metric("counter", "serf.member.join"), 1, "serf.member.join:1.000000|c"],
    [metric("sample", "memberlist.probe"), 0.5, "memberlist.probe:0.500000|ms"],
    [metric("gauge", "runtime.n"), 25, "h1.runtime.n:25.000000|g"],
    [
      metric("gauge", instances, { node_state: "alive" }),
      ...[3, `h1.${instances}.alive:3.000000|g`] as const,
    ],
    [metric("counter", "serf.a:b cé"), 1, "serf.a_b_cé:1.000000|c"],
  ];
  for (const [of, value, line] of lines) {
    // The second time from memory.
    for (let time = 0; time < 2; time++) {
      assert.equal(names.line(of, value), `serf-agent.${line}\n`);
    }
  }
});

Deno.test("MetricNames.of() has the machine's name only if metrics are sent", () => {
  const gauge = metric("gauge", "memberlist.health.score");
  assert.equal(
    new MetricNames().of(gauge),
    "serf-agent.memberlist.health.score",
  );
  assert.equal(
    new MetricNames("h1").of(gauge),
    "serf-agent.h1.memberlist.health.score",
  );
  // The dump keeps colons, as the upstream dump does.
  const event = metric("counter", "serf.events.a:b c");
  assert.equal(new MetricNames("h1").of(event), "serf-agent.serf.events.a:b_c");
});

Deno.test("MetricNames.line() lets no event name forge a line", () => {
  const names = new MetricNames();
  const forged = "x:1|c\nserf-agent.serf.member.failed:99|c\r\u2028|@0.1|#tag";
  const line = names.line(metric("counter", `serf.events.${forged}`), 1);
  assert.equal(
    line,
    "serf-agent.serf.events." +
      "x_1_c_serf-agent.serf.member.failed_99_c____0.1__tag:1.000000|c\n",
  );
  const shown = names.of(metric("counter", `serf.events.a\nb\u0000\u0085c`));
  assert.equal(shown, "serf-agent.serf.events.a_b__c");
});

Deno.test("MetricNames.line() changes a handler's name only if it has credentials", () => {
  const names = new MetricNames();
  const cases = {
    "/etc/serf/rotate-token.sh": "/etc/serf/rotate-token.sh",
    "deploy.sh web --fast": "deploy.sh_web_--fast",
    "curl -H 'Accept: a' http://b/?c=d": "curl_-H_'Accept__a'_http_//b/?c=d",
    "notify --token k3y": "notify_--token_***",
    "curl http://me:k3y@b/": "curl_http_//me_***_b/",
    "curl http://me:k@3y@b/": "curl_http_//me_***_b/",
    "PGPASSWORD=k3y dump": "PGPASSWORD=***_dump",
    "run -u 1000:1000 ssh://git@b": "run_-u_1000_1000_ssh_//git_b",
    "get --secret-name db --token-file f":
      "get_--secret-name_db_--token-file_f",
    "pg_dump --no-password shop": "pg_dump_--no-password_shop",
    "dump --skip-password shop": "dump_--skip-password_shop",
    "dump --no-password=true": "dump_--no-password=true",
    "TOKEN=$A run --token $B http://me:$C@b":
      "TOKEN=$A_run_--token_$B_http_//me_$C_b",
    "USE_TOKEN=off ASK_PASSWORD='never' run":
      "USE_TOKEN=off_ASK_PASSWORD='never'_run",
    "run --max-token=4096": "run_--max-token=4096",
    "TOKEN=`cat f` run --token `cat f`": "TOKEN=`cat_f`_run_--token_`cat_f`",
    "TOKEN=/run/t run --token ./t": "TOKEN=/run/t_run_--token_./t",
    "run --token '$A' --password %B%": "run_--token_'$A'_--password_%B%",
    "pull docker://img:1.2@sha256:ab": "pull_docker_//img_1.2_sha256_ab",
    "TOKEN=keys/t1.txt run --api-key k1.txt":
      "TOKEN=keys/t1.txt_run_--api-key_k1.txt",
    'run --token "Bearer $T" http://me:%PW%@b':
      'run_--token_"Bearer_$T"_http_//me_%PW%_b',
    "USE_TOKEN=automatic run --password=env:PW":
      "USE_TOKEN=automatic_run_--password=env_PW",
    "get 'http://b/?token=true&env=a'": "get_'http_//b/?token=true&env=a'",
    "get 'http://b/?token=k3y&env=a'": "get_'http_//b/?token=***&env=a'",
    "TOKEN='k3y' run --password \"secret\"":
      "TOKEN='***'_run_--password_\"***\"",
    "run --api-key=averylongsecret": "run_--api-key=***",
    "/opt/rotate-token web": "/opt/rotate-token_web",
  };
  for (const [script, sent] of Object.entries(cases)) {
    assert.equal(
      names.line(metric("sample", `agent.invoke.${script}`), 1),
      `serf-agent.agent.invoke.${sent}:1.000000|ms\n`,
    );
  }
});
