// Package source tries Kafka as a source on the built broker, alone and in a cluster, while it is
// killed. kcat writes the records to kfake, and MQTT.js subscribes. It has only tests.
package source
