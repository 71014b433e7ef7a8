package delayed

import (
	"fmt"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/metrics"
)

// What can become of a delayed message.
const (
	published = iota
	replaced
	cancelled
	dropped
	refused
	outcomeCount
)

var outcomeNames = [outcomeCount]string{"published", "replaced", "cancelled", "dropped", "refused"}

// lateProblem is how late messages must be for a problem.
const lateProblem = 10 * time.Second

// Metrics returns those of delayed messages. They have no values while the option is off.
func (m *Messages) Metrics() []metrics.Metric {
	from := metrics.NewSource(m.usageHere)
	whileOn := func(metric metrics.Metric, read func(usage, metrics.Adder)) metrics.Metric {
		return from.Metric(metric, func(u usages, add metrics.Adder) {
			if m.settings.Load().On {
				read(u.All, add)
			}
		})
	}
	return []metrics.Metric{
		whileOn(metrics.Metric{
			Name: "unio_delayed_messages", Kind: metrics.Gauge,
			Help: "Delayed messages that wait. In a cluster, one node has all of them.",
		}, func(u usage, add metrics.Adder) { add(float64(u.Messages)) }),
		whileOn(metrics.Metric{
			Name: "unio_delayed_bytes", Kind: metrics.Gauge, Unit: "bytes",
			Help: "The size of the delayed messages that wait.",
		}, func(u usage, add metrics.Adder) { add(float64(u.Bytes)) }),
		whileOn(metrics.Metric{
			Name: "unio_delayed_outcomes_total", Kind: metrics.Counter, Labels: []string{"outcome"},
			Help: "Delayed messages that were published, replaced, cancelled, dropped, or refused " +
				"because of a limit.",
		}, func(_ usage, add metrics.Adder) {
			for outcome, name := range outcomeNames {
				add(float64(m.outcomes[outcome].Load()), name)
			}
		}),
	}
}

// Problems returns why delayed messages are refused or late. Only the owner of the log has any.
func (m *Messages) Problems(c *admin.Caller) (all []api.Finding) {
	settings := m.settings.Load()
	if c != nil && c.Tenant != "" {
		return nil // A tenant sees its refusals as drops of its clients.
	}
	if !settings.On {
		return all
	}
	add := func(severity, subject, text string) {
		all = append(all, api.Finding{
			Kind: "broker", Severity: severity, Count: 1, Subject: subject, Text: text,
		})
	}
	if err := m.logs.Err(broker.DelayedLog); err != nil {
		add(api.SeverityError, "delayed-closed", "Delayed messages are not published: "+err.Error())
	}
	inUse := m.usageHere()
	if err := settings.check(demand{messages: 1, bytes: 1}, &inUse); err != nil {
		add(api.SeverityWarning, "delayed-full", fmt.Sprintf("New delayed messages are refused: "+
			"%d wait, with %d bytes. Cancel some, or raise max_delayed_messages or "+
			"max_delayed_bytes", inUse.All.Messages, inUse.All.Bytes))
	}
	if late := m.overdue(clock.Now()); late > lateProblem && !m.o.Broker.HasRoom() {
		add(api.SeverityError, "delayed-late",
			"Delayed messages that are due wait until the disk and the memory have room again")
	}
	return all
}
