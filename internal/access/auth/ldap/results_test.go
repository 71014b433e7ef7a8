package ldap

import (
	"net"
	"testing"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// answering returns the URL of a server that answers the bind of a user with a result code.
func answering(t *testing.T, code byte) string {
	return listening(t, (&directory{bindResult: &code}).serve)
}

func listening(t *testing.T, serve func(net.Conn)) string {
	l := testenv.Listen(t)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go serve(c)
		}
	}()
	return "ldap://" + l.Addr().String()
}

func TestALockedAccountIsARefusal(t *testing.T) {
	t.Parallel()
	for _, code := range []byte{19, 50, 53} {
		b := backend(t, Options{URLs: []string{answering(t, code)}, DN: "cn=%u"})
		if a, err := ask(t, b, "joe", "pw"); err != nil || a.Verdict != auth.Deny {
			t.Errorf("result %d: %v, %v", code, a.Verdict, err)
		}
	}
}

func TestAServerThatCannotAnswerIsAnOutage(t *testing.T) {
	t.Parallel()
	for name, url := range map[string]string{
		"busy": answering(t, 51), "unavailable": answering(t, 52),
		"closing": listening(t, func(c net.Conn) {
			_, _ = c.Read(make([]byte, 1000))
			_ = c.Close()
		}),
	} {
		b := backend(t, Options{URLs: []string{url}, DN: "cn=%u"})
		if a, err := ask(t, b, "joe", "pw"); err == nil {
			t.Errorf("%s alone: %v", name, a.Verdict)
		}
		b = backend(t, Options{URLs: []string{url, answering(t, 0)}, DN: "cn=%u"})
		if a, err := ask(t, b, "joe", "pw"); err != nil || a.Verdict != auth.Allow {
			t.Errorf("%s and another: %v, %v", name, a.Verdict, err)
		}
	}
}
