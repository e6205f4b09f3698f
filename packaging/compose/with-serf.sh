#!/bin/bash
# Runs a program and an agent in one container: with-serf PROGRAM [ARGUMENT...]
#
# When the container is stopped, the agent leaves first, so that load balancers stop sending
# requests. Then the program gets STOP_SIGNAL (default TERM) and may finish its open requests.
# If either process ends by itself, the container exits, and Docker restarts it. The exit code is
# the program's, or 1 if the agent ended first.
#
# SERF_NETWORK names the network that all members share. The agent advertises its address there,
# which Docker resolves from HOST.NETWORK. By itself it could choose that of another network.
# SERF_SERVICES lists the services to join. Docker resolves SERVICE.NETWORK to all their containers
# on that network. A bare name could match foreign containers on another one.

flags=(-config-dir=/etc/serf ${SERF_NETWORK:+"-advertise=$HOSTNAME.$SERF_NETWORK"})
for service in $SERF_SERVICES; do
  flags+=("-retry-join=$service${SERF_NETWORK:+.$SERF_NETWORK}")
done
serf agent "${flags[@]}" &
agent=$!
# Keeps the cluster's key out of the program's environment, and restores SIGINT, SIGQUIT and
# standard input, which a shell takes from background jobs.
env --default-signal -u SERF_LOCAL_CONFIG "$@" <&0 &
program=$!

stop() {
  trap '' TERM INT
  kill "$agent" 2> /dev/null
  wait "$agent"
  # Time for the leave to reach all load balancers.
  sleep 2
  kill -s "${STOP_SIGNAL:-TERM}" "$program" 2> /dev/null
  wait "$program"
  exit "$1"
}

trap 'stop 0' TERM INT
wait -n
code=$?
if kill -0 "$program" 2> /dev/null; then code=1; fi
stop "$code"
