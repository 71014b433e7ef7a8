//go:build unix

package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
)

func TestASecretThatIsMissingOrReadableByAllIsReported(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Persistence, cfg.PersistenceLocation = true, t.TempDir()
	cfg.Cluster.Name, cfg.Cluster.SecretFile = "home", filepath.Join(t.TempDir(), "secret")
	path := cfg.Cluster.SecretFile
	if _, _, err := (&Part{cfg: cfg}).Open(); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("without the file: %v", err)
	}
	if err := WriteSecret(path, NewSecret()); err != nil {
		t.Fatal(err)
	}
	for mode, warnings := range map[os.FileMode]int{0o640: 0, 0o644: 1} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		if p, err := new(Part).Prepare(cfg); err != nil || len(p.Warnings) != warnings {
			t.Errorf("with the mode %v: %v, %v", mode, p.Warnings, err)
		}
	}
}
