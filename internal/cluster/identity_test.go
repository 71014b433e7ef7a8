package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestASeedMayHaveAShortName(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		seed, address string
		want          bool
	}{
		{"node1:7883", "node1:7883", true},
		{"node1:7883", "node1.example.org:7883", true},
		{"node1:7883", "node10:7883", false},
		{"node1:7883", "node1:7884", false},
		{"127.0.0.1:1", "127.0.0.1:1", true},
	} {
		if got := isOwnAddress(c.seed, c.address); got != c.want {
			t.Errorf("%s is %s: %v", c.seed, c.address, got)
		}
	}
}

// TestTheConfigurationsInDeployAreValid reads them as the broker does.
func TestTheConfigurationsInDeployAreValid(t *testing.T) {
	t.Parallel()
	read := func(name string) string {
		return string(testenv.ReadFile(t, filepath.Join("../../deploy", name)))
	}
	_, inMap, _ := strings.Cut(read("kubernetes.yaml"), "mosquitto.conf: |\n")
	inMap, _, _ = strings.Cut(inMap, "---")
	for name, text := range map[string]string{
		"compose": read("compose/config/mosquitto.conf"), "kubernetes": inMap,
	} {
		cfg, err := config.Parse(name, strings.NewReader(text))
		if err != nil {
			t.Error(err)
			continue
		}
		if c := cfg.Cluster; c.Name == "" || len(c.Seeds) != 3 || !cfg.Persistence {
			t.Errorf("%s: the configuration makes no cluster: %+v", name, c)
		}
	}
}

func TestADamagedIdentityIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if id, err := readIdentity(dir); id != nil || err != nil {
		t.Errorf("a new machine has the identity %v: %v", id, err)
	}
	want := &identity{NodeID: 5, Cluster: "x"}
	if err := want.write(dir); err != nil {
		t.Fatal(err)
	}
	if id, err := readIdentity(dir); err != nil || id.NodeID != 5 {
		t.Errorf("got %v, %v, want what was written", id, err)
	}
	servertest.Write(t, filepath.Join(dir, identityFile), "{}")
	if _, err := readIdentity(dir); err == nil || !strings.Contains(err.Error(), identityFile) {
		t.Errorf("got %v, want an error that names the file", err)
	}
}

func TestAnInterruptedRecoveryIsNamed(t *testing.T) {
	t.Parallel()
	cfg := &config.Config{PersistenceLocation: t.TempDir()}
	id := &identity{NodeID: 5, Cluster: "new", Former: "old"}
	if err := id.write(cfg.ClusterFolder()); err != nil {
		t.Fatal(err)
	}
	if _, err := readState(cfg); err == nil || !strings.Contains(err.Error(), "was interrupted") {
		t.Errorf("got %v", err)
	}
}
