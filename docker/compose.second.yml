# Adds the second server of privacy.secure_aggregation = two_servers to the fleet of compose.yml:
#
#   docker-compose -f docker/compose.yml -f docker/compose.second.yml up
#
# It stays until it is stopped, and answers each round of a run once: after `down --volumes`, or with another run.seed,
# the same run can be made again. On one machine it shows the protocol; it protects only under another operator.
services:
  server:
    depends_on:
      - second
    environment:
      SECOND: tcp://second:5555
    volumes:
      - second_public:/second_public:ro

  second:
    image: ${GOSSAMER_IMAGE:-gossamer}
    pull_policy: never
    restart: on-failure:3
    security_opt: [label=disable]
    depends_on:
      - client
    environment:
      MEMBER: second
    command:
      - second-server
      - /etc/gossamer/federation.ini
      - --server.listen=tcp://0.0.0.0:5555
    volumes:
      - ${CONFIG:-./federation.ini}:/etc/gossamer/federation.ini:ro
      - keys:/keys:ro
      - second:/second
      - second_public:/second_public

  client:
    environment:
      SECOND: tcp://second:5555
    volumes:
      - second_public:/second_public:ro

volumes:
  second:
  second_public:
