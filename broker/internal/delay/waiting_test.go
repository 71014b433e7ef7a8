package delay

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker/internal/mount"
)

func TestTopicsOfWaitingMessagesKeepTheirFormat(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../testdata/delayed-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	stored := strings.Fields(string(text))
	for i, want := range []struct {
		header Header
		target string
	}{
		{Header{}, "a"},
		{Header{Seconds: 300, FromClient: true}, "hall/light"},
		{Header{
			Seconds: 1798671363, Address: netip.MustParseAddr("2001:db8::1"), Retain: true,
			FromClient: true, OfTenant: true, Granted: true,
		}, "$tenant/acme/a//b"},
	} {
		header, target, err := ParseWaiting(stored[i])
		if err != nil || header != want.header || target != want.target {
			t.Errorf("%s: got %+v, %s, %v", stored[i], header, target, err)
		}
		written := strings.Replace(stored[i], "/roctg/", "/rctg/", 1) // The o is only read.
		if got := string(want.header.Topic([]byte(want.target))); got != written {
			t.Errorf("got %s, want %s", got, written)
		}
	}
	if _, _, err := ParseWaiting("$CONTROL/delayed/2/5///a"); err == nil {
		t.Error("a later version is accepted")
	}
}

func TestThePrefixCountsAfterAMountPoint(t *testing.T) {
	t.Parallel()
	p := &Parser{Configured: []string{"m/"}, Served: new(mount.Table)}
	for name, want := range map[string]string{
		"$delayed/5/a": "a 5 false", "m/$delayed/5/a": "m/a 5 false",
		"$tenant/t/$delayed/-5/a": "$tenant/t/a 0 false",
		"x/$delayed/5/a":          "x/$delayed/5/a -1 false",
		"$delayed/5/$SYS":         "$delayed/5/$SYS -1 true",
	} {
		target, seconds, err := p.Split([]byte(name))
		if got := fmt.Sprintf("%s %d %t", target, seconds, err != nil); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
