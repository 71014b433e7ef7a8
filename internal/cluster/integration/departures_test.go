package integration_test

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestWhyAClientLeftSurvivesItsNodeLosingTheSession(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	balance(a, b, c)
	const clients = 12
	for i := range clients {
		conn, _ := a.connect(fmt.Sprint("sensor-", i))
		conn.Send(&mqtt.Disconnect{})
	}
	allSayWhy := func() error {
		var page struct{ Items []api.Client }
		if err := b.try("GET", "/clients?state=offline", nil, &page); err != nil {
			return err
		}
		for _, row := range page.Items {
			if row.Cause != "disconnect" || row.Since.IsZero() {
				return fmt.Errorf("got %+v", row)
			}
		}
		if len(page.Items) != clients {
			return fmt.Errorf("got %d sessions", len(page.Items))
		}
		return nil
	}
	testenv.Eventually(t, allSayWhy)
	c.stop() // the others take its sessions
	c.start()
	testenv.Eventually(t, allSayWhy)
}
