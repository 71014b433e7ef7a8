//go:build e2e

package integration_test

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestADeletionOfRetainedMessagesIsUndoneFromAnotherNode(t *testing.T) {
	a, b, c := three(t, "cluster_retained_cache 0")
	balance(a, b, c)
	conn := c.guest("publisher")
	for i := range 20 {
		conn.Send(&mqtt.Publish{
			Topic: fmt.Appendf(nil, "t/%d", i), Payload: []byte("x"), QoS: 1, PacketID: 1,
			Retain: true,
		})
		conn.Receive()
	}
	await := func(n int) {
		t.Helper()
		testenv.Until(t, fmt.Sprint(n, " retained messages"), func() bool {
			var all struct{ Items []api.RetainedMessage }
			c.do("GET", "/retained", nil, &all)
			return len(all.Items) == n
		})
	}
	await(20)
	var preview api.Preview
	a.do("POST", "/retained/preview", map[string]any{"filter": "#"}, &preview)
	a.do("POST", "/retained/jobs", map[string]any{"filter": "#", "token": preview.Token}, nil)
	await(0)
	var deletions struct{ Items []api.Deletion }
	b.do("GET", "/retained/deletions", nil, &deletions)
	if len(deletions.Items) != 1 {
		t.Fatalf("deletions: %v", deletions)
	}
	b.do("POST", "/retained/deletions/"+deletions.Items[0].ID+"/undo", nil, nil)
	await(20)
}
