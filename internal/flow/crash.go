package flow

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/clock"
)

// An action that has crashed the process twice starts paused: see ADR 112. Its goroutines have a
// label, which those of its client library inherit. Go's report of a crash has the label of the
// goroutine at fault (crashreport.go). The next start adds the crash to the Document.

const (
	// crashLabel is the name of the label. Its value is a key of made.Crashes.
	crashLabel = "unio_flow"
	// crashWindow is the longest time between two crashes that pause an action.
	crashWindow = 24 * time.Hour

	actionCrashPrefix = "action/"
)

// actionCrashKey returns the key for an action of a flow with a qualified name.
func actionCrashKey(flow, action string) string { return actionCrashPrefix + flow + "/" + action }

// connectorCrashKey returns the key for the goroutines that begin when a connector is created.
func connectorCrashKey(qualified string) string { return "connector/" + qualified }

// crashKeysOf returns the key of an action, followed by those of the connectors that it uses.
func (f *running) crashKeysOf(a *flowfile.Action) []string {
	keys := []string{actionCrashKey(f.name, a.Name)}
	for _, user := range []*flowfile.Action{a, f.Failed} {
		if user != nil {
			keys = append(keys, connectorCrashKey(Qualified(f.tenant, user.Connector)))
		}
	}
	return keys
}

// crashLabelOf returns the argument of withCrashLabel for a key.
func crashLabelOf(key string) context.Context {
	return pprof.WithLabels(context.Background(), pprof.Labels(crashLabel, url.QueryEscape(key)))
}

// withCrashLabel calls work, and labels it and the goroutines that it starts.
func withCrashLabel(label context.Context, work func() error) error {
	pprof.SetGoroutineLabels(label)
	defer pprof.SetGoroutineLabels(context.Background())
	return work()
}

// labelConnectorsOf returns flowfile.Options.AroundConnector for a tenant, or for "".
func labelConnectorsOf(tenant string) func(name string, create func()) {
	return func(name string, create func()) {
		pprof.SetGoroutineLabels(crashLabelOf(connectorCrashKey(Qualified(tenant, name))))
		defer pprof.SetGoroutineLabels(context.Background())
		create()
	}
}

// pauses reports whether the crashes at some times pause an action.
func pauses(crashes []int64) bool { return len(crashes) >= 2 }

// addCrash notes a crash, at a time in milliseconds since 1970. A second call changes nothing.
func (m *managed) addCrash(key string, at int64) {
	before := m.Crashes[key]
	if pauses(before) || slices.Contains(before, at) {
		return
	}
	if len(before) == 1 && max(at-before[0], before[0]-at) <= crashWindow.Milliseconds() {
		m.Crashes[key] = []int64{min(before[0], at), max(before[0], at)}
		return
	}
	m.Crashes[key] = []int64{at}
}

// forgetCrashes removes the crashes whose keys have a prefix.
func (m *managed) forgetCrashes(prefix string) {
	maps.DeleteFunc(m.Crashes,
		func(key string, _ []int64) bool { return strings.HasPrefix(key, prefix) })
}

// resumeCrashed lets the actions of a flow run again. Their last crash still counts, so the next
// one pauses them. f may be nil.
func (m *managed) resumeCrashed(f *running) {
	if f == nil {
		return
	}
	for _, r := range f.runners {
		for _, key := range r.crashKeys {
			if crashes := m.Crashes[key]; pauses(crashes) {
				m.Crashes[key] = crashes[len(crashes)-1:]
			}
		}
	}
}

// isPausedByCrashes reports whether the Document has two crashes of an action.
func (now *inForce) isPausedByCrashes(r *runner) bool {
	return len(now.managed.Crashes) > 0 && slices.ContainsFunc(r.crashKeys,
		func(key string) bool { return pauses(now.managed.Crashes[key]) })
}

// hasCrashed reports whether an action must wait because of crashes. It also waits until its last
// crash is in the Document, or it could crash the process again before that.
func (now *inForce) hasCrashed(r *runner) bool {
	return now.isPausedByCrashes(r) || len(now.unrecorded) > 0 && slices.ContainsFunc(r.crashKeys,
		func(key string) bool { return now.unrecorded[key] != nil })
}

// checkCrashes returns an error if an action of a flow is paused by crashes.
func (now *inForce) checkCrashes(f *running) error {
	if i := slices.IndexFunc(f.runners, now.isPausedByCrashes); i >= 0 {
		return fmt.Errorf("the action %s is paused, because it has crashed the broker twice; its "+
			"queue is kept. Check its target, and resume the flow", f.runners[i].a.Name)
	}
	return nil
}

// logCrashPauses logs the actions that are paused by crashes in next, and were not in old.
func (s *Flows) logCrashPauses(old, next *inForce) {
	for id, r := range next.runners {
		wasPaused := old.runners[id] != nil && old.isPausedByCrashes(r)
		if next.isPausedByCrashes(r) && !wasPaused {
			s.o.Log.Error("Flow " + r.f.name + ", action " + r.a.Name + ", is paused, because it " +
				"has crashed the broker twice. Its queue is kept until you resume the flow.")
		}
	}
}

// watchCrashes has Go report a crash of this process to a file. It returns the times of the earlier
// crashes that may not be in the Document yet, by their keys.
func (s *Flows) watchCrashes() map[string][]int64 {
	if s.crashes.folder == "" {
		return nil
	}
	crashes, err := s.crashes.readEarlier()
	if s.o.OwnsProcess != nil && s.o.OwnsProcess() {
		err = errors.Join(err, s.crashes.create())
	}
	if err != nil {
		s.o.Log.Warn("An action that crashes the broker may not be paused: " + err.Error() + ".")
	}
	for key := range crashes {
		s.o.Log.Warn("The broker has crashed in the " + strings.Replace(key, "/", " ", 1) + ".")
	}
	return crashes
}

// recordCrashes adds the unrecorded crashes to the Document in the background. In a cluster that
// needs a quorum, so it retries.
func (s *Flows) recordCrashes() {
	crashes := s.current.Load().unrecorded
	if len(crashes) == 0 {
		return
	}
	add := func(m *managed, _ *source) error {
		for key, times := range crashes {
			for _, at := range times {
				m.addCrash(key, at)
			}
		}
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.crashes.cancel = cancel
	s.crashes.recording.Go(func() {
		for s.edit(add) != nil {
			if !clock.Sleep(ctx, openRetry) {
				return
			}
		}
		s.crashes.removeEarlier()
		_ = s.o.Alone(func() error { // It fails only if the broker stops.
			s.change(func(next *inForce) { next.unrecorded = nil })
			return nil
		})
	})
}
