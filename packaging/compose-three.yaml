# Three hosts on this machine, to try failovers. With COMPOSE_FILE=compose-three.yaml:
#
#   docker compose run --rm a init trial --url http://localhost:6080 --behind-proxy --address a --http 0.0.0.0:6080
#   docker compose up --detach a
#   docker compose exec a gaggle host add --count 2
#   docker compose run --rm b init --token TOKEN --address b --http 0.0.0.0:6080
#   docker compose run --rm c init --token TOKEN --address c --http 0.0.0.0:6080
#   docker compose up --detach
#
# The gateways speak plain HTTP, so they are published on loopback only.
name: gaggle-three

x-host: &host
  image: localhost/gaggle
  build:
    context: ..
    dockerfile: packaging/Containerfile
  restart: unless-stopped

services:
  a:
    <<: *host
    ports: ["127.0.0.1:6080:6080"]
    volumes: ["a:/var/lib/gaggle"]
  b:
    <<: *host
    ports: ["127.0.0.1:6081:6080"]
    volumes: ["b:/var/lib/gaggle"]
  c:
    <<: *host
    ports: ["127.0.0.1:6082:6080"]
    volumes: ["c:/var/lib/gaggle"]

volumes:
  a:
  b:
  c:
