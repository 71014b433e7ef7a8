name: Unio
slug: unio
description: MQTT broker with a web console and crash-safe persistence
version: 0.6.0
url: https://github.com/uniomq/unio/blob/main/docs/guides/home-assistant.md
arch: [aarch64, amd64]
startup: system
timeout: 30
map: [ssl, share]

# A backup copies /data while the broker runs, so it gets a consistent snapshot of the store, too.
# The app knows a restore by the missing file "started".
backup_pre: unio db backup --store /data/mosquitto.db.unio /data/snapshot.tar
backup_exclude: [started]

auth_api: true
discovery: [mqtt]
services: ["mqtt:provide"]

ingress: true
ingress_port: 9883
panel_icon: mdi:access-point-network

ports: {1883/tcp: 1883, 1884/tcp: 1884, 8883/tcp: 8883, 8884/tcp: 8884}
ports_description:
  1883/tcp: MQTT
  1884/tcp: MQTT over WebSocket
  8883/tcp: MQTT over TLS
  8884/tcp: MQTT over WebSocket with TLS

options:
  admins: []
  anonymous: false
  logins: []
  certfile: fullchain.pem
  keyfile: privkey.pem
  require_certificate: false
  customize: {active: false, folder: mosquitto}
schema:
  admins: [str]
  anonymous: bool
  logins: [{username: str, password: password, password_pre_hashed: "bool?"}]
  certfile: str
  keyfile: str
  cafile: str?
  require_certificate: bool
  customize: {active: bool, folder: str}
  log_dest: ["list(none|stdout|stderr|topic)?"]
  log_type: ["list(none|debug|error|warning|notice|information|subscribe|unsubscribe|websockets|all)?"]
  debug: bool?
  damaged_store: list(stop|salvage|discard)?
