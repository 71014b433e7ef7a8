# A broker with TLS and passwords. Put its certificate and key into config, as server.crt and
# server.key. Make the first user, then start the broker:
#   docker compose run --rm --user 1000:1000 broker unio passwd -c /config/passwd NAME
#   docker compose up --detach
# This prints a link to the web console, for a browser on this host:
#   docker compose exec broker unio console
services:
  broker:
    image: uniomq/unio
    build: ../../.. # until there is a published image
    restart: unless-stopped
    environment: {PUID: 1000, PGID: 1000} # the owner of the files in config
    ports: ["8883:8883", "127.0.0.1:9883:9883"]
    volumes: ["./config:/config", "data:/data"]
volumes: {data: {}}
