package stored_test

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/access/learn"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/store/disk"
)

func TestASingleBrokerGetsTheQueuesOfAClustersBackup(t *testing.T) {
	t.Parallel()
	var backup bytes.Buffer
	err := disk.BackupFolderWith(&backup, stored(t), map[string][]byte{
		catalog.Document: []byte(`{"generation": 7, "queues": {"work": {"generation": 7,
			"filter": "jobs/#", "max_messages": 10, "max_bytes": "1M", "max_attempts": 3}}}`),
		learn.Document: []byte(`{"version": 1}`),
	})
	if err != nil {
		t.Fatal(err)
	}
	c := nodetest.OnSocket(t)
	c.DataDir = c.Dir
	if err := c.WriteFile(); err != nil {
		t.Fatal(err)
	}
	file := testenv.WriteFile(t, filepath.Join(c.Dir, "b.tar"), backup.Bytes())
	_, errs := told(t, 0, "db", "restore", "-c", c.File(), file)
	if strings.Contains(errs, "not restored") {
		t.Errorf("the restore says: %s", errs)
	}
	node := uniotest.Start(t, c.Parse(t), nil)
	if err := node.Admin.Do(t.Context(), "GET", "/queues/work", nil, nil, nil); err != nil {
		t.Error(err)
	}
}
