package integration_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestEachSettingSaysWhereItComesFromAndWhatItDoes(t *testing.T) {
	t.Parallel()
	manual := testenv.ReadFile(t, "../../../../docs/unio.conf.md")
	dir := t.TempDir()
	file := filepath.Join(dir, "unio.conf")
	servertest.Write(t, file, "max_queued_messages 7\nlistener 0 "+dir+"/s\nmount_point m/\n"+
		"connection b\naddress 127.0.0.1:1\ntopic # out\nremote_username joe\n"+
		"remote_password secret\n")
	d := start(t, func(cfg *config.Config) {
		read, err := config.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		read.SetLogTypes(config.LogAll)
		read.SetPersistenceLocation(dir)
		read.Admin = cfg.Admin
		*cfg = *read
	})
	var all struct{ Items []api.ConfigOption }
	d.do("GET", "/config/options", nil, &all)
	found := map[string]api.ConfigOption{}
	for _, o := range all.Items {
		found[o.Section+" "+o.Name] = o
		if o.Summary == "" || !strings.Contains(string(manual), `<a id="`+o.Anchor+`">`) {
			t.Errorf("nothing describes %+v", o)
		}
	}
	for name, want := range map[string]api.ConfigOption{
		"broker max_queued_messages":  {Value: "7", Origin: "file", File: file, Line: 1},
		"broker log_type":             {Value: "all", Origin: "command_line"},
		"broker persistence_location": {Value: dir, Origin: "environment"},
		"broker max_keepalive":        {Value: "0", Origin: "default"},
		"listener mount_point": {
			Of: dir + "/s", Value: "m/", Origin: "file", File: file, Line: 3,
		},
		"listener max_connections": {Of: dir + "/s", Value: "-1", Origin: "default"},
		"bridge remote_password": {
			Of: "b", Value: "(not shown)", Origin: "file", File: file, Line: 8,
		},
		"admin_listener admin_listener": {Of: d.socket, Value: "0 " + d.socket, Origin: "default"},
	} {
		o := found[name]
		got := api.ConfigOption{
			Of: o.Of, Value: o.Value, Origin: o.Origin, File: o.File, Line: o.Line,
		}
		if got != want {
			t.Errorf("%s: got  %+v\nwant %+v", name, got, want)
		}
	}
}
