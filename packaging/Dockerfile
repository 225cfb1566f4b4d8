# The image holds the binary and the public root certificates: no shell, no libc, no package to patch.
#
#   docker build -f packaging/Dockerfile -t tidemark .
#   docker run -p 9092:9092 -v tidemark:/data tidemark
#
# It also takes the variables and volumes of Kafka's images; see docs/containers.md.
#
# The target compat adds a shell and scripts, for Testcontainers and for the health checks of compose files:
#
#   docker build -f packaging/Dockerfile --target compat -t tidemark-compat .
FROM golang:1.26 AS build
WORKDIR /src
COPY . .
# The release that the binary says it is; make reads it from the environment.
ARG VERSION
RUN make build
# A new volume gets the owner and mode of the directory on which it is mounted. Group 0 may write,
# since that is the group of any user that the image does not know.
RUN umask 002 && mkdir /image && cd /image && \
    mkdir -p data var/lib/kafka/data bitnami/kafka/data tmp/kraft-combined-logs tmp/kafka-logs && chmod 1777 tmp

FROM build AS build-compat
RUN apt-get update && apt-get install -y --no-install-recommends busybox netcat-openbsd
RUN packaging/compat/files.sh /image-compat

FROM scratch AS plain
COPY --from=build /src/bin/tidemark /tidemark
# Without these, the server could verify no bucket, OAuth provider or hosted Kafka.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build --chown=65532:0 /image/ /
USER 65532
VOLUME /data
EXPOSE 9092 9644
# With TIDEMARK_CONTAINER, the server keeps its data in /data, listens on every interface and tells
# clients localhost:9092, unless a setting says otherwise. If clients are on another machine, add
# "-e TIDEMARK_ADVERTISED_LISTENERS=PLAINTEXT://HOST:9092".
ENV TIDEMARK_CONTAINER=true \
    TIDEMARK_ADMIN_LISTENER=0.0.0.0:9644
ENTRYPOINT ["/tidemark"]
CMD ["server"]

FROM plain AS compat
COPY --from=build-compat /image-compat/ /
ENV BASH_ENV=/etc/confluent/docker/bash-config
# The module of Testcontainers for Python writes a file into the working directory.
WORKDIR /tmp
# As in Kafka's images, a command replaces the server. Testcontainers gives "sh -c".
ENTRYPOINT []
CMD ["/etc/kafka/docker/run"]

# The last stage is the one that is built without --target.
FROM plain
