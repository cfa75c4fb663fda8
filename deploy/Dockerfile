# From the repository's root: docker build -f deploy/Dockerfile -t metastore:0.9.0 .
FROM debian:12-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends make
WORKDIR /src
COPY . .
# --build-arg PGO=0 builds faster, without profile-guided optimization.
ARG PGO=1
RUN make deps && make dist PGO="$PGO" \
    && mkdir /opt/metastore \
    && tar -xzf dist/metastore-*.tar.gz --strip-components=1 -C /opt/metastore

FROM debian:12-slim
# The CAs are for imports from a hosted Redis, curl is for health checks, and redis-tools has redis-cli.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates curl redis-tools \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 metastore \
    && useradd --uid 10001 --gid 10001 --home-dir /data --shell /usr/sbin/nologin metastore \
    && install -d -o 10001 -g 10001 -m 750 /data
COPY --from=build /opt/metastore /opt/metastore
# These are only defaults: a configuration file, METASTORE_* variables and arguments override them.
# Protected mode refuses clients from outside the container until a password is set.
ENV PATH=/opt/metastore/bin:/usr/sbin:/usr/bin \
    METASTORE_DEFAULT_DATA_DIR=/data/node \
    METASTORE_DEFAULT_BIND="* -::*" \
    METASTORE_DEFAULT_REDIS_PORT=6379
USER 10001:10001
WORKDIR /data
# As a volume, /tmp stays writable under a read-only root. It is on disk, because checking a backup
# restores it there.
VOLUME /data /tmp
EXPOSE 6379 12379 12380
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s \
    CMD ["curl", "--fail", "--silent", "--noproxy", "*", "http://127.0.0.1:12380/-/ready"]
ENTRYPOINT ["metaStore"]
