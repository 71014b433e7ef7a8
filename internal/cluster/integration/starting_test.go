package integration_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestANodeThatWaitsForItsClusterSaysSo(t *testing.T) {
	t.Parallel()
	m := newMachine(t, newMachine(t, "", "").address(), "")
	s, err := unio.New(m.config(), nil)
	if err == nil {
		err = s.Listen()
	}
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { started <- s.StartContext(ctx) }()
	socket := filepath.Join(m.dir, "admin")
	m.admin, err = client.New(client.Options{Socket: socket})
	if err != nil {
		t.Fatal(err)
	}
	const why = "no node has admitted this one"
	testenv.Until(t, "the API says why", func() bool {
		p, ok := errors.AsType[*client.Problem](m.try("GET", "/nodes", nil, nil))
		return ok && p.Status == http.StatusServiceUnavailable && strings.Contains(p.Detail, why)
	})
	web := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}}
	answer, err := web.Get("http://unio/healthz")
	if err != nil || answer.Body.Close() != nil || answer.StatusCode != http.StatusOK {
		t.Errorf("/healthz: %v, %v", answer, err)
	}
	waits, _ := errors.AsType[client.StartingError](m.admin.Ready(t.Context()))
	if !strings.Contains(waits.Error(), why) {
		t.Errorf("/readyz: %q", waits)
	}

	cancel()
	if err := testenv.Receive(t, started); !errors.Is(err, context.Canceled) {
		t.Errorf("the start ends with %v", err)
	}
}
