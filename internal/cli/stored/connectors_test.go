package stored_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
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

// The store still has what the broker had before it founded the cluster.
func TestASingleBrokerGetsTheBansAndFlowsOfItsCluster(t *testing.T) {
	t.Parallel()
	location := t.TempDir()
	dir, backup := filepath.Join(location, "old"), new(bytes.Buffer)
	const flows = `{"flows":{"later":{"sql":"SELECT * FROM 'a'"}}}`
	err := disk.Import(dir, &disk.Content{Values: []store.Value{
		{Table: "bans", Key: "1", Data: []byte(`{"id":"1","client":"lifted"}`)},
		{Table: "flow/made", Key: "flows", Data: []byte(`{}`)},
		{Table: "other", Key: "stays", Data: []byte("x")},
	}}, disk.NewFolder{})
	if err == nil {
		shared := map[string][]byte{
			"bans": []byte(`[{"id":"2","client":"later"}]`), "flows": []byte(flows),
		}
		err = disk.BackupFolderWith(backup, dir, shared)
	}
	if err == nil {
		err = os.WriteFile(location+"/b.tar", backup.Bytes(), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	told(t, 0, "db", "restore", "--store", location+"/new", location+"/b.tar")
	r, err := disk.OpenReader(location + "/new")
	if err != nil {
		t.Fatal(err)
	}
	var keys []string
	err = r.Values(func(v *store.Value) error {
		if keys = append(keys, v.Key); v.Key == "flows" && string(v.Data) != flows {
			t.Errorf("the flows are %s", v.Data)
		}
		return nil
	})
	slices.Sort(keys)
	err = errors.Join(err, r.Close())
	if err != nil || !slices.Equal(keys, []string{"2", "flows", "stays"}) {
		t.Errorf("the store has %q: %v", keys, err)
	}
}
