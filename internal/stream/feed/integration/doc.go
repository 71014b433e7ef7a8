// Package integration has the tests that read streams and queues over MQTT from whole nodes.
package integration
