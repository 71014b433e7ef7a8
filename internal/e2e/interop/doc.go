// Package interop has only tests. They drive clients of other projects against a broker: Debian's
// mosquitto_pub and mosquitto_sub, MQTT.js, and both generations of Eclipse Paho for Go.
//
// The tests have the build tag e2e. They start the command on a free port of the loopback
// interface, wait for its log line, and stop it at the end with SIGTERM; its exit status must be 0.
// The command is the test binary, so with -race it has the race detector, too.
//
//	UNIO_INTEROP_BROKER=host:port    use this running broker, which can be any MQTT broker
//
// Tests of features that need a configuration always start their own broker (site_test.go).
//
// The tests need Debian's mosquitto-clients and curl, and Node.js with npm. A test without its tool
// fails, and says what to install.
package interop
