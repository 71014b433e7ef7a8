package httpserver_test

import (
	"net"
	"testing"

	"github.com/uniomq/unio/internal/transport/httpserver"
)

// A client may write entries itself, and its proxy adds the last one.
func TestAnyPeerIsTrustedForTheLastEntry(t *testing.T) {
	for _, ip := range []string{"192.0.2.1", "2001:db8::1"} {
		peer, all := &net.TCPAddr{IP: net.ParseIP(ip), Port: 7}, httpserver.AnyPeer()
		got, err := all.ClientOf([]string{"127.0.0.1, 198.51.100.2"}, peer)
		if !all.Trust(peer) || err != nil || got.String() != "198.51.100.2:7" {
			t.Errorf("%s: trusted %t, client %v, %v", ip, all.Trust(peer), got, err)
		}
	}
}
