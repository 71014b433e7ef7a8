package errortext_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/lib/errortext"
)

func TestAnErrorBecomesOneSentence(t *testing.T) {
	t.Parallel()
	const postgres = "failed to connect to `user=unio database=plant`:\n\t"
	const refused = "127.0.0.1:5432 (localhost): dial error: dial tcp 127.0.0.1:5432: connect: " +
		"connection refused"
	for _, c := range [][2]string{
		{postgres + refused + "\n\t" + refused, "127.0.0.1:5432 refuses the connection"},
		{
			postgres + `server error: FATAL: database "plant" does not exist (SQLSTATE 3D000)`,
			`the database reports: database "plant" does not exist`,
		},
		{"dial tcp [::1]:1883: connect: connection refused", "[::1]:1883 refuses the connection"},
		{"dial tcp: lookup db on 127.0.0.53:53: no such host", "the host name db is unknown"},
		{"lookup db on 127.0.0.53:53: i/o timeout", "the host name db could not be resolved"},
		{"dial tcp 192.0.2.1:1883: i/o timeout", "192.0.2.1:1883 does not respond"},
		{
			"tls: failed to verify certificate: x509: certificate is valid for a, b, not c.example",
			"the server's certificate is not for the name c.example",
		},
		{
			"read tcp 127.0.0.1:40000->127.0.0.1:1883: read: connection reset by peer",
			"127.0.0.1:1883 has closed the connection",
		},
		{"something else:\n\tand more", "something else"},
		{strings.Repeat("x", 300), strings.Repeat("x", 200) + "..."},
		{"", ""},
	} {
		if got := errortext.Sentence(c[0]); got != c[1] {
			t.Errorf("%q becomes %q, want %q", c[0], got, c[1])
		}
	}
}
