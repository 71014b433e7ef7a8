package exposure

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestOnlyAnAnonymousListenerOnTheNetworkIsOpen(t *testing.T) {
	t.Parallel()
	const anonymous = "\nallow_anonymous true"
	for text, want := range map[string]bool{
		"": false, "listener 1883": false, "listener 1883" + anonymous: true,
		"listener 1883 192.0.2.1" + anonymous: true, "listener 1883 ::1" + anonymous: false,
		"listener 0 /run/mqtt" + anonymous: false,
	} {
		cfg, err := config.Parse("unio.conf", strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := isOpen(&cfg.Listeners[0]); got != want {
			t.Errorf("%q: got %v", text, got)
		}
	}
}

func TestTheDocumentKeepsItsFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, Document, format.Console, func(text []byte) ([]byte, error) {
		return edited(text, "other", false)
	})
}
