package api

import (
	"maps"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	adminapi "github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/bridge"
)

// Problems returns the bridges of this node that pass no messages on, or have given up some.
func (f Feature) Problems(*admin.Caller) (all []adminapi.Finding) {
	inactive := f.Inactive()
	for _, name := range slices.Sorted(maps.Keys(inactive)) {
		all = append(all, adminapi.Finding{
			Kind: "bridge", Name: name, Severity: adminapi.SeverityWarning,
			Text: "the bridge from the console is not active: " + inactive[name].Error(),
		})
	}
	for _, b := range f.List() {
		found := adminapi.Finding{Kind: "bridge", Name: b.Name}
		switch {
		case b.Cause != "" && b.State != bridge.Connected && b.State != bridge.Idle:
			found.Severity, found.Count = adminapi.SeverityError, b.Queue
			if found.Text = "not connected: " + b.Cause; b.State == bridge.Blocked {
				found.Text = "blocked: " + b.Cause
			} else if b.Lossy {
				found.Text += ". Without queue_qos0_messages, the messages of its QoS 0 topic " +
					"lines are lost meanwhile, and not counted"
			}
		case b.Rejected > 0:
			found.Count = int(b.Rejected)
			found.Text = b.Address + " has rejected messages since startup"
		case b.Dropped[broker.DropUnauthorized.String()] > 0:
			found.Count = int(b.Dropped[broker.DropUnauthorized.String()])
			found.Text = "it has dropped messages that the rules do not allow: see local_username"
		default:
			continue
		}
		all = append(all, found)
	}
	return all
}
