# Three combined nodes (broker and controller) with the settings of Kafka's own compose file for KRaft.
#
#   docker compose up -d --build --wait      start the nodes
#   docker compose down -v                   stop them and delete their data
#
# Bootstrap servers for clients on this machine: 127.0.0.1:19092,127.0.0.1:29092,127.0.0.1:39092
# Bootstrap servers for containers in the same network: n1:9092,n2:9092,n3:9092
# Metrics: http://127.0.0.1:19644/metrics, and the same on ports 29644 and 39644
# Console: start with CONSOLE=:9680 before the command, and open http://127.0.0.1:19680
# Schema registry: start with SCHEMA_REGISTRY=:18081 before the command, and use http://127.0.0.1:18081, or n1 to n3 as the host
#
# With BIN_FROM=prebuilt, the image gets dist/klamm instead of compiling the binary. The file works with Compose v1.29 and v2.

x-environment: &environment
  KAFKA_PROCESS_ROLES: "broker,controller"
  KAFKA_CONTROLLER_QUORUM_VOTERS: "1@n1:9093,2@n2:9093,3@n3:9093"
  KAFKA_LISTENERS: "PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094"
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT"
  KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER"
  KAFKA_INTER_BROKER_LISTENER_NAME: "PLAINTEXT"
  KAFKA_LOG_DIRS: "/var/lib/kafka/data"
  KAFKA_NUM_PARTITIONS: "3"
  KAFKA_DEFAULT_REPLICATION_FACTOR: "3"
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0"
  # The console has neither TLS nor sign-in here, like the listeners. Its port is published only to this machine.
  KLAMM_CONSOLE_LISTENER: "${CONSOLE:-}"
  KLAMM_CONSOLE_INSECURE: "true"
  # The port is the same inside and outside, because the brokers tell it to `klamm schema` and `klamm consume`.
  KLAMM_SCHEMA_REGISTRY_LISTENER: "${SCHEMA_REGISTRY:-}"

x-node: &node
  image: klamm:local
  build:
    context: .
    dockerfile: deploy/docker/Dockerfile
    args:
      BIN_FROM: "${BIN_FROM:-build}"
  networks: [cluster]
  # A node finds this limit, and sizes its buffers by it.
  mem_limit: 512m
  restart: unless-stopped
  # The controlled shutdown needs time to move the leaderships to other brokers.
  stop_grace_period: 30s

services:
  n1:
    <<: *node
    hostname: n1
    # Without the registry, Docker picks a free port in place of 18081.
    ports: ["127.0.0.1:19092:9094", "127.0.0.1:19644:9644", "127.0.0.1:19680:9680", "127.0.0.1${SCHEMA_REGISTRY:-:}:18081"]
    volumes: ["n1:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: "1"
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://n1:9092,EXTERNAL://127.0.0.1:19092"
  n2:
    <<: *node
    hostname: n2
    ports: ["127.0.0.1:29092:9094", "127.0.0.1:29644:9644"]
    volumes: ["n2:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: "2"
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://n2:9092,EXTERNAL://127.0.0.1:29092"
  n3:
    <<: *node
    hostname: n3
    ports: ["127.0.0.1:39092:9094", "127.0.0.1:39644:9644"]
    volumes: ["n3:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: "3"
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://n3:9092,EXTERNAL://127.0.0.1:39092"

networks:
  cluster: {}

volumes:
  n1: {}
  n2: {}
  n3: {}
