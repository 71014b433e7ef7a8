package access_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

func TestUsersComeFromThePasswordFileAndReloadFollowsIt(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "passwd")
	servertest.Write(t, path, "ann:"+servertest.SecretHash+"\nbob:"+servertest.SecretHash+"\n")
	cfg := servertest.OnSockets(t, "a")
	cfg.Listeners[0].PasswordFile, cfg.Listeners[0].AllowAnonymous = path, false
	s := start(t, cfg, nil)

	if _, code := servertest.Login(t, s, "", ""); code != mqtt.NotAuthorized {
		t.Errorf("anonymous: %v", code)
	}
	if _, code := servertest.Login(t, s, "bob", "wrong"); code != mqtt.NotAuthorized {
		t.Errorf("wrong password: %v", code)
	}
	ann, code := servertest.Login(t, s, "ann", "secret")
	if code != mqtt.Success {
		t.Errorf("ann: %v", code)
	}
	bob, code := servertest.Login(t, s, "bob", "secret")
	if code != mqtt.Success {
		t.Errorf("bob: %v", code)
	}

	servertest.Write(t, path, "ann:"+servertest.SecretHash+"\nbob:"+servertest.OtherHash+"\n")
	s.mustReload(t, cfg)
	got, err := io.ReadAll(bob)
	want := (&mqtt.Disconnect{Reason: mqtt.NotAuthorized}).Append(nil, mqtt.V5)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("bob, whose password changed, got %x, %v", got, err)
	}
	ann.Send(&mqtt.Pingreq{})
	if _, ok := ann.Receive().(*mqtt.Pingresp); !ok {
		t.Error("ann was disconnected")
	}
	if _, code := servertest.Login(t, s, "bob", "other"); code != mqtt.Success {
		t.Errorf("bob with the new password: %v", code)
	}
}

func TestAUserNameWithoutAPasswordFileIsAnonymous(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a")
	cfg.Listeners[0].AllowAnonymous = false
	_, code := servertest.Login(t, start(t, cfg, nil), "anybody", "anything")
	if code != mqtt.NotAuthorized {
		t.Errorf("a name that nothing proves: %v", code)
	}
}

func TestAFileThatCannotBeReadIsNamedWithItsLine(t *testing.T) {
	t.Parallel()
	conf := filepath.Join(t.TempDir(), "unio.conf")
	servertest.Write(t, conf,
		"listener 1883\npassword_file /nowhere/passwd\nacl_file /nowhere/acl\n")
	cfg, err := config.Load(conf)
	if err != nil {
		t.Fatal(err)
	}
	err = makeServer(nil).Reload(cfg)
	var mistakes config.Errors
	if !errors.As(err, &mistakes) || len(mistakes) != 2 {
		t.Fatalf("got %v", err)
	}
	for i, want := range []string{conf + ":2: password_file: ", conf + ":3: acl_file: "} {
		if !strings.HasPrefix(mistakes[i].Error(), want) ||
			!strings.Contains(mistakes[i].Error(), "no such file") {
			t.Errorf("got %q", mistakes[i])
		}
	}
}

func TestEachListenerHasItsOwnFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	servertest.Write(t, filepath.Join(dir, "passwd"), "ann:"+servertest.SecretHash+"\n")
	servertest.Write(t, filepath.Join(dir, "acl"), "user ann\ntopic read a/#\n")
	cfg := servertest.OnSockets(t, "a", "b")
	cfg.Listeners[0].PasswordFile, cfg.Listeners[0].ACLFile =
		filepath.Join(dir, "passwd"), filepath.Join(dir, "acl")
	s := start(t, cfg, nil)
	for i, want := range []mqtt.ReasonCode{mqtt.NotAuthorized, mqtt.Success} {
		_, ack := servertest.Connect(t, s.Addrs()[i], mqtt.Connect{
			Version: mqtt.V5, CleanStart: true, ClientID: "x", HasUsername: true, Username: "ann",
			HasPassword: true, Password: []byte("wrong"),
		})
		if ack.Reason != want {
			t.Errorf("listener %d: %v", i, ack.Reason)
		}
	}
}

func TestHashThatMayReachMemoryLimitIsWarnedOf(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a")
	cfg.MemoryLimit = 48_000_000
	cfg.Listeners[0].PasswordFile = filepath.Join(t.TempDir(), "passwd")
	for cost, want := range map[string]bool{"m=47104,t=1": true, "m=7168,t=5": false} {
		servertest.Write(t, cfg.Listeners[0].PasswordFile,
			"ann:$argon2id$v=19$"+cost+",p=1$c2FsdHNhbHQ$"+strings.Repeat("A", 43)+"\n")
		p, err := access.Check(files.Alone{}).Prepare(cfg)
		if err != nil {
			t.Fatal(err)
		}
		p.Discard()
		if got := fmt.Sprint(p.Warnings); strings.Contains(got, "memory_limit") != want {
			t.Errorf("%s: %s", cost, got)
		}
	}
}
