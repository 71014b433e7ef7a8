package cli

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/terminal"
)

func TestWelcomeNamesACommandThatConnects(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ file, places, try string }{
		{"", "127.0.0.1:1883.\nOnly clients on this host", `u sub -t "#" -v`},
		{
			"listener 1884\nallow_anonymous true",
			"port 1884 of this host.", `u sub -p 1884 -t "#" -v`,
		},
		{
			"listener 1883 10.0.0.1",
			"10.0.0.1:1883.", `u sub -h 10.0.0.1 -u NAME -P PASSWORD -t "#" -v`,
		},
		{"allow_anonymous true\nlistener 0 /s", "/s.", `u sub --unix /s -t "#" -v`},
		{
			"allow_anonymous true\nlistener 0 /a&b",
			"/a&b.", "u sub --unix " + terminal.Quote("/a&b") + ` -t "#" -v`,
		},
		{
			"allow_anonymous true\nlistener 8080\nprotocol websockets\n" +
				"listener 8883\ncertfile c\nkeyfile k",
			"port 8080 of this host (WebSocket), port 8883 of this host (TLS).",
			`u sub -p 8883 --cafile FILE -t "#" -v`,
		},
	} {
		cfg, err := config.Parse("", strings.NewReader(c.file))
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Join(welcomeLines(cfg, "u"), "\n")
		if !strings.HasPrefix(text, "Clients can connect to "+c.places) ||
			!strings.HasSuffix(text, ": "+c.try) {
			t.Errorf("%q:\n%s", c.file, text)
		}
	}
}
