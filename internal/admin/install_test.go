package admin_test

import (
	"errors"
	"maps"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
)

// fakeInstaller reports its calls. It fails for an operator with the name "unlucky".
type fakeInstaller struct {
	installed chan admin.SetupChoices
	restarted chan struct{}
}

func (*fakeInstaller) Plan() (admin.SetupPlan, error) { return admin.SetupPlan{Folder: "/f"}, nil }

func (f *fakeInstaller) Install(_ admin.SetupPlan, choices admin.SetupChoices) error {
	if choices.Operator == "unlucky" {
		return errors.New("the disk is full")
	}
	f.installed <- choices
	return nil
}

func (f *fakeInstaller) Restart() { close(f.restarted) }

func (d *door) currentInstaller() admin.Installer {
	if installer := d.installer.Load(); installer != nil {
		return installer
	}
	return nil
}

// openUnconfigured returns a door that can be set up, and a valid request for that.
func openUnconfigured(t *testing.T) (*door, *fakeInstaller, object) {
	t.Helper()
	d := open(t, config.Listener{})
	installer := &fakeInstaller{make(chan admin.SetupChoices, 10), make(chan struct{})}
	d.installer.Store(installer)
	token := d.accounts.Setup("", nil)
	return d, installer, object{"token": token, "name": "ann", "password": "annannann"}
}

const setupPath = "/api/v1/setup/broker"

func TestABrokerIsSetUpOnceAndStaysOffTheNetworkUnlessAsked(t *testing.T) {
	t.Parallel()
	d, installer, request := openUnconfigured(t)
	c := browser(t)
	plan := d.expect(c, "POST", "/api/v1/setup/plan", object{"token": request["token"]}, 200, "")
	if plan["folder"] != "/f" {
		t.Errorf("the plan is %v", plan)
	}
	request["name"] = "unlucky"
	d.expect(c, "POST", setupPath, request, 409, "cannot_set_up")
	request["name"] = "ann"
	d.expect(c, "POST", setupPath, request, 204, "")
	<-installer.restarted
	if got := <-installer.installed; got.Operator != "ann" || got.Network {
		t.Errorf("it was set up with %+v", got)
	}
	d.expect(c, "POST", setupPath, request, 403, "setup_over")
	d.expect(c, "POST", "/api/v1/setup", request, 403, "setup_over")
}

func TestWrongRequestsSetUpNothing(t *testing.T) {
	t.Parallel()
	d, installer, valid := openUnconfigured(t)
	c := browser(t)
	with := func(key string, value any) object {
		request := maps.Clone(valid)
		request[key] = value
		return request
	}
	d.expect(c, "POST", "/api/v1/setup/plan", object{"token": "wrong"}, 403, "setup_over")
	d.expect(c, "POST", setupPath, with("token", "wrong"), 403, "setup_over")
	d.expect(c, "POST", setupPath, with("folder", "/elsewhere"), 422, "invalid")
	d.expect(c, "POST", setupPath, with("name", "a:b"), 422, "invalid")
	for _, header := range []string{"X-Forwarded-For", "Forwarded"} {
		_, answer := d.ask(c, "POST", setupPath, valid, header, "192.0.2.1")
		if answer["code"] != "not_local" {
			t.Errorf("with %s: %v", header, answer)
		}
	}
	d.addUser("bob", accounts.Admin)
	d.expect(c, "POST", setupPath, valid, 409, "cannot_set_up")
	d.installer.Store(nil)
	d.expect(c, "POST", setupPath, valid, 409, "configured")
	if len(installer.installed) > 0 {
		t.Errorf("it was set up with %+v", <-installer.installed)
	}
}
