package failover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// try behaves as the name of the server says: it is down, or answers after a duration.
func try(ctx context.Context, server string) (string, error) {
	delay, err := time.ParseDuration(server)
	if err != nil {
		return "", errors.New("refused")
	}
	if !clock.Sleep(ctx, delay) {
		return "", ctx.Err()
	}
	return server, nil
}

// search returns the server that has answered within five seconds, and the time that it took.
func search(ctx context.Context, h *History, servers string) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	began := time.Now()
	got, _ := Search[string]{Servers: strings.Fields(servers), Try: try}.First(ctx, h)
	return fmt.Sprintf("%s after %v", got, time.Since(began))
}

func TestTheFirstAnswerWins(t *testing.T) {
	t.Parallel()
	for servers, want := range map[string]string{
		"1s 1ms":          "1s after 1s",
		"down 1s":         "1s after 1s",
		"1h 1s":           "1s after 3s",
		"1h down 1s":      "1s after 2.666666666s",
		"4s 1h":           "4s after 4s",
		"1h 2h 3h 4h 1ms": "1ms after 4.001s",
		"1h 2h":           " after 5s",
		"down off":        " after 0s",
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := search(t.Context(), new(History), servers); got != want {
				t.Errorf("%s: %s, want %s", servers, got, want)
			}
		})
	}
}

func TestAFailedServerComesLastForAWhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var h History
		for _, want := range []string{"1s after 3s", "1s after 1s", "1s after 3s"} {
			if got := search(t.Context(), &h, "1h 1s"); got != want {
				t.Errorf("%s, want %s", got, want)
			}
			clock.Sleep(t.Context(), penalty*2/3)
		}
	})
}

func TestALateResultIsDiscardedAndAPanicReachesTheCaller(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var discarded string
		s := Search[string]{
			Servers: []string{"1h", "1s"}, Discard: func(result string) { discarded = result },
			Try: func(ctx context.Context, server string) (string, error) {
				return try(context.WithoutCancel(ctx), server)
			},
		}
		got, err := s.First(t.Context(), new(History))
		if got != "1s" || err != nil || discarded != "1h" {
			t.Errorf("got %s, %v, and discarded %s", got, err, discarded)
		}
		defer func() {
			if v := recover(); v != "fault" {
				t.Errorf("recovered %v", v)
			}
		}()
		s.Try = func(context.Context, string) (string, error) { panic("fault") }
		_, _ = s.First(t.Context(), new(History))
	})
}

func TestADialerTriesEachAddressOfAName(t *testing.T) {
	t.Parallel()
	address := testenv.Listen(t).Addr().String()
	host, port, _ := net.SplitHostPort(address)
	d := Dialer{lookup: func(context.Context, string) ([]string, error) {
		return []string{"::1", host}, nil // the network tcp4 cannot reach the first one
	}}
	c, err := d.DialContext(t.Context(), "tcp4", "directory:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if c.RemoteAddr().String() != address || len(d.failed) != 1 {
		t.Errorf("connected to %v after the failures %v", c.RemoteAddr(), d.failed)
	}
}
