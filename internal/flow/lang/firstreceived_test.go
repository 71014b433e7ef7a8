package lang

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/lib/firstreceived"
)

func TestEachMessageHasTheTimeOfItsFirstReception(t *testing.T) {
	for _, c := range []struct {
		properties []byte
		want       string
	}{
		{nil, `{"first":1708703790870,"here":1708703790870}`},
		{firstreceived.With(nil, 1708500000000), `{"first":1708500000000,"here":1708703790870}`},
		{firstreceived.With(nil, 1808500000000), `{"first":1708703790870,"here":1708703790870}`},
	} {
		for sql, profile := range map[string]Profile{
			`SELECT first_received_at AS first, timestamp AS here FROM "#"`:     EMQX,
			`SELECT first_received_at() AS first, timestamp() AS here FROM '#'`: AWS,
		} {
			m := message(payload)
			m.Properties = c.properties
			got, err := parse(t, sql, profile).Results(m)
			if err != nil || strings.Join(got, "") != c.want {
				t.Errorf("%s gives %s (%v), want %s", sql, got, err, c.want)
			}
		}
	}
}
