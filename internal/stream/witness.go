package stream

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
)

// A witness is a small file beside the store of a single broker. Its name tells the next run which
// run has had the store last, and whether that has closed it in order. A store cannot tell this by
// itself, because a backup has the same contents. No backup has the witness, and a copy of it is
// void, because it contains the number of its inode.
type witness struct {
	run     string // It is the random name of this run.
	started time.Time
	path    string // It is empty while this run has no file.

	// previous is the run that has had this very store before, or empty if that is not known.
	previous           string
	hasPreviousStopped bool // That run has ended in order.
}

const (
	witnessPrefix, stoppedSuffix = "run-", "-stopped"
	maxWitnessBytes              = 64
)

func newWitness() *witness {
	return &witness{run: fmt.Sprintf("%016x", rand.Uint64()), started: time.Now()}
}

// begin replaces the file of the previous run in a folder, which may be empty for none. It ignores
// errors, because the next run only claims less without the file.
func (w *witness) begin(folder string) {
	if folder == "" {
		return
	}
	entries, _ := os.ReadDir(folder)
	for _, e := range entries {
		name, isWitness := strings.CutPrefix(e.Name(), witnessPrefix)
		if !isWitness {
			continue
		}
		path := filepath.Join(folder, e.Name())
		if inode, _ := files.Read(path, maxWitnessBytes); string(inode) == inodeOf(path) {
			w.previous, w.hasPreviousStopped = strings.CutSuffix(name, stoppedSuffix)
		}
		_ = os.Remove(path)
	}
	path := filepath.Join(folder, witnessPrefix+w.run)
	f, _, err := files.Append(path, 0o600)
	if err != nil {
		return
	}
	_, _ = f.Write([]byte(inodeOf(path)))
	_ = f.Close()
	w.path = path
}

// stop notes that the store was closed with all that it has taken.
func (w *witness) stop() {
	if w.path != "" {
		_ = os.Rename(w.path, w.path+stoppedSuffix) // Otherwise the next run assumes a crash.
	}
}
