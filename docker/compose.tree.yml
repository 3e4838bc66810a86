# Puts AGGREGATORS edge aggregators (2 unless the environment says otherwise) between the server and the clients of
# compose.yml:
#
#   docker-compose -f docker/compose.yml -f docker/compose.tree.yml up
services:
  server:
    depends_on:
      - aggregator
    environment:
      AGGREGATORS: ${AGGREGATORS:-2}

  aggregator:
    image: ${GOSSAMER_IMAGE:-gossamer}
    pull_policy: never
    scale: ${AGGREGATORS:-2}
    restart: on-failure:3
    stop_grace_period: 1m
    security_opt: [label=disable]
    depends_on:
      - client
    environment:
      MEMBER: aggregator
      CLIENTS: ${CLIENTS:-}
      AGGREGATORS: ${AGGREGATORS:-2}
      GOSSAMER_DATA: /data
    command:
      - server
      - /etc/gossamer/federation.ini
      - --server.connect=tcp://server:5555
      - --server.listen=tcp://0.0.0.0:5555
      - --server.end_clients=false
      - --data.pooled=true
    mem_limit: ${SERVER_MEMORY:-8g}
    volumes:
      - ${CONFIG:-./federation.ini}:/etc/gossamer/federation.ini:ro
      - ${DATA:-.}:/data:ro
      - keys:/keys:ro

  client:
    environment:
      AGGREGATORS: ${AGGREGATORS:-2}
