# A server and its clients, by default 10, that train one federation:
#
#   docker compose up --scale client=100               or docker-compose 1.29
#   CLIENTS=4 CONFIG=../experiments/x.ini docker compose up
#
# The run's folder lies in results/runs/ beside this file, or in the folder that RESULTS names. DATA names a
# folder that the containers see as /data, and in which they look for relative paths. The clients divide the data.
# docs/fleet.md has the other variables, and how to start many clients.
x-common: &common
  image: ${GOSSAMER_IMAGE:-gossamer}
  restart: on-failure:3
  stop_grace_period: 1m
  # SELinux would deny the host's files, and relabelling would change them.
  security_opt: [label=disable]

services:
  server:
    <<: *common
    pull_policy: never
    # So that it is stopped before them: a server that loses all clients ends with an error.
    depends_on:
      - client
    environment:
      MEMBER: server
      CLIENTS: ${CLIENTS:-}
      GOSSAMER_DATA: /data
    command:
      - server
      - /etc/gossamer/federation.ini
      - --server.listen=tcp://0.0.0.0:5555
      - --server.end_clients=false
      - --data.pooled=true
    ports:
      - 127.0.0.1::8080  # the status page, on any free port
    mem_limit: ${SERVER_MEMORY:-8g}
    volumes:
      - ${RESULTS:-./results}:/results
      - ${CONFIG:-./federation.ini}:/etc/gossamer/federation.ini:ro
      - ${DATA:-.}:/data:ro
      - keys:/keys

  client:
    <<: *common
    # Of all services this one alone builds the image: two builds at once would claim its name. Others depend on it.
    build:
      context: ..
      dockerfile: docker/Dockerfile
      network: host
    scale: ${CLIENTS:-10}
    environment:
      MEMBER: client
      CLIENTS: ${CLIENTS:-}
      GOSSAMER_DATA: /data
      GOSSAMER_STATE: /var/lib/gossamer/state
      RATE: ${RATE:-}
    command:
      - client
      - /etc/gossamer/federation.ini
      - --server.connect=tcp://server:5555
      - --data.pooled=true
    mem_limit: ${CLIENT_MEMORY:-2g}
    cap_add:
      - NET_ADMIN  # for RATE; the program itself has no rights
    healthcheck:
      interval: 10m
    volumes:
      - ${CONFIG:-./federation.ini}:/etc/gossamer/federation.ini:ro
      - ${DATA:-.}:/data:ro
      - keys:/keys:ro

volumes:
  keys:
