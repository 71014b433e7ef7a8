package ldap

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// directory is a server with the entry cn=joe, which refuses every password. It records the
// operations of the requests.
type directory struct {
	bindResult *byte // replaces the refusal, if it is not nil

	mu  sync.Mutex
	ops []string
}

// The operations of LDAP (RFC 4511, 4.2 and 4.5), by the tag of the request.
const (
	bindRequest, bindResponse                = 0x60, 0x61
	searchRequest, searchEntry, searchResult = 0x63, 0x64, 0x65
	invalidCredentials                       = 49
)

// message returns an LDAP message with one operation.
func message(id byte, tag byte, content ...byte) []byte {
	return append([]byte{0x30, byte(len(content) + 5), 0x02, 1, id, tag, byte(len(content))},
		content...)
}

func result(code byte) []byte { return []byte{0x0a, 1, code, 0x04, 0, 0x04, 0} }

// serve answers the requests of one connection. In this test, message ids have one byte.
func (d *directory) serve(c net.Conn) {
	defer c.Close()
	for {
		head := make([]byte, 2)
		if _, err := io.ReadFull(c, head); err != nil {
			return
		}
		n := int(head[1])
		if n == 0x81 || n == 0x82 { // the length follows in one or two bytes
			long := make([]byte, 2)
			if _, err := io.ReadFull(c, long[2-(n-0x80):]); err != nil {
				return
			}
			n = int(binary.BigEndian.Uint16(long))
		}
		m := make([]byte, n)
		if _, err := io.ReadFull(c, m); err != nil {
			return
		}
		id, tag := m[2], m[3]
		d.mu.Lock()
		d.ops = append(d.ops, map[byte]string{bindRequest: "bind", searchRequest: "search"}[tag])
		d.mu.Unlock()
		switch {
		case tag == bindRequest && bytes.Contains(m, []byte("service")):
			_, _ = c.Write(message(id, bindResponse, result(0)...))
		case tag == bindRequest && d.bindResult != nil:
			_, _ = c.Write(message(id, bindResponse, result(*d.bindResult)...))
		case tag == bindRequest:
			_, _ = c.Write(message(id, bindResponse, result(invalidCredentials)...))
		case tag == searchRequest:
			if bytes.Contains(m, []byte("joe")) {
				_, _ = c.Write(message(id, searchEntry,
					append([]byte{0x04, 6}, "cn=joe\x30\x00"...)...))
			}
			_, _ = c.Write(message(id, searchResult, result(0)...))
		}
	}
}

// TestUnknownUsersTakeAsManyRoundTrips compares them with known users whose password is wrong.
func TestUnknownUsersTakeAsManyRoundTrips(t *testing.T) {
	t.Parallel()
	l := testenv.Listen(t)
	d := &directory{}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go d.serve(c)
		}
	}()
	for _, base := range []string{"dc=example", ""} {
		b := backend(t, Options{
			URLs: []string{"ldap://" + l.Addr().String()}, BindDN: "cn=service", BindPassword: "s",
			Base: base, Filter: "(uid=%u)",
		})
		for user, want := range map[string]auth.Verdict{"joe": auth.Deny, "bob": auth.NotMine} {
			d.mu.Lock()
			d.ops = nil
			d.mu.Unlock()
			if a, err := ask(t, b, user, "guess"); err != nil || a.Verdict != want {
				t.Errorf("%s: %v, %v; want %v", user, a, err, want)
			}
			d.mu.Lock()
			if ops := []string{"bind", "search", "bind"}; !slices.Equal(d.ops, ops) {
				t.Errorf("%s: %q, want %q", user, d.ops, ops)
			}
			d.mu.Unlock()
		}
	}
}
