/** Every request to both ports of an agent. A new endpoint or command needs a line here. */

/**
 * A request, its body as JSON, and the tokens that allow it besides `admin`: `any` of
 * them, or none at all (`everybody`).
 */
const TABLE = `
GET    /v1/members                       |                                 | read
GET    /v1/watch/members                 |                                 | read
GET    /v1/agent                         |                                 | read
GET    /v1/tags                          |                                 | read
GET    /v1/roles                         |                                 | read
GET    /v1/roles/examined                |                                 | read
GET    /v1/plugins                       |                                 | read
GET    /v1/why/{name}                    |                                 | read
GET    /v1/why/{name}/checks             |                                 | read
GET    /v1/rtt?to=x                      |                                 | read
GET    /v1/coordinates                   |                                 | read
GET    /metrics                          |                                 | read
GET    /v1/sd/prometheus                 |                                 | read
GET    /v1/events                        |                                 | stream
GET    /v1/event-log                     |                                 | stream
GET    /v1/queries                       |                                 | stream
GET    /v1/queries/targets               |                                 | read
POST   /v1/queries/{id}/response         | {"payload": "x"}                | respond
POST   /v1/events                        | {"name": "deploy"}              | event:deploy event:*
POST   /v1/events                        | {"name": "config:app"}          | event:config:app event:*
POST   /v1/queries                       | {"name": "load"}                | query:load query:*
POST   /v1/queries                       | {"name": "serf-config"}         | query:*
POST   /v1/queries                       | {"name": "serf-encrypt"}        | keys
POST   /v1/queries                       | {"name": "serf-rollout"}        | rollout
POST   /v1/queries                       | {"name": "serf-rollout", "payload": "{\\"do\\":\\"look\\",\\"name\\":\\"deploy\\"}"} | rollout rollout:deploy
POST   /v1/queries/results               | {"name": "load"}                | query:load query:*
POST   /v1/queries/results               | {"name": "serf-encrypt"}        | keys
PATCH  /v1/tags                          | {"port": null}                  | tags:port tags:*
PATCH  /v1/tags                          | {"port": null, "role": null}    | tags:*
PATCH  /v1/tags                          | {"port": null, "role": "db"}    | tags:*
POST   /v1/drain                         | {}                              | tags:*
POST   /v1/join                          | {"addresses": ["10.0.0.1"]}     | join
POST   /v1/leave                         |                                 | leave
POST   /v1/members/{name}/force-leave    |                                 | force-leave
GET    /v1/members/{name}/actions        |                                 | read
POST   /v1/members/{name}/actions        | {"action": "forget"}            | force-leave
POST   /v1/members/{name}/actions        | {"action": "drain"}             |
POST   /v1/members/{name}/actions        | {"action": "undo"}              |
GET    /v1/keys                          |                                 | keys
POST   /v1/keys                          | {"action": "use", "key": "a2V5"} | keys
GET    /v1/checks                        |                                 | read
PUT    /v1/checks/{name}                 | {"state": "passing"}            | tags:check tags:*
POST   /v1/checks/{name}/run             |                                 | tags:check tags:*
POST   /v1/members/release               |                                 |
POST   /v1/plugins/{name}/release        |                                 |
GET    /healthz                          |                                 | everybody
GET    /readyz                           |                                 | everybody
GET    /openapi.json                     |                                 | everybody
GET    /                                 |                                 | everybody
GET    /ui                               |                                 | everybody
GET    /ui/                              |                                 | everybody
GET    /ui/{file}                        |                                 | everybody

GET    /v1/agent/checks                  |                                 | read
PUT    /v1/agent/check/pass/{id}         |                                 | tags:check tags:*
PUT    /v1/agent/check/warn/{id}         |                                 | tags:check tags:*
PUT    /v1/agent/check/fail/{id}         |                                 | tags:check tags:*
PUT    /v1/agent/check/update/{id}       | {"Status": "passing"}           | tags:check tags:*
GET    /v1/agent/self                    |                                 | read
GET    /v1/status/leader                 |                                 | everybody
GET    /v1/catalog/datacenters           |                                 | read
GET    /v1/catalog/services              |                                 | read
GET    /v1/catalog/nodes                 |                                 | read
GET    /v1/catalog/service/{name}        |                                 | read
GET    /v1/health/service/{name}         |                                 | read
GET    /v1/catalog/node/{name}           |                                 | read
GET    /v1/health/checks/{name}          |                                 | read
GET    /v1/health/node/{name}            |                                 | read
GET    /v1/health/state/{state}          |                                 | read
GET    /v1/kv/{key}                      |                                 | read

RPC    handshake                         | {"Version": 1}                  | everybody
RPC    auth                              | {"AuthKey": "wrong"}            | everybody
RPC    stop                              | {"Stop": 9}                     | any
RPC    members                           |                                 | read
RPC    members-filtered                  | {}                              | read
RPC    stats                             |                                 | read
RPC    ui-token                          |                                 | read
RPC    metrics                           |                                 | read
RPC    get-coordinate                    | {"Node": "a"}                   | read
RPC    plugins                           |                                 | read
RPC    seeds                             |                                 | read
RPC    why                               | {"Node": "a"}                   | read
RPC    doctor                            | {}                              | read
RPC    roles                             |                                 | read
RPC    examined-roles                    |                                 | read
RPC    member-checks                     | {"Node": "a"}                   | read
RPC    checks                            |                                 | read
RPC    failed-checks                     | {"Nodes": []}                   | read
RPC    run-checks                        | {"Name": ""}                    | tags:check tags:*
RPC    report-check                      | {"Name": "x"}                   | tags:check tags:*
RPC    stream                            | {"Type": "*"}                   | stream
RPC    read-events                       | {}                              | stream
RPC    respond                           | {"ID": 1}                       | respond
RPC    event                             | {"Name": "deploy"}              | event:deploy event:*
RPC    event                             | {"Name": "config:app"}          | event:config:app event:*
RPC    event-part                        | {"Name": "deploy"}              | event:deploy event:*
RPC    event-part                        | {"Name": "app", "Config": true} | event:config:app event:*
RPC    keep-config                       | {"Name": "app"}                 | event:config:app event:*
RPC    event-part                        | {"Name": "deploy", "Displace": ["db"]} | event:*
RPC    keep-config                       | {"Name": "app", "Displace": ["db"]} | event:*
RPC    config-versions                   | {"Name": "app"}                 | read
RPC    config-content                    | {"Name": "app"}                 | event:config:app event:*
RPC    release-configs                   | {"Names": ["app"]}              |
RPC    query                             | {"Name": "load"}                | query:load query:*
RPC    query                             | {"Name": "serf-rollout"}        | rollout
RPC    query                             | {"Name": "serf-rollout", "Payload": "{\\"do\\": \\"run\\", \\"name\\": \\"config:app\\"}"} |
RPC    query                             | {"Name": "serf-drain-note"}     | query:serf-drain query:*
RPC    query                             | {"Name": "serf-rollout", "Payload": "{\\"do\\": \\"check\\", \\"name\\": \\"serf-drain\\"}"} | query:serf-drain query:*
RPC    query                             | {"Name": "serf-rollout", "Payload": "{\\"do\\": \\"check\\", \\"name\\": \\"deploy\\"}"} | rollout rollout:deploy
RPC    query                             | {"Name": "serf-rollout", "Payload": "{\\"do\\": \\"run\\", \\"name\\": \\"serf-drain\\"}"} | rollout
RPC    query-results                     | {"Name": "load"}                | query:load query:*
RPC    query-results                     | {"Name": "serf-rollout"}        | rollout
RPC    query-file                        | {"Name": "load"}                | query:load query:*
RPC    query-file                        | {"Name": "serf-rollout"}        | rollout
RPC    tags                              | {"DeleteTags": ["port"]}        | tags:port tags:*
RPC    tags                              | {"DeleteTags": ["port", "role"]} | tags:*
RPC    tags                              | {"Tags": {"port": "80"}}        | tags:port tags:*
RPC    tags                              | {"Tags": {"role": "db"}, "DeleteTags": ["port"]} | tags:*
RPC    join                              | {"Existing": ["10.0.0.1"]}      | join
RPC    leave                             |                                 | leave
RPC    force-leave                       | {"Node": "a"}                   | force-leave
RPC    force-leave-all                   | {"Nodes": ["a"]}                | force-leave
RPC    list-keys                         |                                 | keys
RPC    install-key                       | {"Key": "a2V5"}                 | keys
RPC    use-key                           | {"Key": "a2V5"}                 | keys
RPC    remove-key                        | {"Key": "a2V5"}                 | keys
RPC    key-rings                         |                                 | keys
RPC    key-habits                        | {"Record": ""}                  | keys
RPC    monitor                           | {"LogLevel": "INFO"}            |
RPC    release-plugin                    | {"Name": "x"}                   |
RPC    reload                            |                                 |
RPC    reload-report                     |                                 |
RPC    retry-plugins                     |                                 |
`;

