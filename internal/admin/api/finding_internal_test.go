package api

import "testing"

func TestACauseIsKeptUnlessItMayQuoteAPayload(t *testing.T) {
	t.Parallel()
	const refused = "dial tcp 192.0.2.1:9: connect: connection refused"
	const hidden = "the page Problems shows the error to those who may read payloads"
	for _, c := range [][2]string{
		{refused, "192.0.2.1:9 refuses the connection"},
		{"failed to connect to `user=a`: " + refused, "192.0.2.1:9 refuses the connection"},
		{"dial tcp: lookup db on 127.0.0.53:53: no such host", "the host name db is unknown"},
		{"context deadline exceeded", "the server has not responded in time"},
		{
			"tls: failed to verify certificate: x509: certificate signed by unknown authority",
			"the server's certificate is not from a trusted CA",
		},
		{"the server responded 403 Forbidden: MARK", "the server responded 403 Forbidden"},
		{"the server responded 400: MARK", "the server responded 400"},
		{"the server responded 410 Gone: " + refused, "the server responded 410 Gone"},
		{`ERROR: invalid input "MARK" (SQLSTATE 22P02)`, hidden},
		{`invalid value "lookup MARK: no such host"`, hidden},
		{`invalid value "the server responded 200 MARK: "`, hidden},
	} {
		found := []Finding{Finding{}.QuotingPayload("it fails", c[0])}
		hidePayloads(found)
		if f := found[0]; f.Text != "it fails: "+c[1] || f.Summary+f.Detail != "" {
			t.Errorf("%q becomes %q, %q and %q", c[0], f.Text, f.Summary, f.Detail)
		}
	}
}
