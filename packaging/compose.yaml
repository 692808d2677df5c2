# One host on this machine, with automatic certificates. Substitute your names and the machine's address:
#
#   docker compose run --rm gaggle init ourclub --url https://social.example --address 192.0.2.1 --listen 0.0.0.0
#   docker compose up --detach
#   docker compose exec gaggle gaggle host add
#
# On each further machine, run the `init` that the last command prints, with --listen 0.0.0.0, and then `up`.
#
# With `init --dns`, also write DNS_ADDRESS=192.0.2.1 into the file .env in this folder.
#
# Backups to /var/backups/gaggle go to the volume `backups`, which outlives the container but not this machine:
#
#   docker compose exec gaggle gaggle config set backup.to /var/backups/gaggle
name: gaggle

services:
  gaggle:
    image: localhost/gaggle
    build:
      context: ..
      dockerfile: packaging/Containerfile
    restart: unless-stopped
    # Lets the unprivileged user listen on the ports 53, 80 and 443, inside the container only.
    sysctls:
      net.ipv4.ip_unprivileged_port_start: 0
    ports:
      # On one address only, because systemd-resolved holds port 53 of 127.0.0.53.
      - "${DNS_ADDRESS:-127.0.0.1}:53:53"
      - "${DNS_ADDRESS:-127.0.0.1}:53:53/udp"
      - "80:80"
      - "443:443"
      - "6101-6104:6101-6104/udp"
    volumes:
      - host:/var/lib/gaggle
      - backups:/var/backups/gaggle

volumes:
  host:
  backups:
