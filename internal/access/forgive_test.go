package access_test

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// logInBehindProxy authenticates a user with the password "secret", from an address that all share.
func (s *server) logInBehindProxy(t *testing.T, listener, user string) error {
	t.Helper()
	return s.Authenticator.Authenticate(t.Context(), &broker.Client{
		ID: user, Username: user, HasUsername: true, Listener: listener,
		RemoteAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)},
	}, []byte("secret"))
}

func TestRestoredUsersAreNoLongerBanned(t *testing.T) {
	t.Parallel()
	const devices = 25
	path, users := filepath.Join(t.TempDir(), "passwd"), "ann:"+servertest.SecretHash+"\n"
	servertest.Write(t, path, users)
	cfg := servertest.Configure(t, "password_file "+path, "auth_ban_delay 0")
	s, listener := start(t, cfg, nil), cfg.Listeners[0].Name()
	for i := range devices {
		_ = s.logInBehindProxy(t, listener, fmt.Sprint("device", i))
		users += fmt.Sprintf("device%d:%s\n", i, servertest.SecretHash)
	}
	s.mustReload(t, cfg)
	err := s.logInBehindProxy(t, listener, "device0")
	if !errors.Is(err, mqtt.Banned) || !strings.Contains(err.Error(),
		"20 failed logins from this address, the last for password_file: unknown user") {
		t.Fatalf("after a reload that changes no user: %v", err)
	}
	servertest.Write(t, path, users)
	s.mustReload(t, cfg)
	for i := range devices {
		if err := s.logInBehindProxy(t, listener, fmt.Sprint("device", i)); err != nil {
			t.Errorf("device %d: %v", i, err)
		}
	}
}

func TestANewClientOfDynamicSecurityIsNoLongerBanned(t *testing.T) {
	t.Parallel()
	cfg, _ := withDynsec(t, "a", "a")
	cfg.Ban.Attempts = 1
	s, listener := start(t, cfg, nil), cfg.Listeners[0].Name()
	_ = s.logInBehindProxy(t, listener, "joe")
	if err := s.logInBehindProxy(t, listener, "joe"); !errors.Is(err, mqtt.Banned) {
		t.Fatalf("before the change: %v", err)
	}
	administrator(t, s).do(`{"command":"createClient","username":"joe","password":"secret"}`)
	if err := s.logInBehindProxy(t, listener, "joe"); err != nil {
		t.Error(err)
	}
}
