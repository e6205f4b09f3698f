#!/bin/bash
# Replaces all replicas of `web` with new ones, without losing requests:
#
#     ./deploy.sh REPLICAS [SECONDS]
#
# If the new replicas are not all healthy and in the load balancer within SECONDS (default 120),
# they are removed, and the old ones stay.

set -u -o pipefail
count=${1-} limit=${2-120}
if [[ $# -gt 2 || ! "$count $limit" =~ ^[1-9][0-9]*\ [1-9][0-9]*$ ]]; then
  echo "Usage: $0 REPLICAS [SECONDS]" >&2
  exit 2
fi
cd "$(dirname "$0")" || exit

# Prints the short ids of the replicas, which are also the names of their members. Stopped ones
# count for --scale, but those of `docker compose run` do not.
replicas() {
  local all
  all=$(docker compose ps --all --format '{{.ID}} {{.Labels}}' web) || return
  awk '/com.docker.compose.oneoff=False/ { print $1 }' <<< "$all"
}

# Prints the lines of $1 that are not in $2.
without() {
  grep -vxF -e "$2" <<< "$1"
}

# Prints the healthy members in HAProxy's file. Being in the file is not enough: if no server is
# healthy, it also has those that fail their checks.
serving() {
  docker compose exec -T lb sh -c "
    serf members -status=alive -where 'check!=critical.*' | while read -r name _; do
      if grep -q \"server \$name \" /run/haproxy/haproxy.cfg; then echo \$name; fi
    done" < /dev/null
}

remove() {
  [ -z "$1" ] || xargs docker stop <<< "$1" | xargs docker rm > /dev/null
}

give_up() {
  trap '' INT TERM
  echo "$1. Removing the new replicas; the old ones stay." >&2
  echo "The image has changed: 'docker compose up' would use the new version." >&2
  remove "$(without "$(replicas)" "$old")"
  exit 1
}

old=$(replicas) || exit
if ! docker compose build; then
  echo "The build failed. Nothing has changed." >&2
  exit 1
fi

trap 'give_up Interrupted' INT TERM
docker compose up -d --no-recreate --scale "web=$(($(wc -w <<< "$old") + count))" ||
  give_up "The containers did not start"
new=$(without "$(replicas)" "$old")
[ "$(wc -w <<< "$new")" -eq "$count" ] || give_up "Compose did not add $count replicas"

echo "Waiting up to $limit s for the new replicas to get traffic."
SECONDS=0
while waiting=$(without "$new" "$(serving)"); do
  if ((SECONDS >= limit)); then
    for id in $waiting; do docker logs --tail 10 "$id" >&2; done
    give_up "Not healthy or not in the load balancer after $limit s: ${waiting//$'\n'/ }"
  fi
  sleep 1
done

trap - INT TERM
remove "$old" || exit
echo "The new replicas have all the traffic."
