package things_test

import (
	"crypto/tls"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/mqtt"
)

func TestNoKeysAreCreatedForAClientThatHasLeft(t *testing.T) {
	t.Parallel()
	s := start(t)
	claim := selfSigned(s, "claim", time.Hour)
	s.script(`POST /policies/all {"policyDocument":` + policy("Allow * *") + `}
		PUT /target-policies/all {"target":"` + s.register(claim) + `"}`)
	c := s.login(s.dial(secure, claim), "new", "", mqtt.Success)
	const requests = 20
	c.Send(slices.Repeat([]mqtt.Packet{
		&mqtt.Publish{Topic: []byte("$aws/certificates/create/json")},
	}, requests)...)
	s.check(c.Conn.(*tls.Conn).NetConn().(*net.UnixConn).CloseWrite())
	_, _ = io.Copy(io.Discard, c.Conn) // until the broker has handled them, and closes
	if n := strings.Count(s.send(nil, "GET /certificates"), "PENDING"); n > requests/2 {
		t.Errorf("%d certificates", n)
	}
}
