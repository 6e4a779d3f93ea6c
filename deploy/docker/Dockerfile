# The image of one Klamm node. --build-arg BIN_FROM chooses where the binary comes from:
#   build     (default) compiles it in the image;
#   prebuilt  copies dist/klamm, which must not need a newer glibc than the one of Debian bookworm.
# The file has no `# syntax=` line and no heredocs, so that old engines without access to a registry can build it.
ARG BIN_FROM=build
ARG BASE=debian:bookworm-slim

FROM rust:1-bookworm AS build
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/target \
    cargo build --release --locked --bin klamm && install -D target/release/klamm /out/klamm

FROM scratch AS prebuilt
COPY dist/klamm /out/klamm

FROM ${BIN_FROM} AS bin

FROM ${BASE} AS runtime
# Health checks for Kafka's images call nc and ps. TLS without a truststore needs the system's authorities.
# As in Confluent's image, sh is bash: dash drops variables with a hyphen in their name.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates netcat-openbsd procps \
    && rm -rf /var/lib/apt/lists/* && ln -sf bash /bin/sh
COPY --chmod=755 deploy/docker/root /
COPY --from=bin --chmod=755 /out/klamm /usr/local/bin/klamm
# Existing volumes belong to user 10001. Compose files for Kafka name appuser or other users, so every user may write the data
# directories. Testcontainers edits the scripts in /etc/confluent/docker.
RUN groupadd -g 10001 klamm && useradd -u 10001 -g 10001 -M -s /usr/sbin/nologin klamm && useradd -u 1000 -m appuser \
    && install -d -o klamm -g klamm -m 777 /var/lib/kafka /var/lib/kafka/data /bitnami/kafka /bitnami/kafka/data /etc/kafka /opt/kafka/logs \
         /tmp/kafka-logs /tmp/kraft-combined-logs \
    && install -d -o klamm -g klamm /etc/kafka/secrets /mnt/shared/config /opt/bitnami/kafka/config /opt/kafka/config/kraft \
    && klamm container properties >/opt/kafka/config/server.properties \
    && cp /opt/kafka/config/server.properties /opt/kafka/config/kraft/ \
    && chown -R klamm:klamm /etc/confluent/docker /opt/kafka/config \
    && for bin in /usr/local/bin /usr/bin /opt/kafka/bin /opt/bitnami/kafka/bin; do klamm links "$bin" || exit; done \
    && mkdir -p /opt/bitnami/scripts/kafka \
    && for link in /run.sh /opt/bitnami/scripts/kafka/run.sh; do ln -s /etc/kafka/docker/run "$link" || exit; done \
    && for link in /entrypoint.sh /opt/bitnami/scripts/kafka/entrypoint.sh /__cacert_entrypoint.sh; do \
         ln -s /etc/kafka/docker/entrypoint "$link" || exit; \
       done
# Kubernetes accepts only a number as proof for runAsNonRoot.
USER 10001
# The last dot of KAFKA_LOG_DIRS marks the value as the image's default: see crates/klamm/src/container/data_directory.rs.
# The HTTP listener serves /metrics, /healthz and /readyz. Any value of klamm.http.listener wins over this default.
ENV KAFKA_LOG_DIRS=/var/lib/kafka/data/. KLAMM_DEFAULT_HTTP_LISTENER=0.0.0.0:9644 LOG_DIR=/opt/kafka/logs
VOLUME /var/lib/kafka/data
EXPOSE 9092 9644
HEALTHCHECK --interval=2s --timeout=4s --start-period=5s --retries=10 CMD ["klamm", "container", "health"]
ENTRYPOINT ["/etc/kafka/docker/entrypoint"]
CMD ["/etc/kafka/docker/run"]
