//go:build e2e

package clitest

// Mosquitto is the path of the broker in Debian's package mosquitto.
const Mosquitto = "/usr/sbin/mosquitto"
