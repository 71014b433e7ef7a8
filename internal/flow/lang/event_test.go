package lang

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestWhatNeverHasAValueIsReported(t *testing.T) {
	t.Parallel()
	for sql, want := range map[string]string{
		`SELECT * FROM "$events/client_connexion"`:             "mistake line 1, column 15: there is no event",
		`SELECT * FROM "$events/sys/#"`:                        "mistake line 1, column 15: there is no event",
		`SELECT * FROM "t", "$events/client_connexion"`:        "warning line 1, column 20: there is no event",
		`SELECT conn_props FROM "$events/client/+"`:            "warning line 1, column 8: conn_props is always",
		`SELECT from_clientid FROM "t"`:                        "warning line 1, column 8: from_clientid is always",
		`SELECT parse_time('yyyy q', 0) AS t FROM "t"`:         "warning line 1, column 19: parse_time never",
		`SELECT client_attrs.site FROM "t"`:                    "warning <nil>",
		`SELECT from_clientid FROM "$events/message_acked"`:    "warning <nil>",
		`SELECT client_attrs, connected_at FROM "$events/+/+"`: "warning <nil>",
	} {
		s, err := Parse(sql, EMQX)
		got := fmt.Sprint("mistake ", err)
		if err == nil {
			got = fmt.Sprint("warning ", errors.Join(s.Warnings()...))
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s", sql, got)
		}
	}
}
