# Three nodes without logins on one machine, to try out failures and rolling restarts:
#
#   docker build -f packaging/Dockerfile -t tidemark .
#   docker compose -f packaging/compose/three-nodes.yaml up --wait
#
# Programs on this machine use localhost:9092,localhost:9192,localhost:9292, and other services of this file
# node-1:19092,node-2:19092,node-3:19092. The console is at http://localhost:9644/. This restarts the nodes:
#
#   tidemark cluster roll --exec 'docker compose -f packaging/compose/three-nodes.yaml restart node-{id}'

x-node: &node
  image: tidemark
  # Founds the cluster, or replaces a node that has lost its volume, and then runs the server.
  command: [cluster, join, --replace, --start]
  restart: unless-stopped
  stop_grace_period: 1m
  healthcheck:
    test: [CMD, /tidemark, topic, create, health-probe, --validate-only, -b, "localhost:19092"]
    interval: 5s
    start_period: 1m

x-settings: &settings
  TIDEMARK_PROCESS_ROLES: broker,controller
  TIDEMARK_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: node-1:9093,node-2:9093,node-3:9093
  TIDEMARK_LISTENERS: HOST://:9092,INTERNAL://:19092,CONTROLLER://:9093
  TIDEMARK_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
  TIDEMARK_INTER_BROKER_LISTENER_NAME: INTERNAL
  TIDEMARK_CONTROLLER_LISTENER_NAMES: CONTROLLER
  TIDEMARK_DEFAULT_REPLICATION_FACTOR: 3
  TIDEMARK_MIN_INSYNC_REPLICAS: 2
  TIDEMARK_ADMIN_CONSOLE: change

services:
  node-1:
    <<: *node
    environment:
      <<: *settings
      TIDEMARK_NODE_ID: 1
      TIDEMARK_ADVERTISED_LISTENERS: HOST://localhost:9092,INTERNAL://node-1:19092,CONTROLLER://node-1:9093
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["data-1:/data"]
  node-2:
    <<: *node
    environment:
      <<: *settings
      TIDEMARK_NODE_ID: 2
      TIDEMARK_ADVERTISED_LISTENERS: HOST://localhost:9192,INTERNAL://node-2:19092,CONTROLLER://node-2:9093
    ports: ["127.0.0.1:9192:9092", "127.0.0.1:9645:9644"]
    volumes: ["data-2:/data"]
  node-3:
    <<: *node
    environment:
      <<: *settings
      TIDEMARK_NODE_ID: 3
      TIDEMARK_ADVERTISED_LISTENERS: HOST://localhost:9292,INTERNAL://node-3:19092,CONTROLLER://node-3:9093
    ports: ["127.0.0.1:9292:9092", "127.0.0.1:9646:9644"]
    volumes: ["data-3:/data"]

# Earlier releases gave the volumes these names.
volumes:
  data-1: {name: tidemark-three_data-1}
  data-2: {name: tidemark-three_data-2}
  data-3: {name: tidemark-three_data-3}