export interface Row {
  readonly method: string;
  /** A path, or an RPC command. */
  readonly what: string;
  readonly body: string;
  readonly allowedBy: readonly string[];
}

/** Consul's clients may also write another beginning. */
const CONSUL =
  /(?<=^\w+ +)(?=\/v1\/(agent\/(check|self)|catalog|health|kv|status))/;

export const ROWS: readonly Row[] = TABLE.split("\n").filter((line) =>
  line !== ""
)
  .flatMap((line) =>
    CONSUL.test(line) ? [line, line.replace(CONSUL, "/consul")] : [line]
  )
  .map((line) => {
    const [request = "", body = "", allowedBy = ""] = line.split("|")
      .map((cell) => cell.trim());
    const [method = "", what = ""] = request.split(/ +/);
    return { method, what, body, allowedBy: allowedBy.split(" ") };
  });

/** The requests that an HTTP port serves, in the form of `nameOf`. */
export async function servedAt(url: string): Promise<string[]> {
  const { paths } = await (await fetch(`${url}/openapi.json`)).json();
  return Object.entries<object>(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`)
  );
}

/** Names a row's endpoint or command, such as `GET /v1/why/{name}`. */
export function nameOf({ method, what }: Row): string {
  return `${method} ${what.replace(/\?.*/, "")}`;
}
