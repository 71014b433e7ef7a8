package stored_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

func TestRestoreNamesTheConnectorsWithoutAKey(t *testing.T) {
	t.Parallel()
	const golden = "../../flow/testdata/flows-2"
	location := t.TempDir()
	dir, backup := filepath.Join(location, "old"), filepath.Join(location, "b.tar")
	text, err := os.ReadFile(golden + ".json")
	if err == nil {
		values := []store.Value{{Table: "flow/made", Key: "flows", Data: text}}
		err = disk.Import(dir, &disk.Content{Values: values}, disk.NewFolder{})
	}
	if err != nil {
		t.Fatal(err)
	}
	told(t, 0, "db", "backup", "--store", dir, backup)
	_, errs := told(t, 0, "db", "restore", "--store", location+"/without", backup)
	if !strings.Contains(errs, "need their secret again: web.") {
		t.Errorf("without the key: %s", errs)
	}
	key, err := os.ReadFile(golden + ".key")
	if err == nil {
		err = os.WriteFile(filepath.Join(location, "flow.key"), key, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, errs = told(t, 0, "db", "restore", "--store", location+"/with", backup); errs != "" {
		t.Errorf("with the key: %s", errs)
	}
}
