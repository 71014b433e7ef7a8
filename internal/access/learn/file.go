package learn

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

const (
	fileName = "learned.json"
	// maxFileSize is more than the bytes that the limits of all scopes allow.
	maxFileSize = 1 << 30
)

// savedResults is the content of the file.
type savedResults struct {
	ByTenant map[string]savedScope `json:"scopes"`
}

// savedScope has the results of one scope, and the periods that they belong to.
type savedScope struct {
	LearningBegan time.Time   `json:"learning_began,omitzero"`
	Record        Record      `json:"record,omitzero"`
	TrialBegan    time.Time   `json:"trial_began,omitzero"`
	Trial         TrialResult `json:"trial,omitzero"`
	// Interim is when the results were saved by a node that went on running. It is zero if the node
	// saved them as it stopped, so that nothing is lost.
	Interim time.Time `json:"interim,omitzero"`
}

// resultsFile keeps the results of this node across restarts. A file that cannot be read or written
// is reported, and does not stop the broker.
type resultsFile struct {
	path string // empty if nothing is saved
	log  *slog.Logger
	// loadFault and saveFault describe what went wrong with the file. They are nil if nothing did.
	loadFault, saveFault atomic.Pointer[string]
}

func (f *resultsFile) open(cfg *config.Config, log *slog.Logger) {
	f.log = log
	if cfg.Persistence {
		f.path = filepath.Join(cfg.StorePath(), fileName)
	}
}

func (f *resultsFile) load() map[string]savedScope {
	if f.path == "" {
		return nil
	}
	var saved savedResults
	text, err := files.Read(f.path, maxFileSize)
	if err == nil {
		err = format.LearningRecord.Unmarshal(text, &saved)
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return saved.ByTenant
	}
	fault := "what was learned before the last start is missing: " + f.path + ": " + err.Error()
	f.log.Warn(fault)
	f.loadFault.Store(&fault)
	if errors.Is(err, format.ErrNewer) {
		f.path = "" // The file stays as it is.
	}
	return nil
}

func (f *resultsFile) save(results savedResults) {
	err := f.write(results)
	if err == nil {
		f.saveFault.Store(nil)
		return
	}
	fault := "what was learned cannot be saved, and a restart would lose it: " + err.Error()
	f.log.Warn(fault)
	f.saveFault.Store(&fault)
}

func (f *resultsFile) write(results savedResults) error {
	if len(results.ByTenant) == 0 {
		f.loadFault.Store(nil)
		if err := os.Remove(f.path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	text, err := format.LearningRecord.Marshal(results)
	if err != nil {
		return err
	}
	return files.Replace(f.path, text)
}

// save writes the results of all scopes to the file. interim becomes savedScope.Interim.
func (l *Learner) save(interim time.Time) {
	if l.file.path == "" {
		return
	}
	results := savedResults{ByTenant: map[string]savedScope{}}
	for tenant, s := range *l.scopes.Load() {
		saved := savedScope{
			LearningBegan: s.plan.Learning.Began, TrialBegan: s.plan.Trial.Began, Interim: interim,
		}
		if s.recorder != nil {
			saved.Record = s.recorder.export(tenant)
			saved.Record.Gaps = s.learningGaps
		}
		if s.trial != nil {
			saved.Trial = s.trial.export()
			saved.Trial.Gaps = s.trialGaps
		}
		results.ByTenant[tenant] = saved
	}
	l.file.save(results)
}

// Faults describes why results of this node were lost, or would be lost by a restart.
func (l *Learner) Faults() (all []string) {
	for _, fault := range []*string{l.file.loadFault.Load(), l.file.saveFault.Load()} {
		if fault != nil {
			all = append(all, *fault)
		}
	}
	return all
}
