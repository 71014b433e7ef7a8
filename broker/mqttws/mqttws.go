// Package mqttws serves MQTT over WebSocket for a program that embeds package broker. It is a
// package of its own so that other programs do not link net/http.
package mqttws

import (
	"net"

	"github.com/uniomq/unio/internal/transport/websocket"
)

// Listener returns a listener for broker.Broker.Serve that upgrades the connections of l to
// WebSocket, on any path. For wss, l is a listener of crypto/tls. Closing the result closes l.
//
// If there are origins, such as "https://example.com", a request must have one of them as its
// Origin header. Otherwise any web page may connect.
func Listener(l net.Listener, origins ...string) net.Listener {
	upgrading, _ := websocket.New(l, websocket.Options{Origins: origins}) // Only HTTPDir can fail.
	return upgrading
}
