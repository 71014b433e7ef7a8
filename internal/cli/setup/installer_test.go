package setup

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// install sets up a folder for an operator. It opens no port.
func install(t *testing.T, folder, operator string, network bool) error {
	t.Helper()
	hash, err := auth.NewHash(auth.Argon2id, 0, []byte("a long password"))
	if err != nil {
		t.Fatal(err)
	}
	installer := &Installer{Folder: folder, ConsolePort: 3}
	return installer.Install(admin.SetupPlan{Port: 1, TLSPort: 2},
		admin.SetupChoices{Operator: operator, Password: hash, Network: network})
}

func TestTheInstallerOpensTheNetworkOnlyIfAsked(t *testing.T) {
	t.Parallel()
	for network, address := range map[bool]string{false: "127.0.0.1", true: ""} {
		folder := t.TempDir()
		if err := install(t, folder, "ann", network); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.Load(filepath.Join(folder, "unio.conf"))
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range cfg.Listeners {
			if l.Address != address || l.AllowAnonymous {
				t.Errorf("network %v: the listener %s is wrong", network, l.Name())
			}
		}
		if !cfg.Persistence || cfg.Admin.Listeners[0].Address != "127.0.0.1" {
			t.Errorf("network %v: got %+v", network, cfg)
		}
		if !strings.Contains(string(testenv.ReadFile(t, cfg.AccountsFile())), `"ann"`) {
			t.Error("the operator is not saved")
		}
	}
}

func TestTheInstallerOverwritesNothing(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"unio.conf", "certs", "data"} {
		folder := t.TempDir()
		path := testenv.WriteFile(t, filepath.Join(folder, name), "mine")
		err := install(t, folder, "ann", false)
		if err == nil || !strings.Contains(err.Error(), path+" exists already") {
			t.Errorf("%s: got %v", name, err)
		}
		entries, _ := os.ReadDir(folder)
		if len(entries) != 1 || string(testenv.ReadFile(t, path)) != "mine" {
			t.Errorf("%s: the folder has %v", name, entries)
		}
	}
}

func TestAFailedInstallationLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	err := install(t, folder, "no:name", false)
	if entries, _ := os.ReadDir(folder); err == nil || len(entries) > 0 {
		t.Errorf("got %v, and the folder has %v", err, entries)
	}
}

func TestARemoteSetupKeepsItsCertificateAndOpensOnlyTheConsole(t *testing.T) {
	t.Parallel()
	installer := &Installer{Folder: t.TempDir(), ConsolePort: 3, Remote: true, Host: "192.0.2.7"}
	remove, err := installer.PrepareRemote()
	if err != nil {
		t.Fatal(err)
	}
	defer remove()
	before := config.Default()
	before.AddAdminDefaults("")
	installer.OpenConsole(before)
	offered := before.Admin.Listeners[0]
	if offered.Address != "0.0.0.0" || !before.LocalOnly {
		t.Errorf("during the setup: %+v", before)
	}
	hash, err := auth.NewHash(auth.Argon2id, 0, []byte("a long password"))
	if err != nil {
		t.Fatal(err)
	}
	err = installer.Install(admin.SetupPlan{Port: 1, TLSPort: 2},
		admin.SetupChoices{Operator: "ann", Password: hash, Console: true})
	if err != nil {
		t.Fatal(err)
	}
	after, err := config.Load(installer.ConfigFile())
	if err != nil {
		t.Fatal(err)
	}
	kept := testenv.ReadFile(t, after.Admin.Listeners[0].TLS.CertFile)
	if !bytes.Equal(kept, testenv.ReadFile(t, offered.TLS.CertFile)) {
		t.Error("the browser would get another certificate")
	}
	if _, err := installer.PrepareRemote(); err == nil {
		t.Error("the setup is offered twice")
	}
}
