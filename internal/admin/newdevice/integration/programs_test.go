//go:build e2e && unix

package integration_test

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/admin/newdevice"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTheSnippetForMosquittoPubDeliversItsMessage(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "mosquitto_pub", "mosquitto-clients")
	s := startWithTLS(t)
	d := s.add("Kitchen_1.a-b")
	reader := s.connect("", "")
	reader.Subscribe("#", 0)
	for _, at := range d.Endpoints {
		snippet := at.Snippets[slices.Index(newdevice.Kinds(), "mosquitto_pub")]
		cmd := testenv.Command(t, "sh", "-c", snippet.Text)
		cmd.Dir = t.TempDir()
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("TLS %v: %v\n%s", at.TLS, err, out)
		}
		if m := reader.Message(); string(m.Topic) != d.Name+"/state" {
			t.Errorf("TLS %v: got %+v", at.TLS, m)
		}
	}
}
