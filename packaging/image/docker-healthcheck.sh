#!/bin/sh
# The health check of the image. It uses the configuration file that the broker was started with.
for pid in $(pidof mosquitto unio); do
	config=$(tr '\0' '\n' <"/proc/$pid/cmdline" | sed -n -E '/^(-c|--config|--config-file)$/{n;p;q;}')
	# For "unio sub", -c is a switch, and no file follows it.
	if [ -f "$config" ]; then
		exec unio health -c "$config"
	fi
done
exec unio health
