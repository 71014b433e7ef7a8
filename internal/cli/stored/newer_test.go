package stored_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

func TestADocumentThatCannotBeReadIsRefusedBeforeAnythingIsWritten(t *testing.T) {
	t.Parallel()
	const later, refusal = `{"version":99}`, "format version 99"
	for _, c := range []struct{ table, key, data, want string }{
		{"bans", "b", later, refusal},
		{"bans", "b", `{"version":1,"i`, "cut short"},
		{"clock", "jumps", later, refusal},
		{"flow/made", "flows", later, refusal},
		{"flow/mailboxes", "m", later, refusal},
		{"bridge/mailboxes", "m", later, refusal},
	} {
		location := t.TempDir()
		dir, backup := filepath.Join(location, "mosquitto.db.unio"), location+"/b.tar"
		values := []store.Value{{Table: c.table, Key: c.key, Data: []byte(c.data)}}
		if err := disk.Import(dir, &disk.Content{Values: values}, disk.NewFolder{}); err != nil {
			t.Fatal(err)
		}
		files := func() map[string][]byte {
			all := make(map[string][]byte)
			names, _ := filepath.Glob(dir + "/*")
			for _, name := range names {
				all[name], _ = os.ReadFile(name)
			}
			return all
		}
		before := files()
		conf := clitest.File(t, "listener 0 "+location+"/s", "user root", "persistence true",
			"persistence_location "+location)
		clitest.Run(t, "-c", conf, "--test-config").Await(c.want)
		clitest.Run(t, "-c", conf).Await(c.want)
		told(t, 0, "db", "backup", "-c", conf, backup)
		_, errs := told(t, 1, "db", "restore", "--store", location+"/new", backup)
		if !strings.Contains(errs, c.want) {
			t.Errorf("%s: restore says %s", c.table, errs)
		}
		if !reflect.DeepEqual(files(), before) {
			t.Errorf("%s: the store was changed", c.table)
		}
	}
}
