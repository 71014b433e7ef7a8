package config

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// Sync says when stored data is forced to the disk.
type Sync uint8

// The values of persistence_sync.
const (
	SyncAlways Sync = iota
	SyncInterval
	SyncNever
)

// maxSyncInterval is the longest interval, in milliseconds.
const maxSyncInterval = 60000

// MosquittoDB returns the path of the file that Mosquitto would use.
func (c *Config) MosquittoDB() string {
	return filepath.Join(c.PersistenceLocation, c.PersistenceFile)
}

// StorePath returns the folder for stored data.
func (c *Config) StorePath() string { return c.MosquittoDB() + ".unio" }

// HasPersistenceLine reports whether a line or a flag says if the broker stores its data.
func (c *Config) HasPersistenceLine() bool { return c.Origin("persistence", -1) != Origin{} }

// PersistByDefault turns persistence on, as the unio command does, unless a line decides about it.
// The data goes to folder, unless PersistenceLocation names another one.
func (c *Config) PersistByDefault(folder string) {
	c.DefaultFolder = folder
	if !c.HasPersistenceLine() {
		c.Persistence, c.PersistenceLocation = true, cmp.Or(c.PersistenceLocation, folder)
	}
}

// UsesDefaultFolder reports whether the data is in a folder that only PersistByDefault has named.
func (c *Config) UsesDefaultFolder() bool {
	return c.Persistence && !c.HasPersistenceLine() && c.DefaultFolder != "" &&
		c.Origin("persistence_location", -1) == Origin{}
}

// StoreNothing turns persistence off whatever the file says, as --ephemeral does.
func (c *Config) StoreNothing() {
	c.Persistence = false
	c.note(line{option: "persistence", text: "false", at: CommandLine, section: broker})
}

func setPersistenceSync(c *Config, text string) error {
	mode, rest := cutWord(text)
	switch {
	case mode == "always" && rest == "":
		c.PersistenceSync = SyncAlways
	case mode == "never" && rest == "":
		c.PersistenceSync = SyncNever
	case mode == "interval":
		ms, hasUnit := readAmount(rest, "milliseconds")
		if !hasUnit {
			ms, _ = strconv.ParseInt(rest, 10, 32) // It is out of range after an error.
		}
		if ms < 1 || ms > maxSyncInterval {
			return expected("interval and a number of milliseconds from 1 to %d, not %q",
				maxSyncInterval, rest)
		}
		c.PersistenceSync, c.SyncInterval = SyncInterval, time.Duration(ms)*time.Millisecond
	default:
		return expected("always, interval MS or never, not %q", text)
	}
	return nil
}

// persist switches persistence on, as Mosquitto's plugin for SQLite does.
func (p *parser) persist(pl *plugin) {
	c, file := p.cfg, pl.options["db_file"]
	c.Persistence = true
	c.note(line{option: "persistence", text: "true", at: pl.at, section: broker})
	switch {
	case c.PersistenceLocation != "": // as in Mosquitto, it has priority over db_file
		file = filepath.Join(c.PersistenceLocation, "mosquitto.sqlite3")
	case file != "":
		c.PersistenceLocation = filepath.Dir(file)
		c.note(line{
			option: "persistence_location", text: c.PersistenceLocation, at: pl.at, section: broker,
		})
	}
	c.SQLiteFile = file
	if pl.options["sync"] == "off" && !p.seen["persistence_sync"] {
		c.PersistenceSync = SyncNever
		c.note(line{option: "persistence_sync", text: "never", at: pl.at, section: broker})
	}
}

// checkPersist checks the value of an option of the SQLite plugin.
func checkPersist(option, text string) error {
	n, err := strconv.ParseUint(text, 10, 31)
	switch levels := []string{"extra", "full", "normal", "off"}; {
	case option == "sync" && !slices.Contains(levels, text):
		return expected("%s, not %q", orList(levels), text)
	case option == "flush_period" && err != nil:
		return expected("a number of seconds, not %q", text)
	case option == "page_size" && (err != nil || n == 0):
		return expected("a number of bytes, not %q", text)
	}
	return nil
}
