#!/usr/bin/env bash
# Makes the files in RELEASE/stored by running that release: make_stored.sh RELEASE. Needs
# Linux, root and git.
#
# The agent is killed while its handler runs for the event e2, so e2 and e3 still wait.
# A second agent, which has no tags file, adds a drain and the servers of a list.
# A proxy adds its pool file and its snapshot, with a live, a failed and a left cache.
set -euo pipefail
# The name that `record.ts` gives the directory.
release=$(git -C "$(dirname "$0")" rev-parse --short=7 "$1^{commit}")
here=$(cd "$(dirname "$0")" && pwd)/$release/stored
[ "${2:-}" = inside ] || exec unshare -n "$0" "$release" inside
mkdir -p "$here"
ip link set lo up
work=$(mktemp -d)
trap 'git -C "$here" worktree remove --force "$work/src"; rm -rf "$work"' EXIT
git -C "$here" worktree add -q --detach "$work/src" "$release"
cd "$work"
serf() { deno run -A --config src/deno.json src/main.ts "$@"; }
eventually() { for _ in $(seq 100); do "$@" && return; sleep 0.2; done; return 1; }

serf keygen | tr -d '\n' | sed 's/.*/["&"]/' > keyring
serf token create ci -allow event:deploy -allow read -tokens-file=tokens > token
cat > agent.json <<J
{
  "node_name": "n1", "bind": "127.0.0.1:7946", "tags_file": "tags",
  "keyring_file": "keyring", "snapshot_path": "snapshot",
  "event_log": "events", "bodies_dir": "bodies",
  "event_handlers": [{
    "filter": "user:e1,user:e2,user:e3", "resume": "deploy",
    "script": "test \$SERF_USER_EVENT = e1 || { echo \$\$ > busy; exec sleep 600; }"
  }]
}
J
(exec deno run -A --config src/deno.json src/main.ts agent -config-file=agent.json > log) &
agent=$!
eventually serf info > /dev/null
serf tags -set role=web
serf keys -rotate -format=json > /dev/null
echo 'workers = 4' > app.conf
chmod 600 app.conf
serf config push app app.conf
for name in e1 e2 e3; do serf event -coalesce=false "$name"; done
eventually test -s busy
eventually grep -q '"name":"e3"' events/000000000001.jsonl
kill -9 "$agent"
wait "$agent" || true
kill "$(cat busy)"
rm -rf "$here"/{events,bodies,keyring*,tags,snapshot,tokens}
# Formatters rewrite files whose names end in .json.
mv bodies/configs.json bodies/configs
cp -r events bodies keyring* tags snapshot tokens "$here"

cat > second.json <<J
{
  "node_name": "n1", "bind": "127.0.0.1:7946", "snapshot_path": "second",
  "tags": {"role": "web", "port": "80"}, "event_handlers": ["query:deploy=false"],
  "allow_drain": true, "plugins": [{"use": "servers-file", "file": "$work/list"}]
}
J
(exec deno run -A --config src/deno.json src/main.ts agent -config-file=second.json > log) &
agent=$!
eventually test -s second.servers
cp second.servers "$here/snapshot.servers"
serf rollout -drain -force deploy || true
serf drain -reason='new disk'
kill -9 "$agent"
wait "$agent" || true
cp second.drain "$here/snapshot.drain"

mkdir proxy
printf 'cache:\n  listen: 127.0.0.1:22121\n' > nutcracker.yml
cat > proxy.json <<J
{
  "node_name": "n1", "bind": "127.0.0.1:7946", "snapshot_path": "proxy/snapshot",
  "plugins": [{
    "use": "twemproxy", "where": {"role": "cache"}, "pool": "cache",
    "file": "$work/nutcracker.yml", "nutcracker": ["true"], "restart": ["true"]
  }]
}
J
start() { exec deno run -A --config src/deno.json src/main.ts agent "$@" > /dev/null; }
(start -config-file=proxy.json) &
agent=$!
eventually serf info > /dev/null
caches=()
for n in 1 2 3; do
  (start -node=c$n -bind=127.0.0.1$n -rpc-addr=127.0.0.1$n:7373 -join=127.0.0.1 \
    -tag role=cache -tag port=11211 -tag slot=cache$n) &
  caches+=($!)
done
pool_has() { grep -qE "$1" proxy/.*.serf.members; }
eventually pool_has '"c1".*"c2".*"c3"'
serf leave -rpc-addr=127.0.0.13:7373
kill -9 "${caches[1]}"
eventually pool_has '"alive".*"failed".*"left"'
kill -9 "$agent" "${caches[0]}"
wait || true
# The name of the pool file has a checksum of the path of twemproxy's file.
cp proxy/.*.serf.members "$here/pool"
cp proxy/snapshot "$here/pool.snapshot"
