# The image holds the binary and the public root certificates: no shell, no libc, no package to patch.
#
#   docker build -f packaging/Dockerfile -t tidemark .
#   docker run -p 9092:9092 -v tidemark:/data tidemark
#
# It also takes the variables and volumes of Kafka's images; see docs/start/containers.md.
#
# The target compat adds a shell and scripts, for Testcontainers and for the health checks of compose files:
#
#   docker build -f packaging/Dockerfile --target compat -t tidemark-compat .
#
# Every instruction works without BuildKit, and test/packaging follows each. So a second build gets its modules and
# compiled packages from layers, and not from a cache mount.
FROM golang:1.27 AS modules
WORKDIR /src
# All steps compile with the same flags, so that one can use what another has compiled.
ENV CGO_ENABLED=0
ENV GOFLAGS="-trimpath -gcflags=all=-dwarf=false"
COPY go.mod go.sum ./
RUN go mod download

# Lists the packages of Go and of other modules that the binary needs. A change to our code seldom changes that list.
FROM modules AS imports
COPY . .
RUN go list -deps -f '{{if not (and .Module .Module.Main)}}{{.ImportPath}}{{end}}' ./cmd/tidemark >/imports && \
    sort -o /imports /imports

FROM modules AS build
COPY --from=imports /imports /imports
RUN go build $(cat /imports)
COPY . .
# The release that the binary says it is.
ARG VERSION
# No later build can use what this step compiles, so its layer keeps only the binary.
RUN go build -ldflags "-w -X github.com/tidemark-io/tidemark/internal/cli.version=$VERSION" -o bin/tidemark ./cmd/tidemark && \
    go clean -cache

FROM golang:1.27 AS files
# A new volume gets the owner and mode of the directory on which it is mounted. Group 0 may write,
# since that is the group of any user that the image does not know.
RUN umask 002 && mkdir /image && cd /image && \
    mkdir -p data var/lib/tidemark var/lib/kafka/data bitnami/kafka/data tmp/kraft-combined-logs tmp/kafka-logs && chmod 1777 tmp
RUN umask 022 && mkdir -p /image-path/usr/bin && ln -s /tidemark /image-path/usr/bin/tidemark

FROM golang:1.27 AS files-compat
RUN apt-get update && apt-get install -y --no-install-recommends busybox netcat-openbsd
WORKDIR /src
COPY packaging/compat packaging/compat
RUN packaging/compat/files.sh /image-compat

FROM scratch AS plain
# Without these, the server could verify no bucket, OAuth provider or hosted Kafka.
COPY --from=files /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=files --chown=65532:0 /image/ /
COPY --from=files /image-path/ /
COPY --from=build /src/bin/tidemark /tidemark
ARG VERSION
LABEL org.opencontainers.image.title="Tidemark" \
      org.opencontainers.image.description="A message broker that speaks the protocol of Apache Kafka, and its tools" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION:-devel}"
USER 65532
VOLUME /data
EXPOSE 9092 9644
# With TIDEMARK_CONTAINER, the server keeps its data in /data and listens on every interface. It tells containers of
# its network the address that they have reached, and other clients localhost:9092, unless a setting says otherwise.
# If clients are on another machine, add "-e TIDEMARK_ADVERTISED_LISTENERS=PLAINTEXT://HOST:9092".
ENV TIDEMARK_CONTAINER=true \
    TIDEMARK_ADMIN_LISTENER=0.0.0.0:9644
# After a crash, a node with much data may need minutes to recover its logs.
HEALTHCHECK --interval=5s --timeout=10s --start-period=5m CMD ["/tidemark", "server", "--healthcheck"]
ENTRYPOINT ["/tidemark"]
CMD ["server"]

FROM plain AS compat
COPY --from=files-compat /image-compat/ /
ENV BASH_ENV=/etc/confluent/docker/bash-config
# The module of Testcontainers for Python writes a file into the working directory.
WORKDIR /tmp
# The module for Node waits for the first check that passes, so checks come more often.
HEALTHCHECK --interval=2s --timeout=10s --start-period=5m CMD ["/tidemark", "server", "--healthcheck"]
# As in Kafka's images, a command replaces the server. Testcontainers gives "sh -c".
ENTRYPOINT []
CMD ["/etc/kafka/docker/run"]

# The last stage is the one that is built without --target.
FROM plain
