#!/bin/sh
# Compose files call this script, or mount their own over it. Others bypass it, so the preparation
# of the volumes is in /usr/sbin/mosquitto.
exec "$@"
