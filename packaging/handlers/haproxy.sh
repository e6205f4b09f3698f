#!/bin/sh
# Event handler: rewrites the backend of HAProxy whenever web servers come or go.
#
# It asks the agent for the current members instead of reading the event, so that missed
# and repeated events do no harm. Start HAProxy with the generated file after its own:
# haproxy -f /etc/haproxy/haproxy.cfg -f /var/lib/serf/haproxy.cfg
#
# The agent's user must be allowed to reload HAProxy. sudo does not work in the hardened
# systemd unit; use /etc/polkit-1/rules.d/50-serf.rules:
#   polkit.addRule(function (action, subject) {
#     if (
#       action.id == "org.freedesktop.systemd1.manage-units" &&
#       action.lookup("unit") == "haproxy.service" &&
#       action.lookup("verb") == "reload" && subject.user == "serf"
#     ) return polkit.Result.YES;
#   });

set -eu

role=${WEB_ROLE:-web}
port=${WEB_PORT:-8080}
config=${HAPROXY_CONFIG:-/var/lib/serf/haproxy.cfg}
reload=${HAPROXY_RELOAD:-systemctl --no-ask-password reload haproxy}

new=$config.new
trap 'rm -f "$new" "$new.members"' EXIT

# In a pipe, a failure would look like a cluster without web servers.
serf members -status=alive -tag "role=$role" -format=json > "$new.members"
{
  echo "backend $role"
  echo "  balance roundrobin"
  # Members choose their own names, so names with special characters are left out. In
  # JSON, no name can look like another column. Tags stand further to the right.
  awk -F '"' -v port="$port" '
    /^      "name": "/ { name = $4 }
    /^      "addr": "[][0-9A-Fa-f.:]+",$/ && name ~ /^[A-Za-z0-9._-]+$/ {
      sub(/:[0-9]+$/, "", $4)
      printf "  server %s %s:%s check\n", name, $4, port
    }' "$new.members" | sort
} > "$new"

if ! cmp -s "$new" "$config"; then
  # Otherwise a power cut can leave an empty file. Not every system can flush a single file.
  sync -d "$new" 2> /dev/null || :
  mv "$new" "$config"
  # A command with its arguments.
  # shellcheck disable=SC2086
  $reload
fi
