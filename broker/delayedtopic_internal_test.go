package broker

import (
	"net/netip"
	"os"
	"strings"
	"testing"
)

func TestTopicsOfWaitingMessagesKeepTheirFormat(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/delayed-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	stored := strings.Fields(string(text))
	for i, want := range []struct {
		header waitingHeader
		target string
	}{
		{waitingHeader{}, "a"},
		{waitingHeader{seconds: 300, fromClient: true}, "hall/light"},
		{waitingHeader{
			seconds: 1798671363, address: netip.MustParseAddr("2001:db8::1"), retain: true,
			onlyReplaces: true, fromClient: true, ofTenant: true, granted: true,
		}, "$tenant/acme/a//b"},
	} {
		header, target, err := parseWaiting(stored[i])
		if err != nil || header != want.header || target != want.target {
			t.Errorf("%s: got %+v, %s, %v", stored[i], header, target, err)
		}
		if got := string(want.header.topic([]byte(want.target))); got != stored[i] {
			t.Errorf("got %s, want %s", got, stored[i])
		}
	}
	if _, _, err := parseWaiting("$CONTROL/delayed/2/5///a"); err == nil {
		t.Error("a later version is accepted")
	}
}
