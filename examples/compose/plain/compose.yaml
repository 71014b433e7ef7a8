# A broker that you set up in the web console. Name the address at which devices reach this host,
# and open the link that the log shows:
#   UNIO_SETUP_HOST=192.168.1.20 docker compose up --detach
#   docker compose logs
services:
  broker:
    image: uniomq/unio
    build: ../../.. # until there is a published image
    restart: unless-stopped
    environment: {UNIO_SETUP_HOST: "${UNIO_SETUP_HOST:-localhost}"}
    ports: ["1883:1883", "8883:8883", "9883:9883"]
    volumes: ["data:/data"]
volumes: {data: {}}
