package disk

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/files"
)

// An Attacher is a Replicator that has more for a backup than the store.
type Attacher interface {
	Replicator
	// Attachments returns files by their names, which consist of letters, digits and ".-_". Restore
	// puts them into the folder of the store, where TakeAttachments finds them.
	Attachments() (map[string][]byte, error)
}

// attachedPrefix begins the name of an attachment among the files of the store. So earlier releases
// restore such a backup, too.
const attachedPrefix = "attached-"

func (b *backup) attach(all map[string][]byte) error {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !plainName(name) {
			return fmt.Errorf("%q cannot be the name of a file in a backup", name)
		}
		data := bytes.NewReader(all[name])
		if err := b.add(filesFolder+attachedPrefix+name, data.Size(), data); err != nil {
			return err
		}
	}
	return nil
}

// TakeAttachments returns the attachments of a restored backup, and removes them from its folder.
// It is for NewFolder.Finish.
func TakeAttachments(folder string) (map[string][]byte, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	all := make(map[string][]byte)
	for _, e := range entries {
		name, ok := strings.CutPrefix(e.Name(), attachedPrefix)
		if !ok {
			continue
		}
		path := filepath.Join(folder, e.Name())
		all[name], err = files.Read(path, files.MaxUsers)
		if err := errors.Join(err, os.Remove(path)); err != nil {
			return nil, err
		}
	}
	return all, nil
}
