# Three nodes on one machine. First create the two secret files: see
# docs/operating/installing.md#compose.
name: metastore

x-node: &node
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  environment:
    METASTORE_CLUSTER: http://node1:12379,http://node2:12379,http://node3:12379
    METASTORE_REPLACE_EMPTY_MEMBER: "yes"
    # A client on the host uses one published port, so each of them must lead to a master.
    METASTORE_BALANCER_PORT: "6380"
    METASTORE_PEER_LISTEN: 0.0.0.0:12379
    METASTORE_REQUIREPASS_FILE: /run/secrets/password
    METASTORE_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret
  secrets: [password, cluster-secret]
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:6379:6380", "127.0.0.1:12380:12380"]
    volumes: ["data1:/data"]
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:6380:6380", "127.0.0.1:22380:12380"]
    volumes: ["data2:/data"]
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:6381:6380", "127.0.0.1:32380:12380"]
    volumes: ["data3:/data"]

volumes:
  data1:
  data2:
  data3:

# podman-compose takes a path without ./ for the name of a volume.
secrets:
  password:
    file: ./secrets/password
  cluster-secret:
    file: ./secrets/cluster-secret
