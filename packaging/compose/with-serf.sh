#!/bin/bash
# Runs a program and an agent in one container: with-serf PROGRAM [ARGUMENT...]
#
# When the container is stopped, the agent leaves first, so that load balancers stop sending
# requests. Then the program gets STOP_SIGNAL (default TERM) and may finish its open requests.
# If either process ends by itself, the container exits with 1, and Docker restarts it.
#
# SERF_NETWORK names the network that all members share. The agent advertises its address there,
# which Docker resolves from HOST.NETWORK. By itself it could choose that of another network.

serf agent -config-dir=/etc/serf ${SERF_NETWORK:+"-advertise=$HOSTNAME.$SERF_NETWORK"} &
agent=$!
# Keeps the cluster's key out of the program's environment, and restores SIGINT and SIGQUIT,
# which a shell ignores in background jobs.
env --default-signal -u SERF_LOCAL_CONFIG "$@" &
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
stop 1
