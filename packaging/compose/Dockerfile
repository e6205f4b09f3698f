# The two images of compose.yaml. `serf` is the image of packaging/docker/Dockerfile. They
# inherit its settings.

FROM serf AS base
USER root
COPY --chmod=755 with-serf.sh /usr/local/bin/with-serf
ENTRYPOINT ["with-serf"]

FROM base AS lb
RUN apt-get update && apt-get install -y --no-install-recommends haproxy
COPY --chmod=644 haproxy.cfg /etc/haproxy/haproxy.cfg
USER 7946

# Put your application in place of nginx.
FROM base AS web
RUN apt-get update && apt-get install -y --no-install-recommends nginx-light
COPY --chmod=644 nginx.conf /etc/nginx/nginx.conf
USER 7946
