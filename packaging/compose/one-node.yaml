# One node without logins, for development:
#
#   docker build -f packaging/Dockerfile -t tidemark .
#   docker compose -f packaging/compose/one-node.yaml up --wait
#
# Programs on this machine use localhost:9092, and other services of this file tidemark:19092.
# The console is at http://localhost:9644/.

services:
  tidemark:
    image: tidemark
    restart: unless-stopped
    stop_grace_period: 1m
    environment:
      TIDEMARK_LISTENERS: HOST://:9092,INTERNAL://:19092
      TIDEMARK_ADVERTISED_LISTENERS: HOST://localhost:9092,INTERNAL://tidemark:19092
      TIDEMARK_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
      TIDEMARK_INTER_BROKER_LISTENER_NAME: INTERNAL
      TIDEMARK_ADMIN_CONSOLE: change
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["data:/data"]
    healthcheck:
      test: [CMD, /tidemark, topic, create, health-probe, --validate-only, -b, "tidemark:19092"]
      interval: 5s
      start_period: 1m

volumes:
  data:
