# An image of the agent: docker build -f packaging/docker/Dockerfile -t serf .
#
# Everything but the images of Debian and Node comes from npm's registry, so the build
# also works where only mirrors can be reached.
#
# It is based on Debian because Deno's executables need glibc, and handler scripts need a
# shell. It needs no init, since the agent reaps orphans itself as process 1.

FROM debian:12-slim@sha256:60eac759739651111db372c07be67863818726f754804b8707c90979bda511df AS debian

FROM node:26-bookworm@sha256:b7087bc4d973034b30854b378ba107f9fab622b47514cb7e2592e41b8bab8d49 AS build
WORKDIR /deno
# Has the hashes of Deno, so the same checkout always gives the same program.
COPY build/deno .
RUN npm ci --no-audit --no-fund
ENV PATH=/deno/node_modules/.bin:$PATH
WORKDIR /src
COPY . .
RUN deno task compile -self-extracting -output=/out/serf

FROM debian
# The image runs as any user, so each may keep its data here.
RUN useradd --uid 7946 --user-group --home-dir /var/lib/serf --shell /usr/sbin/nologin serf \
    && install -d -o serf -g serf -m 1777 /var/lib/serf
COPY --from=build /out/serf /usr/local/bin/serf
COPY packaging/config/service.json /etc/serf/serf.json
# Where this copy exists, an agent warns of other settings in /etc/serf that it does not read.
RUN install -D -m 644 /etc/serf/serf.json /usr/share/serf/image.json
# The program is unpacked here instead of in each new container. All users trust root's copy.
ENV SERF_CACHE_DIR=/var/cache/serf
RUN serf agent -check -config-dir=/etc/serf && serf version && chmod -R a+rX /var/cache/serf
RUN install -D -m 644 /var/cache/serf/*/NOTICES.txt /usr/share/doc/serf/copyright
# Kubernetes needs a number for runAsNonRoot.
USER 7946
WORKDIR /var/lib/serf
# Gossip, and the RPC port, in case you open it to other containers.
EXPOSE 7946/tcp 7946/udp 7373/tcp
# Makes the agent leave, because leave_on_terminate is set. This takes at most three
# seconds, and `docker stop` waits for ten.
STOPSIGNAL SIGTERM
# If the RPC port has another address, set SERF_RPC_ADDR.
HEALTHCHECK --interval=30s --timeout=5s --start-period=20s --retries=3 \
  CMD ["serf", "info", "-ready"]
ENTRYPOINT ["/usr/local/bin/serf"]
# Arguments of `docker run` replace both words.
CMD ["agent", "-config-dir=/etc/serf"]
