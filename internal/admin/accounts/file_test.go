package accounts_test

import (
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

func known(a *accounts.Accounts, name string) bool {
	_, ok := a.User(name)
	return ok
}

func TestAChangeKeepsWhatOthersHaveWritten(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "admin.json")
	a := load(t, path)
	add(t, a, "ann", "eve")
	other := load(t, path)
	if err := other.Delete("eve"); err != nil {
		t.Fatal(err)
	}
	add(t, other, "bob")
	add(t, a, "joe")
	for _, all := range []*accounts.Accounts{a, load(t, path)} {
		if !known(all, "ann") || !known(all, "bob") || !known(all, "joe") || known(all, "eve") {
			t.Errorf("the users are %v", all.Users())
		}
	}
}

func TestAReloadUndoesNoChangeThatIsNewer(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "admin.json")
	a := load(t, path)
	use, err := a.Prepare(path)
	if err != nil {
		t.Fatal(err)
	}
	add(t, a, "ann")
	use()
	if !known(a, "ann") {
		t.Error("the user who was added meanwhile is gone")
	}
}

func TestAReloadEndsTheSessionsOfThoseWhoHaveChanged(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "admin.json")
	a := load(t, path)
	add(t, a, "ann", "bob", "eve")
	ann, bob, eve := begin(t, a, "ann"), begin(t, a, "bob"), begin(t, a, "eve")
	other := load(t, path)
	if err := errors.Join(other.Change("ann", "", hash(t)), other.Delete("eve")); err != nil {
		t.Fatal(err)
	}
	use, err := a.Prepare(path)
	if err != nil {
		t.Fatal(err)
	}
	use()
	if a.Alive(ann) || a.Alive(eve) || !a.Alive(bob) {
		t.Errorf("sessions: new password %v, deleted %v, as before %v", a.Alive(ann), a.Alive(eve),
			a.Alive(bob))
	}
}

func TestAKeyEndsWithItsOwner(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "admin.json")
	a := load(t, path)
	add(t, a, "ann")
	key := func(owner string) string {
		secret, _, err := a.AddKey(accounts.Key{
			Name: "ci", Owner: owner, Scopes: []accounts.Scope{accounts.WriteConfig},
		})
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}
	anns, gone, roots := key("ann"), key("eve"), key(accounts.ForeignOwner("socket", "root"))
	for _, test := range []struct {
		secret string
		want   bool
	}{{anns, true}, {gone, false}, {roots, true}} {
		if k, ok := a.Key(test.secret); ok != test.want {
			t.Errorf("the key of %s: %v", k.Owner, ok)
		}
	}
	_, _, err := a.AddKey(accounts.Key{Name: "a\nb", Owner: "ann"})
	if !errors.Is(err, accounts.ErrName) {
		t.Errorf("a name of two lines: %v", err)
	}
}

func TestWhatCannotBeSavedIsNotInForce(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	servertest.Write(t, file, "")
	a := load(t, filepath.Join(file, "admin.json"))
	if err := a.Add("ann", accounts.Admin, hash(t)); !errors.Is(err, accounts.ErrNotSaved) {
		t.Error(err)
	}
	if known(a, "ann") {
		t.Error("the user is there until the next start")
	}
}

func TestASetupLinkMakesOneAdmin(t *testing.T) {
	t.Parallel()
	a := accounts.New(nil, nil)
	token := a.Setup("", nil)
	if err := a.SetUp(token, "a:b", hash(t)); !errors.Is(err, accounts.ErrName) {
		t.Error(err)
	}
	var made atomic.Int32
	var all sync.WaitGroup
	for _, name := range []string{"a", "b", "c", "d"} {
		all.Go(func() {
			switch err := a.SetUp(token, name, hash(t)); {
			case err == nil:
				made.Add(1)
			case !errors.Is(err, accounts.ErrSetup):
				t.Error(err)
			}
		})
	}
	all.Wait()
	if made.Load() != 1 || len(a.Users()) != 1 {
		t.Errorf("the link has made %d admins", made.Load())
	}
}

func TestAnOldPasswordBeginsNoSessionAfterItsChange(t *testing.T) {
	t.Parallel()
	a := accounts.New(nil, nil)
	add(t, a, "ann")
	asChecked, _ := a.User("ann") // somebody logs in, and the hash takes its time
	if err := a.Change("ann", "", hash(t)); err != nil {
		t.Fatal(err)
	}
	if _, ok := a.Begin(asChecked); ok {
		t.Error("the session outlives the password")
	}
}
