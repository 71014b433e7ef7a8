package brokerpart

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

// begin starts an engine with a configuration.
func begin(t *testing.T, cfg *config.Config, log *slog.Logger) *Part {
	t.Helper()
	e := New(Options{Log: log, Broker: broker.Make(), Hooks: func(*config.Config) broker.Options {
		return broker.Options{}
	}})
	use(t, e, cfg)
	if err := e.Start(); err != nil {
		t.Fatal(err)
	}
	return e
}

// use puts a configuration in force, and returns what needs a restart.
func use(t *testing.T, e *Part, cfg *config.Config) []string {
	t.Helper()
	p, err := e.Prepare(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p.Use()
	return p.Restart
}

// TestThePluginForSQLiteMeansPersistence: what Mosquitto's plugin keeps is kept, in a store of our
// own. That the plugin's data is not read is told once, when that store is made.
func TestThePluginForSQLiteMeansPersistence(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	servertest.Write(t, filepath.Join(dir, "mosquitto.sqlite3"), "x")
	for run, told := range []bool{true, false} {
		cfg, err := config.Parse("f", strings.NewReader("persistence_location "+dir+
			"\nplugin /usr/lib/mosquitto_persist_sqlite.so\nplugin_opt_flush_period 5\n"))
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		e := begin(t, cfg, slog.New(slog.NewTextHandler(&log, nil)))
		path, err := e.Save()
		if err != nil || path != filepath.Join(dir, "mosquitto.db.unio") {
			t.Errorf("run %d: stored in %q, %v", run, path, err)
		}
		if err := e.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(log.String(),
			"mosquitto.sqlite3 was written by Mosquitto's plugin") != told {
			t.Errorf("run %d: the log says %s", run, log.String())
		}
	}
}

func TestSaveNamesTheStoreThatIsOpenAfterAReloadWithAnotherPlace(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Persistence, cfg.PersistenceLocation = true, t.TempDir()
	e := begin(t, cfg, slog.New(slog.DiscardHandler))
	next := *cfg
	next.PersistenceLocation = t.TempDir()
	if restart := use(t, e, &next); len(restart) != 1 {
		t.Errorf("a restart is needed for %q", restart)
	}
	if path, err := e.Save(); err != nil || path != cfg.StorePath() {
		t.Errorf("stored in %q, %v; want %q", path, err, cfg.StorePath())
	}
	if err := e.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestAVolumeWithoutRoomForTheStoreGivesAWarning(t *testing.T) {
	t.Parallel()
	text := "persistence true\npersistence_location " + t.TempDir() + "/new\npersistence_reserve "
	for reserve, want := range map[string]string{
		"1000000": "", "9000000000000000": "f:1: persistence: the volume of ",
	} {
		cfg, err := config.Parse("f", strings.NewReader(text+reserve+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, w := range CheckSpace(cfg) {
			got += w.String()
		}
		if !strings.HasPrefix(got, want) || (want == "") != (got == "") {
			t.Errorf("persistence_reserve %s: got %q, want %q", reserve, got, want)
		}
	}
}

func TestTheNoteOfAnImportKeepsItsFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, "mosquitto-import", importNoteVersion, func(text []byte) ([]byte, error) {
		var note importNote
		if err := importNoteVersion.Unmarshal(text, &note); err != nil {
			return nil, err
		}
		return importNoteVersion.Marshal(note)
	})
}
