package accounts_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

func hash(t *testing.T) *auth.Hash {
	t.Helper()
	h, err := auth.NewHash(auth.PBKDF2, 1, []byte("secret"))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func load(t *testing.T, path string) *accounts.Accounts {
	t.Helper()
	a := accounts.New(nil, nil)
	use, err := a.Prepare(path)
	if err != nil {
		t.Fatal(err)
	}
	use()
	return a
}

// begin begins a session.
func begin(t *testing.T, a *accounts.Accounts, name string) (token string) {
	t.Helper()
	u, _ := a.User(name)
	token, ok := a.Begin(u)
	if !ok {
		t.Fatalf("no session begins for %s", name)
	}
	return token
}

// add adds users with the role admin.
func add(t *testing.T, a *accounts.Accounts, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := a.Add(name, accounts.Admin, hash(t)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAccountsOutliveTheProcess(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "admin.json")
	a := load(t, path)
	if err := a.Add("ann", accounts.Admin, hash(t)); err != nil {
		t.Fatal(err)
	}
	secret, _, err := a.AddKey(accounts.Key{Owner: "ann", Scopes: []accounts.Scope{accounts.Trace}})
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil || strings.Contains(string(text), secret) {
		t.Errorf("the file has the secret of the key: %v", err)
	}
	b := load(t, path)
	if u, ok := b.User("ann"); !ok || u.Role != accounts.Admin {
		t.Errorf("the user is %v", u)
	}
	if k, ok := b.Key(secret); !ok || len(k.Scopes) != 1 {
		t.Errorf("the key is %v", k)
	}
	if err := b.Delete("ann"); err != nil {
		t.Fatal(err)
	}
	if _, ok := b.Key(secret); ok {
		t.Error("the key outlives its owner")
	}
}

func TestOnlyTheLastAdminCannotGo(t *testing.T) {
	t.Parallel()
	a := accounts.New(nil, nil)
	for _, name := range []string{"ann", "bob"} {
		if err := a.Add(name, accounts.Viewer, hash(t)); err != nil {
			t.Fatal(err)
		}
	}
	if err := a.Change("ann", accounts.Admin, nil); err != nil {
		t.Errorf("without an admin, nobody becomes one: %v", err)
	}
	if err := a.Change("ann", accounts.Viewer, nil); !errors.Is(err, accounts.ErrLastAdmin) {
		t.Errorf("the last admin becomes a viewer: %v", err)
	}
	if err := a.Delete("ann"); !errors.Is(err, accounts.ErrLastAdmin) {
		t.Errorf("the last admin is deleted: %v", err)
	}
}

func TestAFileThatIsNoListOfAccountsIsAMistake(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"x", `{"users":[{"name":"a","role":"viewer","hash":"x"}]}`,
		`{"users":[{"name":"a","role":"king","hash":"` + hash(t).String() + `"}]}`,
		`{"users":[{"name":"oidc:a","role":"admin","hash":"` + hash(t).String() + `"}]}`,
		`{"users":[{"name":"a","role":"viewer","hash":"` + hash(t).String() +
			`"},{"name":"a","role":"admin","hash":"` + hash(t).String() + `"}]}`,
	} {
		path := filepath.Join(t.TempDir(), "admin.json")
		servertest.Write(t, path, text)
		if _, err := accounts.New(nil, nil).Prepare(path); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestSessionsEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := accounts.New(nil, nil)
		if err := a.Add("ann", accounts.Admin, hash(t)); err != nil {
			t.Fatal(err)
		}
		idle, busy, link := begin(t, a, "ann"), begin(t, a, "ann"), a.Setup("", nil)
		alive := func(token string) bool {
			_, ok := a.Session(token)
			return ok
		}
		began := time.Now()
		for time.Since(began) < accounts.SessionLife {
			if !alive(busy) {
				t.Fatalf("a session that is used ends after %v", time.Since(began))
			}
			time.Sleep(accounts.SessionIdle - time.Second)
		}
		if alive(busy) || alive(idle) || a.Alive(busy) {
			t.Error("a session lasts for ever")
		}
		if a.MaySetUp(link) {
			t.Error("a setup link lasts for ever")
		}
		old := begin(t, a, "ann")
		for range 30 {
			time.Sleep(time.Second)
			begin(t, a, "ann")
		}
		if alive(old) {
			t.Error("a user has any number of sessions")
		}
	})
}

func TestOneRequestAMinuteAsksAboutAGuest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := accounts.New(nil, nil)
		g := accounts.Guest{User: accounts.User{Name: "oidc:ann", Role: accounts.Viewer}}
		forever := a.BeginGuest(g)
		g.Due = time.Now().Add(time.Hour / 2)
		session := a.BeginGuest(g)
		asked := 0
		for range 35 {
			for range 3 {
				if _, due := a.GuestDue(session); due {
					asked++
				}
			}
			if _, due := a.GuestDue(forever); due {
				t.Error("the provider is asked again, although it gives no proof for that")
			}
			time.Sleep(time.Minute)
			a.Session(session)
		}
		if asked != 5 {
			t.Errorf("asked %d times in the five minutes after half an hour", asked)
		}
		a.EndGuests()
		if a.Alive(session) {
			t.Error("the session of the guest goes on")
		}
	})
}
