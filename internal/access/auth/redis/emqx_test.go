package redis

import (
	"fmt"
	"net"
	"testing"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
)

func TestKeysAndHashesOfEMQXAreRead(t *testing.T) {
	t.Parallel()
	replies := map[string][]string{
		"[HMGET people:ann password_hash salt]": {"725bed570625aa2684c8078f2c160954", "k3"},
		"[HGETALL rights:ann]":                  {"a", `{"action":"pub","qos":"1","retain":"all"}`},
		"[HGETALL rights:joe]":                  {"a", `{"action":"all","permission":"deny"}`},
	}
	address := serve(t, func(c net.Conn) {
		for commands := redigo.NewConn(c, 0, 0); ; {
			command, err := redigo.Strings(commands.Receive())
			if err != nil {
				return
			}
			reply := replies[fmt.Sprint(command)]
			_, _ = fmt.Fprintf(c, "*%d\r\n", len(reply))
			for _, text := range reply {
				_, _ = fmt.Fprintf(c, "$%d\r\n%s\r\n", len(text), text)
			}
		}
	})
	b := backend(t, Options{
		URL: "redis://" + address, Key: "people:${username}", ACLKey: "rights:${username}",
		Hash: "md5 prefix",
	})
	a, err := b.Check(t.Context(), &auth.Request{Client: client("ann"), Password: []byte("pw")})
	if err != nil || a.Verdict != auth.Allow || len(a.Attributes) > 0 {
		t.Errorf("the login gives %+v, %v", a, err)
	}
	var f acl.Fetched
	err = b.FetchACL(t.Context(), client("ann"), &f)
	if err != nil || len(f.Rules) != 1 || f.Rules[0].Action != "publish" {
		t.Errorf("the rules are %+v, %v", f.Rules, err)
	}
	if err := b.FetchACL(t.Context(), client("joe"), &f); err == nil {
		t.Errorf("a deny rule gives %+v", f.Rules)
	}
}
