package operator

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
)

// forgetWith forgets the client "roam" at a broker that gives one answer to all requests.
func forgetWith(t *testing.T, answer string) (warnings string, err error) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, answer) // The command reports a lost answer.
	}))
	defer server.Close()
	c, err := client.New(client.Options{URL: server.URL, Key: "key"})
	if err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetErr(&stderr)
	err = forgetOne(cmd, c, "roam", "")
	return stderr.String(), err
}

func TestForgettingWithANodeDownSucceedsWithAWarning(t *testing.T) {
	t.Parallel()
	warnings, err := forgetWith(t, `{"forgotten":1,"missing":["b:7883"]}`)
	if err != nil || !strings.HasPrefix(warnings, "Warning: b:7883 is not responding.") {
		t.Errorf("got %q and %v", warnings, err)
	}
}

func TestForgettingAConnectedClientSaysThatItIsConnected(t *testing.T) {
	t.Parallel()
	_, err := forgetWith(t, `{"forgotten":0,"state":"connected"}`)
	if err == nil || !strings.HasPrefix(err.Error(), "roam is connected") {
		t.Errorf("got %v", err)
	}
}
