//go:build unix

package integration

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTheOptionAnonymousDecidesAboutClientsWithoutAName(t *testing.T) {
	t.Parallel()
	for _, anonymous := range []bool{true, false} {
		a := install(t)
		a.start(fmt.Sprintf(`{"anonymous": %t}`, anonymous))
		a.expectLogin("", "", anonymous)
		a.expectLogin("ann", "hers", true)
		a.expectLogin("ann", "wrong", false)
	}
}

func TestALoginThatCannotBeUsedIsLeftOut(t *testing.T) {
	t.Parallel()
	const salt = "ten bytes."
	key, err := pbkdf2.Key(sha256.New, "short", []byte(salt), 1000, 24)
	if err != nil {
		t.Fatal(err)
	}
	encode := base64.StdEncoding.EncodeToString
	a := install(t)
	a.start(`{"logins": [
		{"username": "clock", "password": "pw", "password_pre_hashed": true},
		{"username": "a:b", "password": "pw"},
		{"username": "blank", "password": ""},
		{"username": "twice", "password": "first"},
		{"username": "lamp", "password": "pw"},
		{"username": "twice", "password": "second"},
		{"username": "plug", "password_pre_hashed": true,
			"password": "PBKDF2$sha256$1000$` + encode([]byte(salt)) + "$" + encode(key) + `"}]}`)
	a.expectLogin("lamp", "pw", true)
	a.expectLogin("plug", "short", true)
	a.expectLogin("twice", "second", true)
	a.expectLogin("twice", "first", false)
	a.expectLogin("clock", "pw", false)
	a.expectLogin("blank", "", false)
	for _, name := range []string{"clock", "a:b", "blank"} {
		a.expectProblem(fmt.Sprintf("user %q is left out", name))
	}
	a.expectProblem(`user "twice" twice`)
}

func TestTheTLSListenersOpenOnlyAsTheOptionsDemand(t *testing.T) {
	t.Parallel()
	authority := clitest.NewAuthority(t, "ca")
	server := authority.Leaf("server", nil)
	sources := map[string]string{
		"fullchain.pem": server + ".crt", "privkey.pem": server + ".key",
		"my chain.pem": server + ".crt", "ca.crt": filepath.Join(authority.Dir, "ca.crt"),
		"other.key": authority.Leaf("other", nil) + ".key",
	}
	const closed, unused = "TLS listeners stay closed", "cafile is not used"
	for options, want := range map[string]struct {
		open    bool
		problem string
	}{
		`{}`:                              {open: true},
		`{"certfile": "my chain.pem"}`:    {open: true},
		`{"cafile": "gone.crt"}`:          {open: true, problem: unused},
		`{"cafile": "privkey.pem"}`:       {open: true, problem: unused},
		`{"certfile": "", "keyfile": ""}`: {},
		`{"certfile": ""}`:                {problem: closed},
		`{"certfile": "a\nb"}`:            {problem: closed},
		`{"keyfile": "gone.key"}`:         {problem: closed},
		`{"keyfile": "other.key"}`:        {problem: closed},
		`{"require_certificate": true}`:   {problem: closed},

		`{"require_certificate": true, "cafile": "gone.crt"}`: {problem: closed},
		`{"require_certificate": true, "cafile": "ca.crt"}`:   {open: true},
	} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			a := install(t)
			for name, source := range sources {
				testenv.WriteFile(t, a.path("ssl/"+name), testenv.ReadFile(t, source))
			}
			a.start(options)
			conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", a.tlsPort))
			if err == nil {
				err = conn.Close()
			}
			if (err == nil) != want.open {
				t.Errorf("%s: the TLS port gives %v\n%s", options, err, a.Text())
			}
			if want.problem != "" {
				a.expectProblem(want.problem)
			} else if strings.Contains(a.Text(), "Warning: the") {
				t.Errorf("%s:\n%s", options, a.Text())
			}
		})
	}
}

func TestTheOptionsOfTheLogApply(t *testing.T) {
	t.Parallel()
	a := install(t)
	a.start(`{"log_dest": ["stderr"], "log_type": ["information", "subscribe"]}`)
	client, _ := a.connect("ann", "hers")
	client.Subscribe("logged/filter", 0)
	a.Await("logged/filter")
}

func TestALeftoverLineOfCustomizeLetsNobodyIn(t *testing.T) {
	t.Parallel()
	a := install(t)
	testenv.WriteFile(t, a.path("share/mosquitto/old.conf"), "allow_anonymous true\n")
	a.start(`{"customize": {"active": true, "folder": "mosquitto"}}`)
	a.expectLogin("", "", false)
}
