package world

import (
	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// changeBridge gives the bridge another definition, and reloads its site.
func (w *world) changeBridge(s plan.Step) error {
	w.record(func(*history.History) { w.bridgeDifferences = s.Value })
	return w.reloadSite(0)
}

// addChangingBridgeLines adds the lines that plan.ChangeBridge changes.
func (w *world) addChangingBridgeLines(l *lines) {
	var differences int
	w.record(func(*history.History) { differences = w.bridgeDifferences })
	keepAlive := 8
	if differences&plan.OtherKeepAlive != 0 {
		keepAlive = 7
	}
	l.add("keepalive_interval %d", keepAlive)
	if differences&plan.SpareTopicLine != 0 {
		l.add("topic spare/# both 1")
	}
	if differences&plan.ReloadsAtOnce != 0 {
		l.add("bridge_reload_type immediate")
	}
}
