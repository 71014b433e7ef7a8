package brokerpart

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/migrate"
	"github.com/uniomq/unio/store/disk"
)

// A new store takes over the mosquitto.db beside it. A file in the store says how that went, so
// that Problems can show a failure, or a later change. Moving mosquitto.db away dismisses both.
const (
	importNoteName                   = "mosquitto-import.json"
	importNoteVersion format.Version = 1
)

// An importNote describes the mosquitto.db that a store has begun with.
type importNote struct {
	SHA256 string `json:"sha256"`
	Error  string `json:"error,omitempty"`
}

// A checksum is that of mosquitto.db, as it was at a time of modification.
type checksum struct {
	modified time.Time
	sha256   string
}

// sumOf returns the checksum of mosquitto.db, or "" if it cannot be read. It reads the file again
// only after a modification.
func (bp *Part) sumOf(path string, info fs.FileInfo) string {
	if known := bp.mosquittoSum.Load(); known != nil && known.modified.Equal(info.ModTime()) {
		return known.sha256
	}
	f, err := files.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // It was only read.
	hash := sha256.New()
	if _, err := io.Copy(hash, f); err != nil {
		return ""
	}
	sum := &checksum{info.ModTime(), hex.EncodeToString(hash.Sum(nil))}
	bp.mosquittoSum.Store(sum)
	return sum.sha256
}

func importNotePath(cfg *config.Config) string {
	return filepath.Join(cfg.StorePath(), importNoteName)
}

// isNew reports whether a store does not exist yet. Root may have made its folder for the broker's
// user.
func isNew(path string) bool {
	entries, err := os.ReadDir(path)
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0
}

// takeOver creates a new store from Mosquitto's data. It returns nil if there is none, or if it may
// not be imported. After a failure the store does not exist yet.
func (bp *Part) takeOver(cfg *config.Config) *importNote {
	if _, err := os.Stat(cfg.SQLiteFile); cfg.SQLiteFile != "" && err == nil {
		bp.o.Log.Warn(cfg.SQLiteFile +
			" was written by Mosquitto's plugin and cannot be read: its sessions and " +
			"retained messages are missing")
	}
	source := cfg.MosquittoDB()
	info, err := os.Stat(source)
	if err != nil {
		return nil
	}
	if bp.replicator != nil {
		bp.o.Log.Warn(source + " was written by Mosquitto and is not read; unio migrate imports it")
		return nil
	}
	note := &importNote{SHA256: bp.sumOf(source, info)}
	report, err := bp.importFile(cfg)
	if err != nil {
		note.Error = err.Error()
		bp.o.Log.Error("Mosquitto's data is not imported, so the broker starts empty: " + note.Error)
		return note
	}
	var text strings.Builder
	_, _ = report.WriteTo(&text) // A Builder does not fail.
	log := bp.o.Log.Info
	if !report.IsWhole() {
		log = bp.o.Log.Warn
	}
	oneLine := strings.NewReplacer(":\n", ": ", ".\n", ". ", "\n\n", ". ", "\n ", "; ")
	log("Imported " + source + ", and left it as it is. " +
		strings.Join(strings.Fields(oneLine.Replace(text.String())), " "))
	return note
}

func (bp *Part) importFile(cfg *config.Config) (*migrate.Report, error) {
	db, err := migrate.ReadFile(cfg.MosquittoDB())
	if err != nil {
		return nil, err
	}
	content, report, err := migrate.Plan(db, migrate.OptionsOf(cfg))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cfg.MosquittoDB(), err)
	}
	folder := disk.NewFolder{Sync: StoreSync(cfg), Progress: bp.o.Progress}
	return report, disk.Import(cfg.StorePath(), content, folder)
}

// keepNote writes the note of an import into the store, which is open.
func (bp *Part) keepNote(cfg *config.Config, note *importNote) {
	text, err := importNoteVersion.Marshal(note)
	if err == nil {
		err = files.Replace(importNotePath(cfg), text)
	}
	if err != nil {
		bp.o.Log.Warn("Problems cannot tell about " + cfg.MosquittoDB() + ": " + err.Error())
	}
}

// ImportProblem says what the store lacks of Mosquitto's data, or returns "".
func (bp *Part) ImportProblem() string {
	if !bp.hasMosquittoDB.Load() {
		return ""
	}
	cfg := bp.first
	source, folder := cfg.MosquittoDB(), cfg.StorePath()
	info, err := os.Stat(source)
	if err != nil {
		return ""
	}
	var note importNote
	text, err := files.Read(importNotePath(cfg), files.MaxSecret)
	hasNote := err == nil && importNoteVersion.Unmarshal(text, &note) == nil
	remedy := fmt.Sprintf("To start again from that file, stop the broker and move %s away. To "+
		"dismiss this, rename %s", folder, source)
	switch {
	case note.Error != "":
		return "Mosquitto's sessions and retained messages were not imported: " + note.Error +
			". " + remedy
	case hasNote && bp.sumOf(source, info) == "":
		return source + " cannot be read, so it is unknown whether Mosquitto has stored more since " +
			"it was imported. " + remedy
	case hasNote && bp.sumOf(source, info) != note.SHA256:
		return source + " has changed since it was imported, so the broker lacks what Mosquitto " +
			"has stored since. " + remedy
	case !hasNote && hasOlderFile(folder, info.ModTime()):
		return source + " is newer than the store, so the broker lacks what Mosquitto has stored " +
			"since. " + remedy
	}
	return ""
}

// hasOlderFile reports whether a folder has a file that was last written before a time. A store
// keeps one from its creation.
func hasOlderFile(folder string, than time.Time) bool {
	entries, _ := os.ReadDir(folder) // The store reports its own failures.
	return slices.ContainsFunc(entries, func(entry fs.DirEntry) bool {
		info, err := entry.Info()
		return err == nil && info.Mode().IsRegular() && info.ModTime().Before(than)
	})
}
