# export MQ_RAFT_BROKER_ACCESS_MODE=off    # only in a network that you trust
# docker compose -f deploy/compose.yaml up
#
# Three brokers and two name servers for clients on this machine. MQ_RAFT_HOST is what clients on others use to
# reach it.
name: mq-raft

x-broker: &broker
  image: mq-raft
  pull_policy: never
  restart: unless-stopped
  # Process 1 would ignore a SIGTERM that comes while Node.js is still loading.
  init: true
  # Longer than stop-grace-seconds.
  stop_grace_period: 60s
  depends_on: [namesrv-1, namesrv-2]
  environment: &settings
    MQ_RAFT_NAMESRV: namesrv-1:9876,namesrv-2:9876
    MQ_RAFT_BROKER_NAMESRV: namesrv-1:9876,namesrv-2:9876
    MQ_RAFT_BROKER_CLUSTER_ID: compose
    MQ_RAFT_BROKER_GROUP_ID: broker-a
    MQ_RAFT_BROKER_MEMBERS: n1=n1:10912,n2=n2:10912,n3=n3:10912
    MQ_RAFT_BROKER_DIR: /data/broker
    MQ_RAFT_BROKER_RAFT: 0.0.0.0:10912
    MQ_RAFT_BROKER_HTTP: 0.0.0.0:9910
    # The raft port is not published; administer with: docker compose -f deploy/compose.yaml exec n1 mq-raft ...
    MQ_RAFT_BROKER_ACCESS_MODE: ${MQ_RAFT_BROKER_ACCESS_MODE:?set it to off if anybody who reaches this machine may send and consume, or see docs/access.md}
    MQ_RAFT_BROKER_AUTO_CREATE_TOPICS: "true"

x-namesrv: &namesrv
  image: mq-raft
  pull_policy: never
  restart: unless-stopped
  init: true
  command: [mq-raft-namesrv, --listen, "0.0.0.0:9876"]
  environment:
    MQ_RAFT_NAMESRV_ACCESS_MODE: ${MQ_RAFT_BROKER_ACCESS_MODE:?as for the brokers}

services:
  # The one service that builds the image. All others wait for it.
  namesrv-1:
    <<: *namesrv
    build: { context: .., dockerfile: deploy/Dockerfile }
    pull_policy: build
    ports: ["9876:9876"]
  namesrv-2:
    <<: *namesrv
    depends_on: [namesrv-1]
    ports: ["9877:9876"]

  # Clients inside and outside of the containers use the same ports, so each broker has its own.
  n1:
    <<: *broker
    command: [mq-raft-broker, --node-id, n1, --grpc, "0.0.0.0:8081", --remoting, "0.0.0.0:10911"]
    environment:
      <<: *settings
      MQ_RAFT_BROKER_ADVERTISE_GRPC: ${MQ_RAFT_HOST:-127.0.0.1}:8081
      MQ_RAFT_BROKER_ADVERTISE_REMOTING: ${MQ_RAFT_HOST:-127.0.0.1}:10911
    ports: ["8081:8081", "10911:10911", "9910:9910"]
    volumes: [n1:/data]
  n2:
    <<: *broker
    command: [mq-raft-broker, --node-id, n2, --grpc, "0.0.0.0:8082", --remoting, "0.0.0.0:10921"]
    environment:
      <<: *settings
      MQ_RAFT_BROKER_ADVERTISE_GRPC: ${MQ_RAFT_HOST:-127.0.0.1}:8082
      MQ_RAFT_BROKER_ADVERTISE_REMOTING: ${MQ_RAFT_HOST:-127.0.0.1}:10921
    ports: ["8082:8082", "10921:10921", "9911:9910"]
    volumes: [n2:/data]
  n3:
    <<: *broker
    command: [mq-raft-broker, --node-id, n3, --grpc, "0.0.0.0:8083", --remoting, "0.0.0.0:10931"]
    environment:
      <<: *settings
      MQ_RAFT_BROKER_ADVERTISE_GRPC: ${MQ_RAFT_HOST:-127.0.0.1}:8083
      MQ_RAFT_BROKER_ADVERTISE_REMOTING: ${MQ_RAFT_HOST:-127.0.0.1}:10931
    ports: ["8083:8083", "10931:10931", "9912:9910"]
    volumes: [n3:/data]

volumes:
  n1:
  n2:
  n3:
