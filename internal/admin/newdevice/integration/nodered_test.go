package integration_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/admin/newdevice"
)

// Node-RED cannot load a TLS configuration that lacks one of its three paths.
func TestTheTLSConfigurationForNodeREDHasAllPaths(t *testing.T) {
	t.Parallel()
	endpoint := startWithTLS(t).add("kitchen").Endpoints[0]
	snippet := endpoint.Snippets[slices.Index(newdevice.Kinds(), "node-red")]
	var nodes []map[string]any
	if err := json.Unmarshal([]byte(snippet.Text), &nodes); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"cert", "key", "ca"} {
		if nodes[0][path] != "" {
			t.Errorf("%s is not an empty text in %v", path, nodes[0])
		}
	}
}
