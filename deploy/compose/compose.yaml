# Three nodes of a cluster, to see how it works. docs/cluster.md describes clusters.
#
#   (umask 077 && head -c 32 /dev/urandom | base64 > secret) && sudo chown 1883 secret
#   docker compose up -d
#   docker compose exec unio1 unio cluster status -c /config/mosquitto.conf
#
# Clients connect to the ports 1883, 1884 and 1885.
x-unio: &unio
  image: uniomq/unio
  restart: unless-stopped
  secrets: [secret]
services:
  unio1:
    <<: *unio
    hostname: unio1
    ports: ["1883:1883"]
    volumes: ["./config:/config:ro", "data1:/data"]
  unio2:
    <<: *unio
    hostname: unio2
    ports: ["1884:1883"]
    volumes: ["./config:/config:ro", "data2:/data"]
  unio3:
    <<: *unio
    hostname: unio3
    ports: ["1885:1883"]
    volumes: ["./config:/config:ro", "data3:/data"]
secrets:
  secret:
    file: ./secret
volumes:
  data1:
  data2:
  data3:
