package lastseen

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/part"
)

const (
	fileName                 = "last-seen.json" // in the folder of the store
	version   format.Version = 1
	saveEvery                = 5 * time.Minute
)

type content struct {
	Events []timeline.Event `json:"events"`
}

// Prepare implements part.Part. The first configuration decides, as for the store.
func (l *Log) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() {
		if !l.started && cfg.Persistence {
			l.path = filepath.Join(cfg.StorePath(), fileName)
		}
	}}, nil
}

// Start implements part.Part. A file that cannot be read does not stop the broker.
func (l *Log) Start() error {
	l.started = true
	if err := l.load(); err != nil && !errors.Is(err, os.ErrNotExist) {
		l.log.Warn(l.path + ": " + err.Error())
		if errors.Is(err, format.ErrNewer) {
			l.path = ""
		}
	}
	l.saving.Start(saveEvery, l.save)
	return nil
}

// Close implements part.Part.
func (l *Log) Close(context.Context) error {
	l.saving.Stop()
	l.save()
	return nil
}

func (l *Log) load() error {
	if l.path == "" {
		return nil
	}
	var c content
	text, err := files.Read(l.path, files.MaxText)
	if err == nil {
		err = version.Unmarshal(text, &c)
	}
	for i := range c.Events {
		c.Events[i].Seq, c.Events[i].ID = 0, 0 // before all of this timeline
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.events = c.Events; len(l.events) > 0 {
		l.saved = &l.events[0]
	}
	return err
}

func (l *Log) save() {
	all := l.update()
	if l.path == "" || len(all) == 0 || &all[0] == l.saved {
		return
	}
	events := slices.DeleteFunc(slices.Clone(all),
		func(e timeline.Event) bool { return l.Returned(&e) })
	text, err := version.Marshal(content{events})
	if err == nil {
		err = files.Replace(l.path, text)
	}
	if err != nil {
		l.log.Warn("Save the last disconnect reasons: " + err.Error())
		return
	}
	l.saved = &all[0]
}
