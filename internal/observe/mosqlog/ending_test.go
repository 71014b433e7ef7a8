package mosqlog

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/mqtt"
)

// logOfImpostors returns a log in which clients at 192.0.2.1 and 2001:db8::7 are refused five times
// each. Their names and topics imitate the refusal of 198.51.100.9.
func logOfImpostors(format config.Log) string {
	const imitation = "x [198.51.100.9:1] disconnected: not authorised."
	ids := []string{
		"plain", imitation, "Client " + imitation, "[198.51.100.9:1] 2001-01-01 00:00:00",
		strings.Repeat("long", 5000),
	}
	var out bytes.Buffer
	format.Types = config.LogAll
	e := NewObserver(slog.New(New(&out, format)), finder, true).Events(false)
	for _, address := range []net.Addr{&net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}, remote6} {
		for _, id := range ids {
			c := &broker.Client{ID: id, Username: id, HasUsername: true, RemoteAddr: address}
			e.Refused(c, fmt.Errorf("no user %s: %w", id, mqtt.NotAuthorized))
			e.Refused(c, broker.ErrMaxConnections)
			e.Connected(c)
			e.Subscribed(c, imitation, 0)
			e.Disconnected(c, nil)
		}
	}
	return out.String()
}

var bannedAddresses = slices.Concat(slices.Repeat([]string{"192.0.2.1"}, 5),
	slices.Repeat([]string{"2001:db8::7"}, 5))

func TestNoClientGetsAnotherAddressBanned(t *testing.T) {
	t.Parallel()
	filter := regexp.MustCompile(`\[([0-9a-f.:]+):\d+\] disconnected: not authorised`)
	for _, format := range []config.Log{{}, {JSON: true}} {
		var banned []string
		for _, match := range filter.FindAllStringSubmatch(logOfImpostors(format), -1) {
			banned = append(banned, match[1])
		}
		if !slices.Equal(banned, bannedAddresses) {
			t.Errorf("%+v: got %q", format, banned)
		}
	}
}

func TestBridgesAndCiphersAreLoggedAsByMosquitto(t *testing.T) {
	t.Parallel()
	c := &broker.Client{
		ID: "b", Bridge: true, Version: mqtt.V311, RemoteAddr: remote,
		Transport: &broker.Transport{TLS: "TLS 1.3", Cipher: "TLS_AES_128_GCM_SHA256"},
	}
	const want = "New bridge connected from 127.0.0.1:5555 as b (p4, c0, k0).\n" +
		"Client b negotiated TLSv1.3 cipher TLS_AES_128_GCM_SHA256\n"
	if got := logged(config.LogNotice, func(e broker.Events) { e.Connected(c) }); got != want {
		t.Errorf("got %q", got)
	}
}
