# HAProxy in front of a web service with any number of replicas:
#
#     docker compose up -d --scale web=3
#
# It needs the image `serf`, and SERF_KEY in the file .env: see docs/reference/containers.md.
#
# Each container runs its own agent beside its program, through with-serf.sh. An agent in a
# separate service would not scale: `network_mode: service:web` attaches to one replica only.
# A member is named after its container's host name, which is unique: do not set `hostname`.

x-common: &common
  restart: unless-stopped
  # Up to 5 s to leave the cluster, and the rest for open requests.
  stop_grace_period: 30s
  # with-serf.sh waits for this signal. Your own image may name another one.
  stop_signal: SIGTERM
  # Asks the agent. `up --wait` waits for the first answer, which may take one interval.
  healthcheck:
    test: [CMD, serf, info, -ready]
    interval: 5s
    timeout: 5s
    start_period: 60s
    retries: 12
  read_only: true
  cap_drop: [ALL]

networks:
  default:
    # All members must be on this network. A service may be on others, too. If another file
    # overrides this name, it must also override SERF_NETWORK.
    name: &network ${COMPOSE_PROJECT_NAME}_default

services:
  lb:
    <<: *common
    build:
      context: .
      target: lb
    # The plug-in writes the servers into HAProxy's file, so it needs a writable copy.
    command:
      - sh
      - -c
      - cp /etc/haproxy/haproxy.cfg /run/haproxy && exec haproxy -db -f /run/haproxy/haproxy.cfg
    environment:
      STOP_SIGNAL: USR1
      SERF_NETWORK: *network
      SERF_SERVICES: lb web
      SERF_LOCAL_CONFIG: |
        {
          "encrypt_key": "${SERF_KEY:?put the output of serf keygen into .env}",
          "leave_on_terminate": true,
          "tags": { "role": "lb" },
          "plugins": [{
            "use": "haproxy",
            "where": { "role": "web" },
            "backend": "web",
            "file": "/run/haproxy/haproxy.cfg"
          }]
        }
    ports:
      - 127.0.0.1:8080:8080
    tmpfs:
      - /var/lib/serf:uid=7946,gid=7946
      - /run/haproxy:uid=7946,gid=7946
    # `docker compose stop` then stops the load balancer first.
    depends_on: [web]

  web:
    <<: *common
    build:
      context: .
      target: web
    command: [nginx, -e, stderr]
    environment:
      STOP_SIGNAL: QUIT
      SERF_NETWORK: *network
      SERF_SERVICES: lb web
      SERF_LOCAL_CONFIG: |
        {
          "encrypt_key": "${SERF_KEY:?put the output of serf keygen into .env}",
          "leave_on_terminate": true,
          "tags": { "role": "web", "port": "8080" },
          "allow_drain": true,
          "checks": [{
            "name": "web",
            "http": "http://127.0.0.1:8080/",
            "interval": "2s"
          }]
        }
    tmpfs:
      - /var/lib/serf:uid=7946,gid=7946
      - /tmp
